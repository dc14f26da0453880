"""The time, the upload and the memory of a nightly backup whose tracks have not changed."""

import signal
import struct
import time
from argparse import Namespace
from datetime import UTC, datetime
from pathlib import Path

from cluster import Cluster, temporary, wait_until
from meter import memory_mb
from playout import index_entries, make_snapshot, settled_mb
from tables import goal, header, row

MEMORY_MB_MAX = 200
RUN_TIMEOUT_S = 900
# An unchanged file is never read, so its size does not matter.
AUDIO = bytes(16)
CRC32C_POLYNOMIAL = 0x82F63B78


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (CRC32C_POLYNOMIAL * (crc & 1))
    return crc ^ 0xFFFFFFFF


def store_track(data_folder: Path, track_id: str, added_ms: int) -> None:
    """Writes a track file of one block, as node/programme/library/src/file.rs describes it."""
    number = int(track_id, 16)
    stored = struct.pack(">II", 0, crc32c(struct.pack(">QQI", number, added_ms, 0) + AUDIO)) + AUDIO
    day = datetime.fromtimestamp(added_ms / 1000, UTC).date()
    folder = data_folder / f"tracks/mounts/part-{number >> 58:02}/{day}"
    folder.mkdir(parents=True, exist_ok=True)
    (folder / f"{track_id}-{added_ms}_0_0_{len(stored)}.track1").write_bytes(stored)


def files_in(folder: Path) -> dict[Path, tuple[int, int]]:
    """The size and the time of the last change of each file."""
    found = ((path, path.stat()) for path in folder.rglob("*") if path.is_file())
    return {path: (status.st_size, status.st_mtime_ns) for path, status in found}


def backup(options: Namespace) -> None:
    with temporary(Cluster, 1) as cluster:
        short = {"bytes": len(AUDIO), "has_cover": False}
        entries = {name: track | short for name, track in index_entries(options.tracks)}
        snapshot, folder = make_snapshot(cluster, entries.items()), cluster.folder / "backup"
        cluster.start(1)
        wait_until("the node waits to be set up", (cluster.folder / "admin1").exists)
        cluster.radioctl("--timeout", "300s", "restore", snapshot)
        wait_until("the cluster has a bin", lambda: cluster.radioctl("cluster", "set", "bin-retention", "30d"))
        cluster.stop(cluster.processes[1], signal.SIGTERM)
        for name, track in entries.items():
            store_track(cluster.folder / "data1", name, int(str(track["added_ms"])))
        cluster.start(1)

        def run_nightly(alias: str) -> float:
            """Another name for the folder starts a run at once, as the next night would."""
            (place := cluster.folder / alias).symlink_to(folder)
            cluster.radioctl("cluster", "set", "backup", place)

            def last() -> dict[str, object]:
                return dict(cluster.radioctl_json("status")["last_backup"] or {})

            wait_until("the backup is complete", lambda: last().get("place") == str(place), RUN_TIMEOUT_S, 0.5)
            return time.time() - int(str(last()["time_ms"])) / 1000

        folder.mkdir()
        settled_mb(cluster)
        run_nightly("first-night")
        cluster.stop(cluster.processes[1], signal.SIGTERM)
        cluster.start(1)
        idle_mb, before, pid = settled_mb(cluster), files_in(folder), cluster.processes[1].pid
        # This resets the peak.
        Path(f"/proc/{pid}/clear_refs").write_text("5")
        seconds, peak_mb = run_nightly("second-night"), memory_mb(pid, "VmHWM")
        written = {path: state[0] for path, state in files_in(folder).items() if before.get(path) != state}
    audio = [path for path in written if path.suffix == ".track1"]
    header(f"a nightly run with {options.tracks:,} unchanged tracks", "result")
    row("time", f"{seconds:.0f} s")
    row("audio files written", len(audio))
    row("other data written", f"{sum(written.values()) / 1e6:.0f} MB")
    row("the node's memory before the run", f"{idle_mb:.0f} MB")
    row("its peak during the run", f"{peak_mb:.0f} MB")
    goal(options, not audio and len(before) > options.tracks, "the backup has all tracks, and none is written again")
    goal(options, peak_mb < MEMORY_MB_MAX, f"the node stays under {MEMORY_MB_MAX} MB")
