"""Stand-ins for the world around a station: a DNS provider, a certificate authority and a receiver of alerts.

They listen on loopback in the private network namespace of `support`.
"""

import contextlib
import ctypes
import json
import socket
import socketserver
import ssl
import struct
import threading
import urllib.request
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any, TypeVar

from cluster import LIBC, Cluster, run, wait_until

ADDRESS = "127.0.0.1"
CLONE_NEWNS = 0x20000
TYPES = {"A": 1, "NS": 2}
AUTHORITATIVE_RESPONSE, RECURSION_DESIRED, RECURSION_AVAILABLE, NO_SUCH_NAME = 0x8400, 0x100, 0x80, 3

Record = tuple[str, str, str]
S = TypeVar("S", bound=socketserver.BaseServer)


@contextlib.contextmanager
def serving(server: S) -> Iterator[S]:
    with server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


@contextlib.contextmanager
def own_resolver(folder: Path) -> Iterator[None]:
    """Makes the programs that this thread starts use `DnsProvider`. The mount is in a new, private namespace."""
    if LIBC.unshare(CLONE_NEWNS) != 0:
        raise OSError(ctypes.get_errno(), "cannot create a mount namespace; run the tests as root")
    (folder / "resolv.conf").write_text(f"nameserver {ADDRESS}\n")
    run("mount", "--make-rprivate", "/")
    run("mount", "--bind", folder / "resolv.conf", "/etc/resolv.conf")
    try:
        yield
    finally:
        run("umount", "/etc/resolv.conf")


def encode_name(name: str) -> bytes:
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"


def encode_record(record: Record) -> bytes:
    name, kind, value = record
    data = socket.inet_aton(value) if kind == "A" else encode_name(value)
    return encode_name(name) + struct.pack("!HHIH", TYPES[kind], 1, 0, len(data)) + data


class DnsQuery(socketserver.BaseRequestHandler):
    server: "DnsProvider"

    def handle(self) -> None:
        query, connection = self.request
        with contextlib.suppress(TimeoutError, ConnectionRefusedError):
            connection.sendto(self.server.respond(query), self.client_address)


class DnsProvider(socketserver.ThreadingUDPServer):
    """The name server of the zone `test`, and a resolver that follows its delegations."""

    def __init__(self) -> None:
        super().__init__((ADDRESS, 53), DnsQuery)
        self.records: list[Record] = [("test", "NS", "ns.test"), ("ns.test", "A", ADDRESS)]

    def respond(self, query: bytes) -> bytes:
        labels, end = [], 12
        while length := query[end]:
            labels.append(query[end + 1 : end + 1 + length].decode().lower())
            end += length + 1
        name, flags, kind = ".".join(labels), int.from_bytes(query[2:4]), int.from_bytes(query[end + 1 : end + 3])
        servers = [it for it in self.records if it[1] == "NS" and it[0] != "test" and f".{name}".endswith(f".{it[0]}")]
        glue = [it for it in self.records if it[1] == "A" and any(it[0] == server[2] for server in servers)]
        if glue and flags & RECURSION_DESIRED:
            with socket.socket(type=socket.SOCK_DGRAM) as upstream:
                upstream.settimeout(2)
                upstream.sendto(query, (glue[0][2], 53))
                response = upstream.recv(4096)
            return response[:3] + bytes([response[3] | RECURSION_AVAILABLE]) + response[4:]
        named = [it for it in self.records if it[0] == name]
        answers = [] if servers else [it for it in named if TYPES[it[1]] == kind]
        flags = AUTHORITATIVE_RESPONSE | RECURSION_AVAILABLE | (0 if named or servers else NO_SUCH_NAME)
        head = query[:2] + struct.pack("!5H", flags, 1, len(answers), len(servers), len(glue))
        return head + query[12 : end + 5] + b"".join(map(encode_record, answers + servers + glue))


class Delivery(BaseHTTPRequestHandler):
    server: "Inbox"

    def do_POST(self) -> None:
        self.server.messages.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_response(204)
        self.end_headers()

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
        """Requests are not logged."""


class Inbox(HTTPServer):
    """Collects the JSON that is posted to `url`."""

    def __init__(self) -> None:
        super().__init__((ADDRESS, 0), Delivery)
        self.messages: list[Any] = []
        self.url = f"http://{ADDRESS}:{self.server_port}/alerts"


class Pebble:
    """Let's Encrypt's test CA. Nodes must trust `certificate` to reach `directory`."""

    directory = f"https://{ADDRESS}:14000/dir"

    def __init__(self, cluster: Cluster) -> None:
        self.certificate, key, config = (cluster.folder / f"pebble.{end}" for end in ("pem", "key", "json"))
        request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble"
        extensions = ["-addext", f"subjectAltName=IP:{ADDRESS}", "-addext", "basicConstraints=critical,CA:FALSE"]
        run("openssl", *request.split(), *extensions, "-keyout", key, "-out", self.certificate)
        settings = {"listenAddress": f"{ADDRESS}:14000", "managementListenAddress": f"{ADDRESS}:15000"}
        settings |= {"certificate": str(self.certificate), "privateKey": str(key)}
        config.write_text(json.dumps({"pebble": settings}))
        environment = ["PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0"]
        cluster.spawn("pebble", "env", *environment, "pebble", "-config", config, "-dnsserver", f"{ADDRESS}:53")
        # The root of the certificates that it issues.
        self.root = wait_until("pebble responds", self.read_root)

    def read_root(self) -> str:
        https = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.certificate))
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), https)
        with opener.open(f"https://{ADDRESS}:15000/roots/0", timeout=10) as response:
            return str(response.read().decode())
