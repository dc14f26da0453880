"""Sources of numbered MP3 frames and listeners that check them, driven by one background thread."""

import base64
import heapq
import os
import re
import selectors
import socket
import threading
import time
from collections.abc import Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import IO

from cluster import CLIENT, TIMEOUT_S, Cluster

# MPEG-1 layer III at 48 kHz: every frame lasts 24 ms and needs no padding. The frames of 8 kbit/s are MPEG-2 at
# 24 kHz, and too short for a number.
FRAME_S = 0.024
HEADERS = {8: b"\xff\xf3\x14\xc4", 32: b"\xff\xfb\x14\x44", 128: b"\xff\xfb\x94\x44"}
# The first byte of audio data gives a hum, so that the sources are no dead air. MPEG-2 has a shorter layout.
STEREO_HUM = bytes([0, 0, 0, 8, 0, 0x5F, 0, 0, 0, 2]) + bytes(22)
SIDE_INFORMATION = {8: bytes([0, 0, 0x40, 2, 0xF8, 0, 0, 0, 1]) + bytes(23), 32: STEREO_HUM, 128: STEREO_HUM}
NUMBER = re.compile(rb"frame(\d{8})")
NUMBER_BYTES = len(b"frame00000000")
# A listener that receives less of the stream's bit rate cannot play it.
HEARD_SHARE = 0.9
GOLDEN_RATIO = 0.6180339887
TICK_S = 0.002
NICE = -10
MAX_REDIRECTS = 3


def bytes_per_s(kbit_per_s: int) -> float:
    return kbit_per_s * 1000 / 8


@dataclass(eq=False)
class Source:
    output: socket.socket | IO[bytes]
    kbit_per_s: int
    write_interval_s: float
    is_paused: bool = False
    is_ending: bool = False
    started: float = field(default_factory=time.monotonic)
    frames: int = 0
    sent_bytes: int = 0
    unsent: bytes = b""

    def write_due_frames(self, now: float) -> None:
        due = int((now - self.started) / FRAME_S) + 1
        prefix = HEADERS[self.kbit_per_s] + SIDE_INFORMATION[self.kbit_per_s]
        size = round(bytes_per_s(self.kbit_per_s) * FRAME_S)
        frames = [(b"%sframe%08d" % (prefix, n)).ljust(size, b"U")[:size] for n in range(self.frames, due)]
        self.unsent += b"".join(frames)
        self.frames = due
        try:
            written = os.write(self.output.fileno(), self.unsent)
        except BlockingIOError:
            return
        self.sent_bytes += written
        self.unsent = self.unsent[written:]


@dataclass(eq=False)
class Listener:
    host: int
    # The HTTP status; 0 if there was no response.
    status: int
    redirects: int
    checks_frames: bool
    received_bytes: int = 0
    frames: int = 0
    lost: int = 0
    repeated: int = 0
    newest: int | None = None
    tail: bytes = b""
    # The time of each read, and the bytes received before it.
    arrivals: list[tuple[float, int]] = field(default_factory=list)

    def receive(self, data: bytes) -> None:
        self.received_bytes += len(data)
        if not self.checks_frames:
            return
        self.arrivals.append((time.monotonic(), self.received_bytes - len(data)))
        data = self.tail + data
        self.tail = data[1 - NUMBER_BYTES :]
        for number in map(int, NUMBER.findall(data)):
            self.frames += 1
            if self.newest is not None and number <= self.newest:
                self.repeated += 1
                continue
            if self.newest is not None:
                self.lost += number - self.newest - 1
            self.newest = number


