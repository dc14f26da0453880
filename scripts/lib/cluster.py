"""Starts clusters for the Python tests and benchmarks, on scripts/testbed or on loopback. Nodes are numbered from 1.

The programs come from AUTORADIO_BIN_DIR. AUTORADIO_TESTBED_LOGS names a folder that receives all logs.
"""

import contextlib
import ctypes
import json
import os
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from email.message import Message
from pathlib import Path
from typing import Any, TypeVar

TESTBED = Path(__file__).resolve().parents[1] / "testbed"
TESTBED_ID = os.environ.get("AUTORADIO_TESTBED_ID", "bench")
# The testbed's host for encoders and players.
CLIENT = 100
TIMEOUT_S = 60
CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))

T = TypeVar("T")


class CommandFailed(Exception):
    pass


def program(name: str) -> str:
    return str(Path(os.environ["AUTORADIO_BIN_DIR"], name))


def namespace(host: int) -> str:
    return f"autoradio-{TESTBED_ID}-{'client' if host == CLIENT else host}"


def run(*command: object, stdin: str = "", timeout_s: float = 5 * TIMEOUT_S) -> str:
    words = [str(word) for word in command]
    result = subprocess.run(words, input=stdin, capture_output=True, text=True, timeout=timeout_s)
    if result.returncode != 0:
        raise CommandFailed(f"{shlex.join(words)} exited with {result.returncode}: {result.stderr}")
    return result.stdout


def testbed(*arguments: object) -> None:
    run("env", f"AUTORADIO_TESTBED_ID={TESTBED_ID}", TESTBED, *arguments)


def wait_until(what: str, condition: Callable[[], T], timeout_s: float = TIMEOUT_S, interval_s: float = 0.1) -> T:
    """Returns the first true result of `condition`. A connection error or a failed command counts as false."""
    deadline, failure = time.monotonic() + timeout_s, None
    while time.monotonic() < deadline:
        try:
            if result := condition():
                return result
        except (OSError, CommandFailed) as error:
            failure = error
        time.sleep(interval_s)
    raise AssertionError(f"timed out after {timeout_s} s while waiting until {what} (last error: {failure})")


def seconds_until(condition: Callable[[], object], timeout_s: float, interval_s: float = 0.05) -> float | None:
    """None on timeout."""
    start = time.monotonic()
    with contextlib.suppress(AssertionError):
        wait_until("", condition, timeout_s, interval_s)
        return time.monotonic() - start
    return None


def enter_network(descriptor: int) -> None:
    if LIBC.setns(descriptor, CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "cannot enter a network namespace")


