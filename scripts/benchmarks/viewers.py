"""HLS viewers that fetch every segment and check it. They keep their connections open if the server allows it."""

import http.client
import itertools
import re
import threading
import time
import zlib
from concurrent.futures import Future, ThreadPoolExecutor
from urllib.parse import urljoin, urlsplit

from cluster import CLIENT, TIMEOUT_S, Cluster, enter_network, namespace

SEGMENT_S = 6
READ_BYTES = 256 << 10
MAX_REDIRECTS = 3


class Viewer:
    def __init__(self, number: int, address: str, checksums: dict[str, int]) -> None:
        self.connection = http.client.HTTPConnection(address, timeout=TIMEOUT_S / 3)
        self.headers = {"User-Agent": f"viewer {number}"}
        # The checksum of each segment, shared by all viewers.
        self.checksums = checksums
        self.buffer = memoryview(bytearray(READ_BYTES))
        # The number of the next segment of each media playlist.
        self.next: dict[str, int] = {}
        self.received_bytes = 0

    def get(self, url: str) -> http.client.HTTPResponse:
        for _ in range(MAX_REDIRECTS):
            self.connection.request("GET", url, headers=self.headers)
            response = self.connection.getresponse()
            if response.status == 200:
                return response
            body, location = response.read(), response.getheader("Location")
            if not location:
                raise ConnectionError(f"{url} returned {response.status}: {body[:200]!r}")
            url = urljoin(url, location)
        raise ConnectionError(f"too many redirects for {url}")

    def media_playlists(self, url: str) -> list[str]:
        """A server may list the audio and the video separately."""
        text = self.get(url).read().decode()
        names = re.findall(r"#EXT-X-STREAM-INF.*\n(.+)", text) + re.findall(r'#EXT-X-MEDIA:.*URI="(.+?)"', text)
        return [urljoin(url, name) for name in names] or [url]

    def fetch_new_segments(self, playlist: str) -> None:
        text = self.get(playlist).read().decode()
        first = int(re.findall(r"#EXT-X-MEDIA-SEQUENCE:(\d+)", text)[0])
        names = [line for line in text.splitlines() if line and not line.startswith("#")]
        wanted = self.next.get(playlist, first + len(names) - 1)
        if wanted < first:
            raise RuntimeError(f"a viewer missed segment {wanted} of {playlist}")
        for name in names[wanted - first :]:
            self.fetch_segment(urljoin(playlist, name))
        self.next[playlist] = first + len(names)

    def fetch_segment(self, url: str) -> None:
        response, checksum = self.get(url), 0
        while count := response.readinto(self.buffer):
            checksum = zlib.crc32(self.buffer[:count], checksum)
            self.received_bytes += count
        if response.length or self.checksums.setdefault(urlsplit(url).path, checksum) != checksum:
            raise RuntimeError(f"{url} was truncated, or differs between viewers")

    def watch(self, url: str, start: float, stop: threading.Event) -> None:
        with open(f"/run/netns/{namespace(CLIENT)}") as network:
            enter_network(network.fileno())
        playlists: list[str] = []
        for due in itertools.count(start, SEGMENT_S):
            if stop.wait(max(due - time.monotonic(), 0)):
                break
            playlists = playlists or self.media_playlists(url)
            for playlist in playlists:
                self.fetch_new_segments(playlist)
        self.connection.close()


class Viewers:
    """Runs viewers until the `with` block ends, and then raises the first error that any of them had."""

    def __init__(self, cluster: Cluster, count: int, host: int, url: str) -> None:
        checksums: dict[str, int] = {}
        self.all = [Viewer(number, cluster.address(host), checksums) for number in range(count)]
        self.url, self.stop, self.pool = url, threading.Event(), ThreadPoolExecutor(count)
        self.results: list[Future[None]] = []

    def __enter__(self) -> "Viewers":
        starts = itertools.count(time.monotonic(), SEGMENT_S / len(self.all))
        self.results = [self.pool.submit(viewer.watch, self.url, next(starts), self.stop) for viewer in self.all]
        return self

    def __exit__(self, *_: object) -> None:
        self.stop.set()
        self.pool.shutdown()
        for result in self.results:
            result.result()

    def received_bytes(self) -> list[int]:
        return [viewer.received_bytes for viewer in self.all]
