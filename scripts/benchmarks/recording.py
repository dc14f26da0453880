"""The CPU time that recording adds to mounts that are on air."""

import time
from argparse import Namespace
from collections.abc import Sequence

from audio import Audio, bytes_per_s
from cluster import Cluster, hosts
from meter import measure
from mount_cost import ICECAST_PASSWORD, ICECAST_WARM_UP_S, start_icecast
from tables import header, row

KBIT_PER_S = 128
COPIES = 2


def icecast_cpu_percent(mounts: Sequence[str], seconds: float, is_recorded: bool) -> float:
    with hosts(1) as cluster, Audio(cluster) as audio:
        dumps = cluster.folder / "dumps"
        dumps.mkdir()
        # Icecast runs as another user.
        dumps.chmod(0o777)
        config = [f"<mount><mount-name>{it}</mount-name><dump-file>{dumps}{it}</dump-file></mount>" for it in mounts]
        start_icecast(cluster, len(mounts), "".join(config) if is_recorded else "")
        audio.connect_sources(dict.fromkeys(mounts, 1), dict.fromkeys(mounts, ICECAST_PASSWORD), KBIT_PER_S)
        time.sleep(ICECAST_WARM_UP_S)
        [usage] = measure(cluster, seconds)
        if is_recorded and sum(file.stat().st_size > 0 for file in dumps.iterdir()) != len(mounts):
            raise RuntimeError("Icecast did not record every mount")
        return usage.cpu_percent


def written_bytes(cluster: Cluster) -> float:
    return sum(cluster.metric(host, "autoradio_recording_written_bytes_total") for host in cluster.hosts)


def recording(options: Namespace) -> None:
    origins = {f"/m{n}.mp3": 1 + n % options.nodes for n in range(options.mounts)}
    print(f"{options.mounts} mounts of {KBIT_PER_S} kbit/s without listeners. CPU is in per cent of a core.")
    header("server", "mounts recorded", "CPU without recording", "CPU with recording", "added CPU")

    def report(server: str, mounts: float, before: float, after: float) -> None:
        row(server, f"{mounts:.0f}", f"{before:.1f}", f"{after:.1f}", f"{after - before:.1f}")

    plain, dumping = (icecast_cpu_percent(list(origins), options.seconds, is_on) for is_on in (False, True))
    report("Icecast with `dump-file`", options.mounts, plain, dumping)
    with hosts(options.nodes) as cluster, Audio(cluster) as audio:
        cluster.form()
        audio.connect_sources(origins, cluster.create_mounts(list(origins)), KBIT_PER_S)
        time.sleep(options.warm_up)
        before = measure(cluster, options.seconds)
        for mount in origins:
            cluster.radioctl("edit-mount", mount, "--record", "42d")
        time.sleep(options.warm_up)
        start_bytes = written_bytes(cluster)
        after = measure(cluster, options.seconds)
        for host, idle, busy in zip(cluster.hosts, before, after, strict=True):
            mounts = cluster.metric(host, "autoradio_recording_mounts")
            report(f"node {host} of {options.nodes}", mounts, idle.cpu_percent, busy.cpu_percent)
        audio_bytes = options.mounts * bytes_per_s(KBIT_PER_S) * options.seconds
        if written_bytes(cluster) - start_bytes < 0.9 * min(COPIES, options.nodes) * audio_bytes:
            raise RuntimeError("the nodes recorded less audio than the sources should have sent")
