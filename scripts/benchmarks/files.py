"""The resident memory that sound files add to each node of a cluster of three."""

import signal
import subprocess
import time
from argparse import Namespace

from audio import Audio
from cluster import TIMEOUT_S, Cluster, run, temporary, wait_until
from meter import memory_mb
from tables import header, row

# Of the short file: 125 s at 128 kbit/s.
SHORT_MB = 2
LONG_NAMES = [f"{number}.mp3" for number in range(1, 5)]
MOUNT = "/live.mp3"


def files(options: Namespace) -> None:
    with temporary(Cluster, 4) as cluster:
        short, long, backup = (cluster.folder / name for name in ("short.mp3", "long.mp3", "backup"))
        run(*"ffmpeg -v error -f lavfi -i anoisesrc=d=125 -ar 44100 -b:a 128k".split(), short)
        long.write_bytes(short.read_bytes() * max(1, options.megabytes // len(LONG_NAMES) // SHORT_MB))

        def radioctl(*arguments: object, node: int = 1) -> str:
            return cluster.radioctl("--timeout", "60s", *arguments, node=node)

        def stop(node: int) -> None:
            cluster.stop(cluster.processes[node], signal.SIGTERM)

        def wait_for_files(node: int) -> None:
            wait_until(f"host{node} responds", lambda: radioctl("list-files", "-o", "json", node=node), 2 * TIMEOUT_S)

        def report(what: str, *nodes: int) -> None:
            time.sleep(3)
            for node in nodes:
                added = (memory_mb(cluster.processes[node].pid, it) - empty_mb[node] for it in ("VmRSS", "VmHWM"))
                disk = run("du", "--summarize", "--block-size=1000000", cluster.folder / f"data{node}").split()[0]
                row(what, f"host{node}", *map(round, added), disk)

        def restart_third(what: str, *nodes: int) -> None:
            stop(3)
            cluster.start(3)
            wait_for_files(3)
            report(what, *nodes)

        def wait_for_purge() -> None:
            logs = [cluster.folder / f"data{node}/raft/log/entries" for node in (1, 2)]
            wait_until("the logs are purged", lambda: not any(any(log.iterdir()) for log in logs), 2 * TIMEOUT_S)

        # Node 4 only receives the backup.
        cluster.hosts.remove(4)
        for node_options in cluster.options.values():
            node_options |= {"statsd": "off", "nightly-snapshots": 0}
        cluster.form_without_tls()
        time.sleep(5)
        empty_mb = {node: memory_mb(process.pid) for node, process in cluster.processes.items()}
        empty_mb[4] = empty_mb[1]
        header("after", "node", "added MB", "peak MB", "disk MB")

        radioctl("put-file", short)
        for name in LONG_NAMES:
            radioctl("put-file", long, "--name", name)
        report("upload", 1, 2, 3)
        restart_third("restart from the log", 3)

        stop(3)
        for name in LONG_NAMES:
            radioctl("delete-file", name, "--yes")
        wait_for_purge()
        report("deletion", 1, 2)

        for name in LONG_NAMES:
            radioctl("put-file", long, "--name", name)
        # Replacing any file makes the nodes write a snapshot and purge their logs.
        radioctl("put-file", short)
        wait_for_purge()
        report("second upload, snapshot written", 1, 2)
        restart_third("snapshot sent to host3", 1, 2, 3)
        restart_third("restart from the snapshot", 3)

        with backup.open("wb") as output:
            command = cluster.radioctl_command("--timeout", "60s", "backup")
            subprocess.run(command, stdout=output, check=True, timeout=5 * TIMEOUT_S)
        report("backup", 1)

        cluster.create_mount(MOUNT, "--fallback", f"file:{short.name}")
        with Audio(cluster) as audio:
            wait_until("the fallback plays", lambda: audio.listen(f"/_stream{MOUNT}", 1).status == 200, 2 * TIMEOUT_S)
            time.sleep(10)
        report("fallback played", 1, 2, 3)

        for node in cluster.hosts:
            stop(node)
        cluster.start(4)
        wait_until("host4 waits to be set up", (cluster.folder / "admin4").exists)
        radioctl("restore", backup, node=4)
        wait_for_files(4)
        report("restore", 4)
