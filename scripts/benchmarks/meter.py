"""The one reader of the CPU time, memory and traffic of processes."""

import contextlib
import os
import re
import time
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from cluster import Cluster


@dataclass(frozen=True)
class Usage:
    cpu_percent: float
    memory_mb: float
    # Sent to other nodes, with Ethernet, IP and TCP headers.
    peer_bytes_per_s: float


def cpu_s(pid: int) -> float:
    """The process's CPU-time clock counts nanoseconds, and includes threads that have ended."""
    # The clock id that clock_getcpuclockid(3) returns on Linux.
    return time.clock_gettime(~pid << 3 | 2)


def cpu_with_children_s(pid: int) -> float:
    """Includes the children that have ended, but not those that still run."""
    ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[13:15]
    return cpu_s(pid) + sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


def proportional_memory_mb(pid: int) -> float:
    """Resident memory, with each shared page divided among its users. 0 if the process has ended."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return sum(map(int, re.findall(r"\nPss:\s+(\d+)", Path(f"/proc/{pid}/smaps_rollup").read_text()))) * 1024 / 1e6
    return 0


def memory_mb(pid: int, field: str = "VmRSS") -> float:
    """Resident memory. The field VmHWM is its peak."""
    return int(re.findall(rf"{field}:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) * 1024 / 1e6


def memory_with_files_mb(pid: int) -> float:
    """Resident memory, and all memory files, whose pages need not be mapped."""
    total_mb = memory_mb(pid)
    for descriptor in Path(f"/proc/{pid}/fd").iterdir():
        # A connection may close meanwhile.
        with contextlib.suppress(FileNotFoundError):
            if descriptor.readlink().name.startswith("memfd:"):
                total_mb += descriptor.stat().st_size / 1e6
    return total_mb


def descendants(pid: int) -> list[int]:
    children = []
    for stat in Path("/proc").glob("[0-9]*/stat"):
        # A process may end meanwhile.
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if int(stat.read_text().rpartition(")")[2].split()[1]) == pid:
                children.append(int(stat.parent.name))
    return [process for child in children for process in (child, *descendants(child))]


def peer_bytes(pid: int) -> int:
    line = next(line for line in Path(f"/proc/{pid}/net/dev").read_text().splitlines() if "cluster:" in line)
    return int(line.split(":")[1].split()[8])


def measure_processes(pids: Iterable[int], seconds: float) -> list[Usage]:
    before = [(pid, cpu_s(pid), peer_bytes(pid)) for pid in pids]
    start = time.monotonic()
    time.sleep(seconds)
    elapsed = time.monotonic() - start
    return [
        Usage(100 * (cpu_s(pid) - cpu) / elapsed, memory_mb(pid), (peer_bytes(pid) - sent) / elapsed)
        for pid, cpu, sent in before
    ]


def measure(cluster: Cluster, seconds: float) -> list[Usage]:
    """In the order of the hosts."""
    return measure_processes((process.pid for process in cluster.processes.values()), seconds)
