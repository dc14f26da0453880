"""What mounts that are on air cost."""

import time
from argparse import Namespace

import costs
from audio import FRAME_S, Audio, Reception, bytes_per_s
from cluster import Cluster, hosts, wait_until
from meter import Usage, measure
from tables import header, row

KBIT_PER_S = 32
WRITE_INTERVALS_S = {"100ms": 0.1, "frame": FRAME_S}
# Rare writes leave a small machine enough CPU to connect all sources and listeners.
SETUP_WRITE_INTERVAL_S = 0.5
ICECAST_PASSWORD = "bench"
# Icecast's queues fill within seconds.
ICECAST_WARM_UP_S = 5


def start_icecast(cluster: Cluster, mounts: int, more_config: str = "") -> None:
    config = cluster.folder / "icecast.xml"
    config.write_text(
        f"<icecast><limits><clients>{3 * mounts}</clients><sources>{mounts}</sources></limits>"
        f"<authentication><source-password>{ICECAST_PASSWORD}</source-password></authentication>"
        "<listen-socket><port>80</port></listen-socket><logging><loglevel>1</loglevel>"
        "<accesslog>-</accesslog><errorlog>-</errorlog></logging>"
        "<paths><webroot>/usr/share/icecast2/web</webroot><adminroot>/usr/share/icecast2/admin</adminroot></paths>"
        "<security><changeowner><user>nobody</user><group>nogroup</group></changeowner></security>"
        f"{more_config}</icecast>"
    )
    cluster.processes[1] = cluster.spawn("icecast", "icecast2", "-c", config)
    wait_until("Icecast responds", lambda: cluster.request("/style.css"))


def run_mounts(options: Namespace, writes: str, is_icecast: bool) -> tuple[list[Usage], float, int]:
    """Returns each server's usage, the audio bytes per second that the sources sent, and the listeners served."""
    size = 1 if is_icecast else 3
    origins = {f"/m{n}.mp3": 1 + n % size for n in range(options.mounts)}
    with hosts(size) as cluster, Audio(cluster) as audio:
        if is_icecast:
            start_icecast(cluster, options.mounts)
            passwords = dict.fromkeys(origins, ICECAST_PASSWORD)
        else:
            cluster.form()
            passwords = cluster.create_mounts(list(origins))
        audio.connect_sources(origins, passwords, KBIT_PER_S, SETUP_WRITE_INTERVAL_S)
        time.sleep(2)
        listeners = audio.listen_all((mount, 1 + origin % size) for mount, origin in origins.items())
        for source in audio.sources:
            source.write_interval_s = WRITE_INTERVALS_S[writes]
        time.sleep(ICECAST_WARM_UP_S if is_icecast else options.warm_up)
        reception = Reception(listeners, KBIT_PER_S)
        before = sum(source.sent_bytes for source in audio.sources)
        usage = measure(cluster, options.seconds)
        sent = sum(source.sent_bytes for source in audio.sources) - before
        return usage, sent / (time.monotonic() - reception.started), len(reception.served())


def mounts(options: Namespace) -> None:
    print(f"{options.mounts} mounts of {KBIT_PER_S} kbit/s, one listener each. Ratios are those of the busiest node.")
    header(
        *("writes", "server", "heard", "CPU, % of a core", "of Icecast's", "memory, MB", "of Icecast's"),
        "bytes between nodes per audio byte",
    )
    derived = []
    for writes in options.writes:
        [icecast], _, heard = run_mounts(options, writes, is_icecast=True)
        row(writes, "Icecast", heard, f"{icecast.cpu_percent:.1f}", 1, f"{icecast.memory_mb:.0f}", 1, "")
        nodes, audio_bytes_per_s, heard = run_mounts(options, writes, is_icecast=False)
        cpu, memory = [node.cpu_percent for node in nodes], [node.memory_mb for node in nodes]
        row(
            *(writes, "three nodes", heard),
            *(", ".join(f"{percent:.1f}" for percent in cpu), f"{max(cpu) / icecast.cpu_percent:.2f}"),
            *(", ".join(f"{mb:.0f}" for mb in memory), f"{max(memory) / icecast.memory_mb:.2f}"),
            f"{sum(node.peer_bytes_per_s for node in nodes) / audio_bytes_per_s:.2f}",
        )
        if audio_bytes_per_s < 0.95 * options.mounts * bytes_per_s(KBIT_PER_S):
            print("Warning: the sources fell behind real time. The machine is overloaded; try fewer --mounts.")
        if writes == "100ms":
            # Each mount is received by three nodes, and sent to two.
            derived = [
                "\nFor scripts/benchmarks/costs.py:",
                f"STREAM_CPU_PERCENT = {(sum(cpu) - 3 * costs.IDLE_CPU_PERCENT) / 5 / options.mounts:.4f}",
                f"MOUNT_MEMORY_MB = {(sum(memory) / 3 - costs.IDLE_MEMORY_MB) / options.mounts:.3f}",
            ]
    print(*derived, sep="\n")


def single(options: Namespace) -> None:
    header("one node, no listeners", "CPU, % of a core", "memory, MB")
    with hosts(1) as cluster, Audio(cluster) as audio:
        cluster.form()
        passwords = cluster.create_mounts([f"/{writes}.mp3" for writes in WRITE_INTERVALS_S])

        def report(what: str) -> None:
            time.sleep(3)
            [usage] = measure(cluster, options.seconds)
            row(what, f"{usage.cpu_percent:.2f}", f"{usage.memory_mb:.0f}")

        report("no source")
        for writes, interval_s in WRITE_INTERVALS_S.items():
            audio.connect_sources({f"/{writes}.mp3": 1}, passwords, 128, interval_s)
            report(f"one source of 128 kbit/s that writes every {interval_s * 1000:.0f} ms")
            audio.end_sources()
