"""The CPU time that polling the now-playing API costs a node. nginx serves the same bytes for comparison."""

import asyncio
import asyncio.sslproto
import base64
import contextlib
import itertools
import re
import ssl
import time
from argparse import Namespace

from audio import Audio
from cluster import TIMEOUT_S, Cluster, temporary, wait_until
from meter import cpu_s
from tables import goal, header, row
from tls import enable_https, start_nginx

INTERVAL_S = 5
NGINX_PORT = 8081
NGINX_TLS_PORT = 8444
MOUNT = "/live.mp3"
TARGET = "/api/nowplaying/live_mp3"
SONGS = 11
NGINX_SERVER = f"""open_file_cache max=1; server {{ listen {NGINX_PORT} backlog=4096;
    listen {NGINX_TLS_PORT} ssl http2 backlog=4096; location = {TARGET} {{ default_type application/json; alias body;
    add_header Access-Control-Allow-Origin *; }} }}"""


def play_song(cluster: Cluster, password: str, number: int) -> None:
    login = {"Authorization": "Basic " + base64.b64encode(f"source:{password}".encode()).decode()}
    target = f"/admin/metadata?mode=updinfo&mount={MOUNT}&song=The+Harbour+Quartet+-+Evening+Song+{number}"
    wait_until("the title is accepted", lambda: "successful" in cluster.get(1, target, login))
    wait_until("the song is listed", lambda: f'Song {number}"' in cluster.get(1, TARGET))


async def exchange(streams: tuple[asyncio.StreamReader, asyncio.StreamWriter], request: bytes) -> bytes:
    """Sends a request, and returns the head of the response."""
    streams[1].write(request)
    return await streams[0].readuntil(b"\r\n\r\n")


def address_of(client: int) -> tuple[str, int]:
    return f"127.1.{client // 250}.{client % 250 + 1}", 0


class Crowd:
    """Clients that each poll once per interval from an address of their own, spread evenly over the interval."""

    kind, keep_alive = "with keep-alive", True

    def __init__(self, server: tuple[str, int], clients: int) -> None:
        self.server, self.clients = server, clients
        self.responses = self.connections = 0

    async def poll(self, number: int) -> None:
        address = address_of(number)
        connection = "keep-alive" if self.keep_alive else "close"
        request = f"GET {TARGET} HTTP/1.1\r\nHost: {self.server[0]}\r\nConnection: {connection}\r\n\r\n".encode()
        due, streams = time.monotonic() + INTERVAL_S * number / self.clients, None
        try:
            while True:
                await asyncio.sleep(due - time.monotonic())
                due += INTERVAL_S
                response_head = b""
                if streams:
                    # A server may close an idle connection. Like a browser, the client then opens another.
                    with contextlib.suppress(ConnectionError, asyncio.IncompleteReadError):
                        response_head = await exchange(streams, request)
                if not streams or not response_head:
                    if streams:
                        streams[1].close()
                    streams = await asyncio.open_connection(*self.server, local_addr=address)
                    self.connections += 1
                    response_head = await exchange(streams, request)
                (reader, writer), head = streams, response_head.decode().lower()
                length = re.search(r"content-length: (\d+)", head)
                if not length or " 200 " not in head[:13]:
                    raise RuntimeError(f"unexpected response: {head}")
                await reader.readexactly(int(length[1]))
                self.responses += 1
                if not self.keep_alive or "connection: close" in head:
                    writer.close()
                    streams = None
        finally:
            if streams:
                streams[1].close()

    async def measure(self, pid: int, seconds: float) -> tuple[float, float, float]:
        """Returns the responses and the new connections per second, and the server's CPU time in percent of a core."""
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(self.poll(number)) for number in range(self.clients)]
            async with asyncio.timeout(2 * TIMEOUT_S):
                while self.connections < self.clients:
                    await asyncio.sleep(1)
            await asyncio.sleep(2 * INTERVAL_S)
            started, cpu_before_s, self.responses, self.connections = time.monotonic(), cpu_s(pid), 0, 0
            await asyncio.sleep(seconds)
            elapsed_s = time.monotonic() - started
            percent = 100 * (cpu_s(pid) - cpu_before_s) / elapsed_s
            result = self.responses / elapsed_s, self.connections / elapsed_s, percent
            for task in tasks:
                task.cancel()
        return result


class ReconnectingCrowd(Crowd):
    kind, keep_alive = "that reconnect", False


