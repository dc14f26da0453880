"""Real clusters of several sizes, beside the simulation of the same nodes, mounts and listeners."""

import random
import time
from argparse import Namespace
from dataclasses import dataclass
from statistics import fmean, linear_regression

from audio import Audio, Reception, bytes_per_s
from cluster import Cluster, hosts
from meter import Usage, measure
from simulation import KBIT_PER_S, Mount, Work, simulate
from tables import header, omit_from_docs, row

# Time for the trees to form, and for new copies to receive their backlog.
SETTLE_S = 8


@dataclass(frozen=True)
class Comparison:
    workload: str
    heard: str
    # Each in the order of the hosts.
    usage: list[Usage]
    copies: list[float]
    simulated: list[Work]


def copied_bytes(cluster: Cluster) -> list[tuple[float, float]]:
    """The audio that each node has sent to other nodes, and when it was read."""
    return [(cluster.metric(host, "autoradio_fabric_sent_bytes_total"), time.monotonic()) for host in cluster.hosts]


def compare(
    cluster: Cluster, workload: str, mounts: list[Mount], earlier: list[Mount], audio: Audio, seconds: float
) -> Comparison:
    """Puts `mounts` on air in addition to `earlier`. Both name their nodes by host number."""
    passwords = cluster.create_mounts([mount.name for mount in mounts])
    audio.connect_sources({mount.name: mount.origin for mount in mounts}, passwords, KBIT_PER_S)
    time.sleep(2)
    listeners = audio.listen_all((mount.name, host) for mount in mounts for host in mount.listeners_at)
    time.sleep(SETTLE_S)
    reception, before = Reception(listeners, KBIT_PER_S), copied_bytes(cluster)
    usage = measure(cluster, seconds)
    copies = [
        (new - old) / (end - start) / bytes_per_s(KBIT_PER_S)
        for (old, start), (new, end) in zip(before, copied_bytes(cluster), strict=True)
    ]
    heard = f"{len(reception.served())} of {len(listeners)}"

    ids = {int(node["name"].removeprefix("host")): int(node["id"], 16) for node in cluster.status(1)["nodes"]}
    by_id = [Mount(it.name, ids[it.origin], [ids[host] for host in it.listeners_at]) for it in earlier + mounts]
    return Comparison(
        workload, heard, usage, copies, simulate([ids[host] for host in cluster.hosts], by_id, 1000).nodes
    )


def print_comparisons(comparisons: list[Comparison]) -> None:
    print("\nEach pair is measured / simulated. Memory is simulated for full logs, which takes longer than this run.")
    header(
        *("nodes", "workload", "heard", "copies: all nodes", "busiest node", "nodes with the simulated number"),
        *("Mbit/s between nodes: all", "busiest node", "mean CPU, %", "mean memory, MB"),
    )
    for it in comparisons:
        sent = [usage.peer_bytes_per_s * 8e-6 for usage in it.usage]
        expected = [work.peer_mbit_per_s() for work in it.simulated]
        row(
            *(len(it.usage), it.workload, it.heard),
            f"{sum(it.copies):.1f} / {sum(work.copies for work in it.simulated)}",
            f"{max(it.copies):.1f} / {max(work.copies for work in it.simulated)}",
            sum(round(copies) == work.copies for copies, work in zip(it.copies, it.simulated, strict=True)),
            f"{sum(sent):.2f} / {sum(expected):.2f}",
            f"{max(sent):.2f} / {max(expected):.2f}",
            f"{fmean(usage.cpu_percent for usage in it.usage):.1f} / {fmean(map(Work.cpu_percent, it.simulated)):.1f}",
            f"{fmean(usage.memory_mb for usage in it.usage):.0f} / {fmean(map(Work.memory_mb, it.simulated)):.0f}",
        )
    omit_from_docs()


def print_costs(idle: list[Usage], busy: Comparison, sizes: list[int], means: list[tuple[float, float]]) -> None:
    """`means` has an idle node's CPU time and memory for each of `sizes`."""
    peers = len(idle) - 1
    idle_bytes_per_s = sum(usage.peer_bytes_per_s for usage in idle)
    added_bytes_per_s = sum(usage.peer_bytes_per_s for usage in busy.usage) - idle_bytes_per_s
    print(f"\nFor scripts/benchmarks/costs.py, from {len(idle)} nodes:")
    print(f"PEER_KBIT_PER_S = {idle_bytes_per_s / 125 / len(idle) / peers:.1f}")
    if len(set(sizes)) > 1:
        for column, name in enumerate(("CPU_PERCENT", "MEMORY_MB")):
            per_peer, base = linear_regression([size - 1 for size in sizes], [mean[column] for mean in means])
            print(f"IDLE_{name} = {base:.2f}\nPEER_{name} = {per_peer:.3f}")
    print(f"COPY_OVERHEAD = {added_bytes_per_s / sum(busy.copies) / bytes_per_s(KBIT_PER_S):.2f}")


def growth(options: Namespace) -> None:
    comparisons, means, sizes = [], [], sorted(options.sizes)
    header("idle nodes", "a node sends, kbit/s", "CPU above the first row, % of a core", "memory above it, MB")
    for size in sizes:
        with hosts(size) as cluster, Audio(cluster) as audio:
            cluster.form()
            time.sleep(3)
            idle = measure(cluster, options.seconds)
            means.append((fmean(usage.cpu_percent for usage in idle), fmean(usage.memory_mb for usage in idle)))
            cpu, memory = (now - first for now, first in zip(means[-1], means[0], strict=True))
            row(size, f"{fmean(usage.peer_bytes_per_s for usage in idle) / 125:.0f}", f"{cpu:.1f}", round(memory))
            popular = [Mount("/m0.mp3", 1, cluster.hosts)]
            comparisons.append(compare(cluster, "1 mount", popular, [], audio, options.seconds))
            # The mount of rank n is heard at one node in n.
            rng = random.Random(size)
            others = [
                Mount(f"/m{n}.mp3", 1 + n % size, rng.sample(cluster.hosts, max(1, size // (n + 1))))
                for n in range(1, options.mounts)
            ]
            comparisons.append(compare(cluster, f"{options.mounts} mounts", others, popular, audio, options.seconds))
    print_comparisons(comparisons)
    print_costs(idle, comparisons[-1], sizes, means)
