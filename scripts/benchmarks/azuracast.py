"""The time and the memory that planning the import of a large AzuraCast backup takes."""

import io
import json
import os
import random
import subprocess
import tarfile
import time
import zipfile
from argparse import Namespace
from collections.abc import Iterable, Iterator
from pathlib import Path

from cluster import Cluster, run, temporary
from tables import goal, header, row

SECONDS_MAX = 60
MEMORY_MB_MAX = 200
DUMP = "tmp/azuracast_backup_mariadb/db.sql"
MEDIA = "var/azuracast/stations/large/media"
# Of the playlists that list their tracks. Another one has all tracks.
PLAYLISTS = 50
ROWS_PER_STATEMENT = 5000
# The files are small, so that the benchmark measures planning instead of the disk.
FILE_BYTES = 2000
WRITE_TIMEOUT_S = 600


def table(name: str, columns: str, rows: Iterable[str]) -> Iterator[str]:
    yield f"CREATE TABLE `{name}` (\n" + ",\n".join(f"  `{column}` text" for column in columns.split()) + "\n);\n"
    for number, values in enumerate(rows):
        start = ",\n" if number % ROWS_PER_STATEMENT else (";\n" if number else "") + f"INSERT INTO `{name}` VALUES\n"
        yield f"{start}({values})"
    yield ";\n"


def path(track: int) -> str:
    return f"Artist {track // 50}/Album {track // 10}/{track % 10:02} The title of song {track}.mp3"


def play(number: int, tracks: int) -> str:
    track, day = number * 7919 % tracks, f"2026-{number % 12 + 1:02}-{number % 28 + 1:02}"
    times = f"'{day} 10:{number % 60:02}:00.000000','{day} 11:{number % 59:02}:00.000000'"
    song = f"'Artist {track // 50}','The title of song {track}','Artist {track // 50} - It\\'s song {track}'"
    return f"{number},'{track * 0x9E3779B97F4A7C15:032x}',1,{track},{times},{song},{number % 97},'[0,{number % 5}]'"


def dump(tracks: int, plays: int) -> Iterator[str]:
    yield from table("settings", "app_unique_identifier", ["'benchmark'"])
    columns = "id song_id station_id media_id timestamp_start timestamp_end artist title text listeners delta_points"
    yield from table("song_history", columns, (play(number, tracks) for number in range(plays)))
    yield from table("station", "id short_name name media_storage_location_id", ["1,'large','Large',1"])
    cues = "'{\\\"cue_in\\\": 0.5, \\\"cue_out\\\": 200}'"
    media = (
        f"{n},1,'{path(n)}','{n:024x}','Artist {n // 50}','The title of song {n}','Album {n // 10}','Pop',210,{cues}"
        for n in range(tracks)
    )
    columns = "id storage_location_id path unique_id artist title album genre length extra_metadata"
    yield from table("station_media", columns, media)
    yield from table("station_mounts", "station_id name", ["1,'/radio.mp3'"])
    members = (f"{playlist},{n},{n}" for n in range(tracks) for playlist in (PLAYLISTS, n % PLAYLISTS))
    yield from table("station_playlist_media", "playlist_id media_id weight", members)
    yield from table("station_playlists", "id station_id name", (f"{n},1,'List {n}'" for n in range(PLAYLISTS + 1)))
    yield from table("storage_location", "id adapter path", [f"1,'local','/{MEDIA}'"])
    yield "-- Dump completed\n"


def write_backups(folder: Path, tracks: int, sql: Path) -> list[Path]:
    tar_path, zip_path = folder / "backup.tar", folder / "backup.zip"
    with tarfile.open(tar_path, "w") as tar, zipfile.ZipFile(zip_path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name in (name for n in range(tracks) for name in (path(n), f".albumart/{n:024x}.jpg")):
            member, content = tarfile.TarInfo(f"{MEDIA}/{name}"), random.randbytes(FILE_BYTES)
            member.size = len(content)
            tar.addfile(member, io.BytesIO(content))
            archive.writestr(member.name, content)
        tar.add(sql, DUMP)
        archive.write(sql, DUMP)
    run("gzip", "--keep", tar_path, timeout_s=WRITE_TIMEOUT_S)
    run("zstd", "--quiet", "--rm", tar_path, "-o", folder / "backup.tzst", timeout_s=WRITE_TIMEOUT_S)
    return [zip_path, folder / "backup.tar.gz", folder / "backup.tzst"]


def plan(cluster: Cluster, backup: Path, tracks: int) -> tuple[float, float]:
    """Returns the seconds and radioctl's peak memory in MB."""
    output, usage, start = cluster.folder / "plan.json", cluster.folder / "usage", time.monotonic()
    # A child of this process would start with this process's peak.
    command = ["time", "-f", "%M", "-o", os.fspath(usage)]
    command += cluster.radioctl_command("-o", "json", "import", backup, "--dry-run")
    with output.open("w") as file:
        subprocess.run(command, stdout=file, check=True, timeout=10 * SECONDS_MAX)
    seconds, report = time.monotonic() - start, json.loads(output.read_text())
    playlists = sum(change["kind"] == "playlist" for change in report["changes"])
    if (report["media"]["tracks"], report["media"]["covers"], playlists) != (tracks, tracks, PLAYLISTS + 1):
        raise RuntimeError(f"the plan of {backup.name} is incomplete: {report['media']}, {playlists} playlists")
    return seconds, int(usage.read_text()) * 1024 / 1e6


def azuracast(options: Namespace) -> None:
    with temporary(Cluster, 1) as cluster:
        sql = cluster.folder / "db.sql"
        with sql.open("w") as file:
            file.writelines(dump(options.tracks, options.plays))
        backups = write_backups(cluster.folder, options.tracks, sql)
        cluster.form()
        results = {backup.name: plan(cluster, backup, options.tracks) for backup in backups}
        size = f"a dump of {sql.stat().st_size / 1e6:,.0f} MB"
    header(f"{options.tracks:,} tracks and {options.plays:,} plays, in {size}", "time", "memory")
    for name, (seconds, memory_mb) in results.items():
        row(f"`{name}`", f"{seconds:.1f} s", f"{memory_mb:.0f} MB")
    goal(options, max(seconds for seconds, _ in results.values()) < SECONDS_MAX, f"a plan takes under {SECONDS_MAX} s")
    goal(options, max(mb for _, mb in results.values()) < MEMORY_MB_MAX, f"radioctl stays under {MEMORY_MB_MAX} MB")
