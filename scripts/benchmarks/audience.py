"""A very large audience on several nodes, one of which is killed. All run on loopback."""

import contextlib
import ipaddress
import multiprocessing
import os
import random
import select
import socket
import time
from argparse import Namespace
from dataclasses import dataclass, field
from multiprocessing.connection import Connection

from audio import NICE, Audio, bytes_per_s
from cluster import Cluster, run, temporary, wait_until
from meter import cpu_s, memory_mb
from tables import goal, header, row

MOUNT = "/live.mp3"
KBIT_PER_S = 8
# The default burst of Ogg, whose encoders also write seldom.
BURST = "8s"
# Both fit into a process's limit of 20,000 open files.
LISTENERS_PER_PROCESS, MAX_CLIENTS = 17_000, 12_900
# Each listener has an address of its own in this network, which the benchmark routes to loopback.
NETWORK = ipaddress.ip_network("11.0.0.0/8")
IP_BIND_ADDRESS_NO_PORT = 24
# Reading more often would take the CPU time that the nodes need.
READ_INTERVAL_S = 3
PAUSE_S = 0.05
# A process reads its other listeners after this many reconnects, or it would report its own lateness as their gap.
RECONNECTS_MAX = 200
TIMEOUT_S = 120


@dataclass(slots=True)
class Listener:
    address: str
    node: str = ""
    connection: socket.socket | None = None
    # When the player's buffer runs empty. 0 until the response has arrived.
    dry_at: float = 0


@dataclass
class Report:
    """What the listeners of one process have seen since the last report."""

    playing: int = 0
    # A lower bound, because it assumes that audio arrives only when it is read.
    least_buffer_s: float = float("inf")
    refused: int = 0
    disconnected_from: list[str] = field(default_factory=list)
    last_response_at: float = 0


class Listeners:
    """The listeners of one process. One whose connection ends tries a random other node."""

    def __init__(self, numbers: range, nodes: list[str]) -> None:
        self.all = [Listener(str(NETWORK[1 + number * 129])) for number in numbers]
        self.nodes, self.report, self.buffer = nodes, Report(), bytearray(1 << 18)
        self.waiting: list[Listener] = []
        # Reports only the end of a connection, so that audio wakes no process.
        self.ends = select.epoll()
        self.by_descriptor: dict[int, Listener] = {}

    def connect(self, listener: Listener) -> None:
        if listener.connection:
            listener.connection.close()
        listener.connection, listener.dry_at = socket.socket(), 0
        listener.node = random.choice([node for node in self.nodes if node != listener.node])
        listener.connection.setsockopt(socket.IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1)
        listener.connection.bind((listener.address, 0))
        listener.connection.settimeout(TIMEOUT_S)
        try:
            listener.connection.connect((listener.node, 80))
            listener.connection.send(f"GET {MOUNT} HTTP/1.0\r\nUser-Agent: player\r\n\r\n".encode())
        except ConnectionError:
            return self.waiting.append(listener)
        listener.connection.setblocking(False)
        self.waiting.append(listener)

    def read_response(self, listener: Listener) -> None:
        assert listener.connection
        try:
            head, _, burst = listener.connection.recv(1 << 16).partition(b"\r\n\r\n")
        except BlockingIOError:
            return self.waiting.append(listener)
        except OSError:
            head = b""
        if head[9:12] != b"200":
            self.report.refused += 1
            return self.connect(listener)
        self.report.last_response_at = time.monotonic()
        listener.dry_at = self.report.last_response_at + len(burst) / bytes_per_s(KBIT_PER_S)
        self.ends.register(listener.connection, select.EPOLLRDHUP)
        self.by_descriptor[listener.connection.fileno()] = listener

    def read_audio(self, listener: Listener) -> None:
        """A connection that has ended is left to `ends`."""
        if not listener.connection or not listener.dry_at:
            return
        left_s = listener.dry_at - time.monotonic()
        try:
            if not (size := listener.connection.recv_into(self.buffer, 0, socket.MSG_TRUNC)):
                return
        except BlockingIOError:
            size = 0
        except ConnectionError:
            return
        self.report.least_buffer_s = min(self.report.least_buffer_s, left_s)
        listener.dry_at += size / bytes_per_s(KBIT_PER_S)

    def run(self, ramp_s: float, requests: Connection) -> None:
        began, connected, reads = time.monotonic(), 0, 0
        while True:
            elapsed = time.monotonic() - began
            for listener in self.all[connected : int(len(self.all) * elapsed / ramp_s)]:
                self.connect(listener)
                connected += 1
            for descriptor, _ in self.ends.poll(0, RECONNECTS_MAX):
                self.report.disconnected_from.append(self.by_descriptor[descriptor].node)
                self.connect(self.by_descriptor[descriptor])
            waiting, self.waiting = self.waiting, []
            for listener in waiting:
                self.read_response(listener)
            due = int(len(self.all) * elapsed / READ_INTERVAL_S)
            for number in range(max(reads, due - len(self.all)), due):
                self.read_audio(self.all[number % len(self.all)])
            reads = due
            if requests.poll(PAUSE_S):
                requests.recv()
                self.report.playing = sum(listener.dry_at > 0 for listener in self.all)
                requests.send(self.report)
                self.report = Report()