class Cluster:
    """Nodes on loopback, which need a private network namespace. Node N listens on 127.0.0.(N+1)."""

    def __init__(self, size: int, folder: Path, port: int = 80) -> None:
        self.hosts = list(range(1, size + 1))
        self.folder, self.port = folder, port
        # The newest server process of each host.
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self.spawned: list[subprocess.Popen[bytes]] = []
        # Each node's options, without their dashes. They override the defaults in `start`.
        self.options = {host: self.network_options(host) for host in self.hosts}

    def address(self, node: int = 1) -> str:
        return f"127.0.0.{node + 1}"

    def network_options(self, node: int) -> dict[str, object]:
        clients = dict.fromkeys(["listen-client-urls", "advertise-client-urls"], f"http://{self.address(node)}:2379")
        return {"http-listen": f"{self.address(node)}:{self.port}", **clients}

    def on_host(self, host: int) -> list[str]:
        """The words that make a command run on the host."""
        return []

    def network_of(self, host: int) -> contextlib.AbstractContextManager[None]:
        """The sockets that this thread creates meanwhile belong to the host."""
        return contextlib.nullcontext()

    def url(self, node: int = 1) -> str:
        return f"http://{self.address(node)}" + ("" if self.port == 80 else f":{self.port}")

    def log(self, name: str) -> Path:
        return self.folder / f"{name}.log"

    def log_tails(self) -> str:
        logs = sorted(self.folder.glob("*.log"))[:10]
        return "\n".join(f"--- {log.name}\n{log.read_text(errors='replace')[-3000:]}" for log in logs)

    def spawn(
        self, name: str, *command: object, host: int = 1, stdin: int = subprocess.DEVNULL
    ) -> subprocess.Popen[bytes]:
        """Starts a program in the cluster's folder. It is killed when the calling thread ends."""
        words = ["setpriv", "--pdeathsig", "KILL", *self.on_host(host), *map(str, command)]
        environment = {key: value for key, value in os.environ.items() if not key.startswith("AUTORADIO_")}
        environment["AUTORADIO_ENVIRONMENT_FILES"] = "none"
        with self.log(name).open("a") as log:
            process = subprocess.Popen(
                words, stdin=stdin, stdout=log, stderr=log, env=environment, cwd=self.folder, start_new_session=True
            )
        self.spawned.append(process)
        return process

    def stop(self, process: subprocess.Popen[bytes], how: signal.Signals = signal.SIGKILL) -> None:
        """Ends a spawned program and its children."""
        if process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, how)
            process.wait(TIMEOUT_S)

    def start(self, node: int, verb: str = "run", *arguments: object) -> None:
        options: dict[str, object] = {"name": f"host{node}", "icecast": "off", "liquidsoap": "off"}
        options |= {"peer-ip": self.address(node), "public-ip": self.address(node)}
        options |= {"data-dir": self.folder / f"data{node}", "admin-socket": self.folder / f"admin{node}"}
        words = [f"--{name}={value}" for name, value in (options | self.options[node]).items()]
        command = [program("autoradio-node"), verb, *arguments, *words]
        self.processes[node] = self.spawn(f"host{node}", *command, host=node)

    def kill(self, node: int) -> None:
        """The node's connections are reset."""
        self.stop(self.processes[node])

    def form(self, domain: str = "radio.test") -> None:
        """`init` on host 1 and `join` on the others, so the nodes use TLS as they do in production."""

        def wait_for_log(host: int, text: str) -> None:
            wait_until(f"host{host} logs '{text}'", lambda: text in self.log(f"host{host}").read_text())

        self.start(1, "init", "--domain", domain)
        wait_for_log(1, "created")
        for host in self.hosts[1:]:
            token = self.folder / f"token{host}"
            token.write_text(self.radioctl("token", "create"))
            self.start(host, "join", self.address(1), "--token-file", token)
            wait_for_log(host, "joined in")
        wait_until("all nodes are ready", self.is_whole)

    def form_without_tls(self) -> None:
        """Starts all nodes with a fixed list of http:// URLs. They turn on TLS by themselves, and have no domain."""
        peers = {host: f"http://{self.address(host)}:2380" for host in self.hosts}
        for host, url in peers.items():
            self.options[host] |= {"listen-peer-urls": url, "initial-advertise-peer-urls": url}
            self.options[host]["initial-cluster"] = ",".join(f"host{n}={peer}" for n, peer in peers.items())
            self.start(host)
        wait_until("the cluster accepts changes", lambda: self.radioctl("cluster", "set", "public-metrics", "true"))
        self.wait_until_healthy()

    def wait_until_healthy(self) -> None:
        wait_until("all nodes are healthy", lambda: all(self.get(host, "/healthz") for host in self.hosts))

    def is_whole(self) -> bool:
        status = self.status(1)
        ready = sum(node["state"] == "ok" for node in status["nodes"])
        return ready == len(self.hosts) and status["cluster"]["voters"] >= (3 if ready >= 3 else 1)

    def radioctl_command(self, *arguments: object, node: int = 1) -> list[str]:
        return [program("radioctl"), "--socket", str(self.folder / f"admin{node}"), *map(str, arguments)]

    def radioctl(self, *arguments: object, node: int = 1, stdin: str = "") -> str:
        return run(*self.radioctl_command(*arguments, node=node), stdin=stdin)

    def radioctl_json(self, *arguments: object, node: int = 1, stdin: str = "") -> Any:
        return json.loads(self.radioctl("-o", "json", *arguments, node=node, stdin=stdin))

    def create_mount(self, mount: str, *options: str) -> str:
        """Returns the mount's password."""
        return str(self.radioctl_json("create-mount", mount, *options)["password"])

    def create_mounts(self, mounts: Sequence[str]) -> dict[str, str]:
        """Returns the password of each mount."""
        applied = self.radioctl_json("apply", "--file", "-", stdin="".join(f'["{mount}"]\n' for mount in mounts))
        return {change["mount"]: change["password"] for change in applied["changes"]}

    def send_tone(self, mount: str, password: str, user: str = "source", kbit: int = 64) -> subprocess.Popen[bytes]:
        """Sends a tone as MP3 to node 1, until the returned process is stopped."""
        encoder = f"ffmpeg -nostdin -v warning -re -f lavfi -i sine=440 -ac 2 -b:a {kbit}k -content_type audio/mpeg"
        url = f"icecast://{user}:{password}@{self.address()}:{self.port}{mount}"
        return self.spawn("ffmpeg", *encoder.split(), "-f", "mp3", url, host=CLIENT)

    def open_stream(self, origin: int, node: int, head: str) -> tuple[socket.socket, int, str]:
        """Sends a request from the host `origin`. Returns the connection, the status and the headers."""
        with self.network_of(origin):
            connection = socket.create_connection((self.address(node), self.port), TIMEOUT_S / 3)
        try:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            connection.sendall(f"{head}\r\n\r\n".encode())
            response = b""
            while not response.endswith(b"\r\n\r\n"):
                # Reads no further than the headers, so that the caller gets the whole body.
                waiting = connection.recv(4096, socket.MSG_PEEK)
                if not waiting:
                    raise ConnectionError(f"host{node} closed the connection without a response")
                end = (response + waiting).find(b"\r\n\r\n")
                response += connection.recv(len(waiting) if end < 0 else end + 4 - len(response))
        except OSError:
            connection.close()
            raise
        return connection, int(response.split()[1]), response.decode(errors="replace")

    def request(
        self,
        path: str,
        node: int = 1,
        method: str = "GET",
        headers: dict[str, str] | None = None,
        body: bytes | None = None,
    ) -> tuple[int, Message, bytes]:
        """Returns the status, headers and body. The request starts on the node's host, so no fault affects it."""
        request = urllib.request.Request(self.url(node) + path, body, headers or {}, method=method)
        try:
            with self.network_of(node):
                response = HTTP.open(request, timeout=TIMEOUT_S)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            return response.status, response.headers, response.read()

    def get(self, node: int, path: str, headers: dict[str, str] | None = None) -> str:
        status, _, body = self.request(path, node, headers=headers)
        if status != 200:
            raise ConnectionError(f"host{node} responded to {path} with {status}")
        return body.decode()

    def status(self, node: int) -> Any:
        return json.loads(self.get(node, "/status.json"))

    def metric(self, node: int, name: str) -> float:
        lines = self.get(node, "/metrics").splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith((f"{name} ", f"{name}{{")))

    def leader_among(self, hosts: Sequence[int]) -> int | None:
        leaders = [host for host in hosts if self.metric(host, "autoradio_raft_leader")]
        return leaders[0] if len(leaders) == 1 else None


