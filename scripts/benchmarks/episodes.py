"""The cost of serving an episode, beside nginx with sendfile for the same file.

Both servers close the connection after each response, and read the file from the page cache.
"""

import random
import socket
import statistics
import time
from argparse import Namespace
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import shows
from cluster import TIMEOUT_S, Cluster, temporary
from meter import cpu_s, memory_mb
from tables import goal, header, row
from tls import enable_https, start_nginx

MOUNT = "/bench.mp3"
NGINX_PORT = 8080
ROUNDS = 5
CLIENTS = 8
STALLED_CLIENTS = 200
SEEKS = 300
SEEK_BYTES = 64 << 10
CPU_RATIO_MAX = 1.2
SEEK_RATIO_MAX = 1.5
DOWNLOAD_KB_MAX = 100


@dataclass(frozen=True)
class File:
    pid: int
    address: tuple[str, int]
    target: str
    size: int

    def request(self, headers: str = "") -> socket.socket:
        connection = socket.create_connection(self.address, TIMEOUT_S)
        connection.sendall(f"GET {self.target} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n{headers}\r\n".encode())
        return connection

    def read(self, expected_bytes: int, headers: str = "") -> None:
        buffer, total = bytearray(1 << 20), 0
        with self.request(headers) as connection:
            while count := connection.recv_into(buffer):
                total += count
        if not 0 < total - expected_bytes < 1000:
            raise RuntimeError(f"{self.target} gave {total} bytes with its headers; expected {expected_bytes}")


def add_episode(cluster: Cluster, name: str, minutes: int, nginx: int) -> tuple[File, File]:
    """The episode at the node, and a copy of its bytes at nginx."""
    audio = cluster.folder / f"{name}.mp3"
    audio.write_bytes(shows.tone_mp3(cluster.folder, 440) * (minutes * 60 // shows.TONE_S))
    [target] = shows.enclosures(cluster.get(1, shows.create_podcast(cluster, MOUNT, name, audio)))
    size = audio.write_bytes(cluster.request(target)[2])
    node = File(cluster.processes[1].pid, (cluster.address(), 80), target, size)
    return node, File(nginx, (cluster.address(), NGINX_PORT), f"/{audio.name}", size)


def download_ms_per_gb(file: File, seconds: float) -> float:
    end, before_s = time.monotonic() + seconds, cpu_s(file.pid)

    def client(_: int) -> int:
        count = 0
        while time.monotonic() < end:
            file.read(file.size)
            count += 1
        return count

    with ThreadPoolExecutor(CLIENTS) as pool:
        downloads = sum(pool.map(client, range(CLIENTS)))
    return (cpu_s(file.pid) - before_s) * 1e3 / (downloads * file.size / 1e9)


def seek_us(file: File) -> tuple[float, float]:
    """The CPU time and the median response time of a seek."""
    before_s, times = cpu_s(file.pid), []
    for _ in range(SEEKS):
        first, start = random.randrange(file.size - SEEK_BYTES), time.monotonic()
        file.read(SEEK_BYTES, f"Range: bytes={first}-{first + SEEK_BYTES - 1}\r\n")
        times.append(time.monotonic() - start)
    return (cpu_s(file.pid) - before_s) * 1e6 / SEEKS, statistics.median(times) * 1e6


def stalled_kb(file: File) -> float:
    """The memory that each client adds who has stopped reading."""
    # Resets the peak, which still includes the upload.
    Path(f"/proc/{file.pid}/clear_refs").write_text("5")
    before_mb, connections = memory_mb(file.pid), [file.request() for _ in range(STALLED_CLIENTS)]
    for connection in connections:
        if not connection.recv(12).endswith(b" 200"):
            raise RuntimeError("a download was refused")
    file.read(file.size)
    added_mb = memory_mb(file.pid, "VmHWM") - before_mb
    for connection in connections:
        connection.close()
    return max(added_mb, 0) * 1000 / STALLED_CLIENTS


def episodes(options: Namespace) -> None:
    with temporary(Cluster, 1) as cluster:
        enable_https(cluster)
        cluster.options[1] |= {"log-level": "error", "bwlimit": 0}
        cluster.form_without_tls()
        cluster.create_mount(MOUNT)
        server = f"sendfile on; tcp_nopush on; server {{ listen {NGINX_PORT}; root {cluster.folder}; }}"
        nginx = start_nginx(cluster, 1000, server)
        lengths = {"short": 5, "long": options.minutes}
        short, long = (add_episode(cluster, name, minutes, nginx) for name, minutes in lengths.items())
        # The servers take turns, so that other work on the machine affects both alike.
        costs = [[download_ms_per_gb(file, options.seconds) for file in long] for _ in range(ROUNDS)]
        seeks = [[seek_us(file) for file in (*short, *long)] for _ in range(ROUNDS)]
        memory_kb = [stalled_kb(file) for file in (short[0], long[0])]

    node_ms, nginx_ms = (statistics.median(column) for column in zip(*costs, strict=True))
    header(f"{CLIENTS} clients download {long[0].size / 1e6:.0f} MB", "CPU ms per GB")
    row("autoradio", f"{node_ms:.0f}")
    row("nginx", f"{nginx_ms:.0f}")
    seek_cpu, seek_time = ([statistics.median(run[at][kind] for run in seeks) for at in range(4)] for kind in (0, 1))
    header("episode", "CPU µs per seek", "nginx", "µs per seek", "nginx", "KB per stalled download")
    for at, (file, kb) in enumerate(zip((short[0], long[0]), memory_kb, strict=True)):
        figures = [*seek_cpu[2 * at : 2 * at + 2], *seek_time[2 * at : 2 * at + 2], kb]
        row(f"{file.size / 1e6:.0f} MB", *(f"{figure:.0f}" for figure in figures))
    print()
    ratio, seek_ratio = node_ms / nginx_ms, seek_cpu[2] / seek_cpu[0]
    goal(options, ratio <= CPU_RATIO_MAX, f"a download costs {ratio:.2f} times nginx's CPU (at most {CPU_RATIO_MAX})")
    text = f"a seek in the long episode costs {seek_ratio:.2f} times one in the short (at most {SEEK_RATIO_MAX})"
    goal(options, seek_ratio <= SEEK_RATIO_MAX, text)
    text = f"a download needs {max(memory_kb):.0f} KB of memory (at most {DOWNLOAD_KB_MAX})"
    goal(options, max(memory_kb) <= DOWNLOAD_KB_MAX, text)