class Audio:
    """Runs sources and listeners until the `with` block ends."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.selector = selectors.EpollSelector()
        # Other threads only append to it.
        self.sources: list[Source] = []
        # A heap of (time of the next write, number of the source, source).
        self.schedule: list[tuple[float, int, Source]] = []
        self.disconnected_sources = 0
        self.is_stopping = False
        self.thread = threading.Thread(target=self.run, daemon=True)

    def __enter__(self) -> "Audio":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        was_running = self.thread.is_alive()
        self.is_stopping = True
        self.thread.join(TIMEOUT_S)
        for key in list(self.selector.get_map().values()):
            key.data[0].close()
        self.selector.close()
        for source in self.sources:
            source.output.close()
        if not was_running:
            raise RuntimeError("the thread of the sources and listeners failed, so the figures are invalid")
        if self.disconnected_sources:
            print(f"Warning: the server disconnected {self.disconnected_sources} sources.")

    def run(self) -> None:
        # Real encoders and players have machines of their own, so the servers must not be able to slow them down.
        os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), NICE)
        scheduled = 0
        while not self.is_stopping:
            time.sleep(TICK_S)
            for key, _ in self.selector.select(0):
                self.read(*key.data)
            now = time.monotonic()
            for source in self.sources[scheduled:]:
                # Real encoders do not write in step. A server that wakes once for all of them would look too cheap.
                phase = scheduled * GOLDEN_RATIO % 1 * source.write_interval_s
                heapq.heappush(self.schedule, (now + phase, scheduled, source))
                scheduled += 1
            while self.schedule and self.schedule[0][0] <= now:
                self.write(*heapq.heappop(self.schedule))

    def read(self, connection: socket.socket, listener: Listener) -> None:
        try:
            data = connection.recv(1 << 16)
        except ConnectionError:
            data = b""
        listener.receive(data)
        if not data:
            self.selector.unregister(connection)
            connection.close()

    def write(self, due: float, number: int, source: Source) -> None:
        if source.is_ending:
            source.output.close()
            return
        now = time.monotonic()
        try:
            if not source.is_paused:
                source.write_due_frames(now)
        except ConnectionError:
            self.disconnected_sources += 1
            return
        missed = (now - due) // source.write_interval_s
        heapq.heappush(self.schedule, (due + (missed + 1) * source.write_interval_s, number, source))

    def add_source(self, source: Source) -> None:
        os.set_blocking(source.output.fileno(), False)
        self.sources.append(source)

    def set_write_interval(self, seconds: float) -> None:
        for source in self.sources:
            source.write_interval_s = seconds

    def end_sources(self) -> None:
        for source in self.sources:
            source.is_ending = True

    def connect_sources(
        self, origins: dict[str, int], passwords: dict[str, str], kbit_per_s: int, write_interval_s: float = 0.1
    ) -> None:
        def connect(mount: str) -> None:
            login = base64.b64encode(f"source:{passwords[mount]}".encode()).decode()
            head = f"PUT {mount} HTTP/1.0\r\nAuthorization: Basic {login}\r\nContent-Type: audio/mpeg"
            connection, status, headers = self.cluster.open_stream(CLIENT, origins[mount], head)
            if status != 200:
                raise RuntimeError(f"host{origins[mount]} refused the source of {mount}: {headers}")
            self.add_source(Source(connection, kbit_per_s, write_interval_s))

        with ThreadPoolExecutor(16) as pool:
            list(pool.map(connect, origins))

    def listen(self, mount: str, host: int, *, on_loopback: bool = False, checks_frames: bool = False) -> Listener:
        """Follows redirects. A listener that is refused receives nothing."""
        for redirects in range(MAX_REDIRECTS + 1):
            try:
                origin = host if on_loopback else CLIENT
                connection, status, headers = self.cluster.open_stream(origin, host, f"GET {mount} HTTP/1.0")
            except OSError:
                return Listener(host, 0, redirects, checks_frames)
            listener = Listener(host, status, redirects, checks_frames)
            if status == 200:
                connection.setblocking(False)
                self.selector.register(connection, selectors.EVENT_READ, (connection, listener))
                break
            connection.close()
            location = re.search(r"(?i)location: http://(?:host|10\.77\.0\.)(\d+)[^/]*(\S+)", headers)
            if not location:
                break
            host, mount = int(location[1]), location[2]
        return listener

    def listen_all(self, places: Iterable[tuple[str, int]]) -> list[Listener]:
        with ThreadPoolExecutor(50) as pool:
            return list(pool.map(lambda place: self.listen(*place), places))


class Reception:
    """What listeners receive from now on."""

    def __init__(self, listeners: Sequence[Listener], kbit_per_s: int) -> None:
        self.before = {listener: listener.received_bytes for listener in listeners}
        self.kbit_per_s = kbit_per_s
        self.started = time.monotonic()

    def served(self) -> list[Listener]:
        # A node writes to a listener about once per second, so up to 1.5 s of audio may not have been written yet.
        needed = HEARD_SHARE * bytes_per_s(self.kbit_per_s) * (time.monotonic() - self.started - 1.5)
        return [
            listener for listener, before in self.before.items() if listener.received_bytes - before > max(needed, 0)
        ]