def run_listeners(numbers: range, nodes: list[str], ramp_s: float, requests: Connection) -> None:
    # The nodes raise their own priority, and real players have machines of their own.
    os.nice(NICE)
    Listeners(numbers, nodes).run(ramp_s, requests)


def measure(cluster: Cluster, workers: list[Connection], phase: str, options: Namespace) -> list[Report]:
    """Prints a row for the next `--seconds`. The listeners' figures cover the time since the last row."""
    pids = [process.pid for process in cluster.processes.values() if process.returncode is None]
    before, began = [cpu_s(pid) for pid in pids], time.monotonic()
    time.sleep(options.seconds)
    percent = max(100 * (cpu_s(pid) - cpu) for pid, cpu in zip(pids, before, strict=True)) / (time.monotonic() - began)
    reports = collect(workers)
    playing, least_s = sum(it.playing for it in reports), min(it.least_buffer_s for it in reports)
    row(phase, len(pids), f"{playing:,}", f"{percent:.0f}", f"{max(map(memory_mb, pids)):.0f}", f"{least_s:.1f}")
    options.has_failed |= playing < options.listeners or least_s <= 0
    return reports


def collect(workers: list[Connection]) -> list[Report]:
    for worker in workers:
        worker.send(None)
    if not all(worker.poll(TIMEOUT_S) for worker in workers):
        raise RuntimeError("a process of listeners does not respond; the machine is overloaded")
    return [worker.recv() for worker in workers]


def audience(options: Namespace) -> None:
    if options.listeners > 0.9 * MAX_CLIENTS * (options.nodes - 1):
        raise SystemExit("the surviving nodes cannot hold that many listeners; use more --nodes")
    run("ip", "route", "add", "local", NETWORK, "dev", "lo")
    with temporary(Cluster, options.nodes) as cluster, Audio(cluster) as audio, contextlib.ExitStack() as processes:
        for host in cluster.hosts:
            cluster.options[host] |= {"max-clients": MAX_CLIENTS, "bwlimit": 10_000}
        cluster.form()
        passwords = {MOUNT: cluster.create_mount(MOUNT, "--burst", BURST)}
        audio.connect_sources({MOUNT: 1}, passwords, KBIT_PER_S, options.write_interval)
        time.sleep(8)
        count, workers = -(-options.listeners // LISTENERS_PER_PROCESS), []
        for first in range(count):
            own, other = multiprocessing.Pipe()
            task = [range(first, options.listeners, count), list(map(cluster.address, cluster.hosts)), options.ramp]
            process = multiprocessing.get_context("spawn").Process(target=run_listeners, args=[*task, other])
            process.start()
            processes.callback(process.kill)
            workers.append(own)
        time.sleep(options.ramp)
        wait_until("all listeners play", lambda: sum(it.playing for it in collect(workers)) == options.listeners)
        header("", "nodes", "listeners", "CPU of a node, % of a core", "memory of a node, MB", "least buffer, s")
        reports = measure(cluster, workers, "before", options)
        victim, killed_at = cluster.hosts[-1], time.monotonic()
        cluster.kill(victim)
        reports += measure(cluster, workers, "while listeners move", options)
        reports += measure(cluster, workers, "afterwards", options)
    ended = [node == cluster.address(victim) for report in reports for node in report.disconnected_from]
    header("listeners that moved", "the last one played again after, s", "refused attempts", "others disconnected")
    back_s = max(report.last_response_at for report in reports) - killed_at
    row(f"{sum(ended):,}", f"{back_s:.1f}", sum(report.refused for report in reports), ended.count(False))
    goal(options, all(ended) and not options.has_failed, "all listeners play, and only the dead node's had a gap")
