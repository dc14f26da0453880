"""Runs node/cluster/placement/examples/sizing.rs, and applies the measured costs to its counts."""

import json
from dataclasses import asdict, dataclass, field

import costs
from cluster import program, run

KBIT_PER_S = 128
SITE_RTT_MS = 80
TIMEOUT_S = 600


@dataclass(frozen=True)
class Mount:
    name: str
    origin: int
    listeners_at: list[int] = field(default_factory=list)
    # Further listeners, which find their node through DNS.
    audience: int = 0


@dataclass(frozen=True)
class Work:
    """What one node does."""

    listeners: int
    logs: int
    copies: int
    most_copies_of_a_mount: int
    peers: int
    is_hls: bool

    def peer_mbit_per_s(self) -> float:
        return (self.copies * KBIT_PER_S * costs.COPY_OVERHEAD + self.peers * costs.PEER_KBIT_PER_S) / 1000

    def mbit_per_s(self) -> float:
        return self.peer_mbit_per_s() + self.listeners * KBIT_PER_S * costs.LISTENER_OVERHEAD / 1000

    def memory_mb(self) -> float:
        mount_mb = costs.MOUNT_MEMORY_MB + self.is_hls * costs.HLS_LOG_EXTRA_SECONDS * KBIT_PER_S / 8000
        idle_mb = costs.IDLE_MEMORY_MB + self.peers * costs.PEER_MEMORY_MB
        return idle_mb + self.logs * mount_mb + self.listeners * costs.LISTENER_MEMORY_MB

    def cpu_percent(self) -> float:
        listener = costs.LISTENER_CPU_PERCENT * (costs.HLS_CPU_FACTOR if self.is_hls else 1)
        idle = costs.IDLE_CPU_PERCENT + self.peers * costs.PEER_CPU_PERCENT
        return idle + (self.logs + self.copies) * costs.STREAM_CPU_PERCENT + self.listeners * listener


@dataclass(frozen=True)
class Outcome:
    # In the order of the node ids that were given.
    nodes: list[Work]
    depth: int
    copies_between_sites: int


def simulate(ids: list[int], mounts: list[Mount], mbit_per_s: int, sites: int = 1, is_hls: bool = False) -> Outcome:
    scenario = {
        "nodes": [{"id": node, "site": n % sites} for n, node in enumerate(ids)],
        "mounts": [asdict(mount) for mount in mounts],
        "bits_per_s": KBIT_PER_S * 1000,
        "bwlimit_mbit_per_s": mbit_per_s,
        "site_rtt_ms": SITE_RTT_MS,
        "listeners_roam": is_hls,
    }
    outcome = json.loads(run(program("examples/sizing"), stdin=json.dumps(scenario), timeout_s=TIMEOUT_S))
    nodes = [Work(**outcome["nodes"][str(node)], peers=len(ids) - 1, is_hls=is_hls) for node in ids]
    return Outcome(nodes, outcome["depth"], outcome["copies_between_sites"])
