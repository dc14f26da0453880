"""Makes the calls of calls.txt at a station, and checks their status."""

import hashlib
import http.client
import json
import os
import re
import shlex
import socket
import subprocess
import time
from base64 import b64encode
from string import Template

from calls import Call
from cluster import program
from station import Station

CALL_TIMEOUT_S = 180
# How long a command that never ends may run.
HOLD_S = 0.3
POLL_INTERVAL_S = 0.2
UNTIL_TIMEOUT_S = 60
WEBSOCKET = {
    "Connection": "Upgrade",
    "Upgrade": "websocket",
    "Sec-WebSocket-Version": "13",
    "Sec-WebSocket-Key": b64encode(bytes(16)).decode(),
}


class CallFailed(Exception):
    pass


def extract(output: bytes, path: str) -> str:
    """`path` is a regular expression between slashes, or keys and indexes of JSON with dots between them."""
    try:
        if path.startswith("/"):
            return str(re.findall(path[1:-1], output.decode(errors="replace"))[-1])
        value = json.loads(output)
        for key in path.split("."):
            value = value[int(key) if isinstance(value, list) else key]
        return str(value)
    except (LookupError, TypeError, ValueError):
        raise CallFailed(f"the response lacks {path}: {output[:500]!r}") from None


class Caller:
    def __init__(self, station: Station) -> None:
        self.cluster = station.cluster
        self.values = dict(station.values)
        self.held: list[socket.socket] = []

    def release(self) -> None:
        """Closes the connections that the option `hold` has kept open."""
        while self.held:
            self.held.pop().close()

    def fill(self, text: str) -> str:
        try:
            return Template(text).substitute(self.values, now_ms=int(1000 * time.time()))
        except KeyError as name:
            raise CallFailed(f"no earlier call has saved {name}") from None

    def make(self, call: Call) -> int:
        """Returns the size of the response's body, or of the command's output."""
        request = self.fill(call.request)
        options = {name: self.fill(value) for name, value in call.options.items()}
        send = self.run_command if request.startswith("radioctl ") else self.send_request
        deadline = time.monotonic() + UNTIL_TIMEOUT_S
        while not re.search(options.get("until", "").encode(), output := send(request, options)):
            if time.monotonic() > deadline:
                raise CallFailed(f"the response still lacks {options['until']}: {output[:500]!r}")
            time.sleep(POLL_INTERVAL_S)
        for name, _, path in (it.partition("=") for it in options.get("save", "").split()):
            self.values[name] = extract(output, path)
        return len(output)

    def run_command(self, request: str, options: dict[str, str]) -> bytes:
        words = shlex.split(request)[1:]
        if words[0] == "send":
            # It connects as an encoder does, and rejects the options of the admin socket.
            command = [program("radioctl"), *words]
        else:
            command = self.cluster.radioctl_command("--timeout", f"{CALL_TIMEOUT_S}s", *words)
        folder, is_held = self.cluster.folder, "hold" in options
        environment = {key: value for key, value in os.environ.items() if not key.startswith("AUTORADIO_")}
        try:
            result = subprocess.run(
                command,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                cwd=folder,
                env=environment | {"XDG_CACHE_HOME": str(folder / "cache")},
                timeout=HOLD_S if is_held else 2 * CALL_TIMEOUT_S,
            )
        except subprocess.TimeoutExpired as expired:
            if is_held:
                return expired.stdout or b""
            raise CallFailed(str(expired)) from None
        if str(result.returncode) not in options.get("expect", "0").split():
            raise CallFailed(f"exit code {result.returncode}: {(result.stderr or result.stdout)[-500:]!r}")
        return result.stdout

    def send_request(self, request: str, options: dict[str, str]) -> bytes:
        method, target, text = (*request.split(maxsplit=2), "")[:3]
        headers, body = {"User-Agent": "Mozilla/5.0", "Accept": "text/html, */*"}, text.encode()
        login = options.get("as", "")
        if not target.startswith(("/", "*")):
            target, login = f"/api/v1/{target}", login or self.values["token"]
            headers["Autoradio-Confirm"] = "yes"
        if ":" in login:
            headers["Authorization"] = f"Basic {b64encode(login.encode()).decode()}"
        elif login and login != "nobody":
            headers["Authorization"] = f"Bearer {login}"
        if text.startswith("<"):
            body = (self.cluster.folder / text[1:]).read_bytes()
        elif text:
            headers["Content-Type"] = "application/json"
        if header := options.get("header"):
            headers |= WEBSOCKET if header == "websocket" else dict([header.split(": ")])

        if "hold" in options:
            status, output = self.open_stream(method, target, headers, body)
        elif "upload" in options:
            status, output = self.upload(target, headers, body)
        else:
            status, output = self.exchange(method, target, headers, body)
        if not (str(status) in options["expect"].split() if "expect" in options else 200 <= status < 300):
            raise CallFailed(f"status {status}: {output[:500]!r}")
        return output

    def exchange(self, method: str, target: str, headers: dict[str, str], body: bytes) -> tuple[int, bytes]:
        connection = http.client.HTTPConnection(self.cluster.address(), self.cluster.port, CALL_TIMEOUT_S)
        try:
            connection.request(method, target, body or None, headers)
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    def upload(self, target: str, headers: dict[str, str], body: bytes) -> tuple[int, bytes]:
        """Sends a file of one chunk, and waits until the node has measured it."""
        target += f"&bytes={len(body)}&key={hashlib.sha256(body).hexdigest()}"
        status, output = self.exchange("POST", f"{target}&offset=0", headers, body)
        while status < 300 and json.loads(output)["state"] == "measuring":
            status, output = self.exchange("POST", target, headers, b"")
        return status, output

    def open_stream(self, method: str, target: str, headers: dict[str, str], body: bytes) -> tuple[int, bytes]:
        """A source sends its body after the response's head. Any other client reads the first data."""
        lines = [f"{method} {target} HTTP/1.1", f"Host: {self.cluster.address()}"]
        lines += (f"{name}: {value}" for name, value in headers.items())
        connection, status, _ = self.cluster.open_stream(1, 1, "\r\n".join(lines))
        self.held.append(connection)
        if status == 101 or (status == 200 and body):
            connection.sendall(body)
            return status, b""
        return status, connection.recv(1 << 16)