class TestbedCluster(Cluster):
    """Each node has a host of scripts/testbed, which must be up."""

    def address(self, node: int = 1) -> str:
        return f"10.77.0.{node}"

    def network_options(self, node: int) -> dict[str, object]:
        return {"max-clients": 10_000}

    def on_host(self, host: int) -> list[str]:
        return ["ip", "netns", "exec", namespace(host)]

    @contextlib.contextmanager
    def network_of(self, host: int) -> Iterator[None]:
        with open("/proc/thread-self/ns/net") as outside, open(f"/run/netns/{namespace(host)}") as inside:
            enter_network(inside.fileno())
            try:
                yield
            finally:
                enter_network(outside.fileno())

    def cut_power(self, host: int) -> None:
        testbed("unplug", host)
        self.kill(host)

    def restore_power(self, host: int) -> None:
        testbed("heal", host)
        self.start(host)


C = TypeVar("C", bound=Cluster)


@contextlib.contextmanager
def temporary(kind: type[C], size: int) -> Iterator[C]:
    """A cluster on which nothing runs yet. At the end, its processes are stopped and its folder is deleted."""
    with tempfile.TemporaryDirectory(prefix="autoradio-") as folder:
        # Icecast runs as another user.
        os.chmod(folder, 0o755)
        cluster = kind(size, Path(folder))
        try:
            yield cluster
        except Exception:
            print(cluster.log_tails(), file=sys.stderr)
            raise
        finally:
            for process in cluster.spawned:
                cluster.stop(process)
            if kept := os.environ.get("AUTORADIO_TESTBED_LOGS"):
                Path(kept).mkdir(parents=True, exist_ok=True)
                for log in cluster.folder.glob("*.log"):
                    shutil.copy(log, kept)


@contextlib.contextmanager
def hosts(size: int) -> Iterator[TestbedCluster]:
    """A temporary cluster on a new testbed. The hosts use CUBIC, whatever this machine's default is."""
    with temporary(TestbedCluster, size) as cluster:
        testbed("up", size)
        try:
            testbed("cubic")
            yield cluster
        finally:
            testbed("down")