def http2_frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


class Http2Crowd(Crowd):
    """Polls as browsers do over HTTPS. The frames are prepared by hand, so that one core can run all clients."""

    kind = "with TLS and HTTP/2"
    DATA, HEADERS, SETTINGS, WINDOW_UPDATE = 0, 1, 4, 8
    END_STREAM, ACK, END_HEADERS = 1, 1, 4
    # In HPACK (RFC 7541): GET, https, the path and the authority; and status 200.
    REQUEST = b"\x82\x87\x04%c%s\x01\x09127.0.0.2" % (len(TARGET), TARGET.encode())
    STATUS_OK = b"\x88"

    def __init__(self, server: tuple[str, int], clients: int, tls: ssl.SSLContext) -> None:
        super().__init__(server, clients)
        self.tls = tls
        self.tls.set_alpn_protocols(["h2"])
        # By default, asyncio allocates 256 KiB for each connection and for each read.
        asyncio.sslproto.SSLProtocol.max_size = 8192
        self.handshakes = asyncio.Semaphore(50)

    async def read_response(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while True:
            head = await reader.readexactly(9)
            kind, flags, payload = head[3], head[4], await reader.readexactly(int.from_bytes(head[:3]))
            if kind == self.SETTINGS and not flags & self.ACK:
                writer.write(http2_frame(self.SETTINGS, self.ACK, 0))
            elif kind == self.HEADERS and not payload.startswith(self.STATUS_OK):
                raise RuntimeError(f"unexpected response: {payload!r}")
            elif kind == self.DATA and flags & self.END_STREAM:
                return

    async def poll(self, number: int) -> None:
        async with self.handshakes:
            address = address_of(number)
            reader, writer = await asyncio.open_connection(*self.server, local_addr=address, ssl=self.tls)
        self.connections += 1
        try:
            window = http2_frame(self.WINDOW_UPDATE, 0, 0, (1 << 30).to_bytes(4))
            writer.write(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + http2_frame(self.SETTINGS, 0, 0) + window)
            for stream in itertools.count(1, 2):
                await asyncio.sleep((INTERVAL_S * number / self.clients - time.monotonic()) % INTERVAL_S)
                writer.write(http2_frame(self.HEADERS, self.END_STREAM | self.END_HEADERS, stream, self.REQUEST))
                await self.read_response(reader, writer)
                self.responses += 1
        finally:
            writer.transport.abort()


def nowplaying(options: Namespace) -> None:
    with temporary(Cluster, 1) as cluster, Audio(cluster) as audio:
        context = enable_https(cluster)
        cluster.options[1] |= {"statsd": "off", "max-clients": 10_000}
        cluster.form_without_tls()
        password = cluster.create_mount(MOUNT, "--title", "Harbour Radio")
        audio.connect_sources({MOUNT: 1}, {MOUNT: password}, 128, write_interval_s=0.5)
        for number in range(SONGS):
            play_song(cluster, password, number)
        size = (cluster.folder / "body").write_bytes(cluster.request(TARGET)[2])
        pids = {"autoradio": cluster.processes[1].pid, "nginx": start_nginx(cluster, 16_384, NGINX_SERVER)}
        plain = {"autoradio": (cluster.address(), 80), "nginx": (cluster.address(), NGINX_PORT)}
        secure = {"autoradio": (cluster.address(), 443), "nginx": (cluster.address(), NGINX_TLS_PORT)}
        crowds = [("autoradio", Crowd(plain["autoradio"], 0))]
        crowds += [(name, kind(plain[name], options.clients)) for kind in (Crowd, ReconnectingCrowd) for name in pids]
        crowds += [(name, Http2Crowd(secure[name], options.clients, context)) for name in pids]
        print(f"GET {TARGET} every {INTERVAL_S} s: {size} bytes")
        header("server", "clients", "requests/s", "connections/s", "% of a core")
        rates = []
        for name, crowd in crowds:
            rate, opened, percent = asyncio.run(crowd.measure(pids[name], options.seconds))
            clients = f"{crowd.clients} {crowd.kind}" if crowd.clients else "none"
            row(name, clients, round(rate), round(opened), f"{percent:.1f}")
            rates.append(rate)
    print()
    goal(options, rates[1] > 0.95 * options.clients / INTERVAL_S, "the node keeps up with the keep-alive clients")
