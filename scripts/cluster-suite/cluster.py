"""A cluster on scripts/testbed. Hosts are numbered from 1."""

import contextlib
import ctypes
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

TESTBED = Path(__file__).resolve().parents[1] / "testbed"
TESTBED_ID = "bench"
CLIENT = 100
TIMEOUT_S = 60
CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)


def program(name: str) -> str:
    return str(Path(os.environ["AUTORADIO_BIN_DIR"]) / name)


def address(host: int) -> str:
    return f"10.77.0.{host}"


def namespace(host: int) -> str:
    return f"autoradio-{TESTBED_ID}-{'client' if host == CLIENT else host}"


def run(*command: object) -> str:
    words = [str(word) for word in command]
    result = subprocess.run(words, capture_output=True, text=True, timeout=5 * TIMEOUT_S)
    if result.returncode != 0:
        raise RuntimeError(f"{' '.join(words)} exited with {result.returncode}: {result.stderr}")
    return result.stdout


def testbed(*arguments: object) -> None:
    run("env", f"AUTORADIO_TESTBED_ID={TESTBED_ID}", TESTBED, *arguments)


def seconds_until(condition: Callable[[], object], timeout_s: float, interval_s: float = 0.05) -> float | None:
    """None on timeout. A connection error counts as a condition that is not yet true."""
    start = time.monotonic()
    while time.monotonic() - start < timeout_s:
        with contextlib.suppress(OSError):
            if condition():
                return time.monotonic() - start
        time.sleep(interval_s)
    return None


def wait_until(what: str, condition: Callable[[], object]) -> None:
    if seconds_until(condition, TIMEOUT_S) is None:
        raise RuntimeError(f"timed out after {TIMEOUT_S} s while waiting until {what}")


def enter_network(descriptor: int) -> None:
    if LIBC.setns(descriptor, CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "cannot enter a network namespace")


def request(origin: int, target: int, head: str) -> tuple[socket.socket, int, str]:
    """Sends a request from one host to port 80 of another. Returns the connection, the status and the headers."""
    with open("/proc/thread-self/ns/net") as outside, open(f"/run/netns/{namespace(origin)}") as inside:
        enter_network(inside.fileno())
        connection = socket.socket()
        enter_network(outside.fileno())
    try:
        connection.settimeout(TIMEOUT_S / 3)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.connect((address(target), 80))
        connection.sendall(f"{head}\r\n\r\n".encode())
        response = b""
        while not response.endswith(b"\r\n\r\n"):
            # Reads no further than the headers, so that the caller gets the whole body.
            waiting = connection.recv(4096, socket.MSG_PEEK)
            if not waiting:
                raise ConnectionError(f"host{target} closed the connection without a response")
            end = (response + waiting).find(b"\r\n\r\n")
            response += connection.recv(len(waiting) if end < 0 else end + 4 - len(response))
    except OSError:
        connection.close()
        raise
    return connection, int(response.split()[1]), response.decode(errors="replace")


class Cluster:
    def __init__(self, size: int, folder: Path) -> None:
        self.hosts = list(range(1, size + 1))
        self.folder = folder
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        # Further command-line options of each node.
        self.options: dict[int, list[str]] = {host: [] for host in self.hosts}
        self.icecast = "off"

    def log(self, name: str) -> Path:
        return self.folder / f"{name}.log"

    def spawn(self, host: int, name: str, *command: object, stdin: int = subprocess.DEVNULL) -> subprocess.Popen[bytes]:
        words = ["ip", "netns", "exec", namespace(host), *map(str, command)]
        environment = os.environ | {"AUTORADIO_ENVIRONMENT_FILES": "none"}
        with self.log(name).open("a") as log:
            return subprocess.Popen(words, stdin=stdin, stdout=log, stderr=log, env=environment)

    def start(self, host: int, *verb: object) -> None:
        options = (
            f"--name host{host} --peer-ip {address(host)} --public-ip {address(host)} --max-clients 10000"
            f" --icecast {self.icecast} --liquidsoap off"
        ).split()
        files = ["--data-dir", self.folder / f"data{host}", "--admin-socket", self.folder / f"admin{host}"]
        command = [program("autoradio-node"), *verb, *options, *files, *self.options[host]]
        self.processes[host] = self.spawn(host, f"host{host}", *command)

    def form(self) -> None:
        """`init` on host 1 and `join` on the others, so the nodes use TLS as they do in production."""

        def wait_for_log(host: int, text: str) -> None:
            wait_until(f"host{host} logs '{text}'", lambda: text in self.log(f"host{host}").read_text())

        self.start(1, "init", "--domain", "radio.test")
        wait_for_log(1, "created")
        for host in self.hosts[1:]:
            token = self.folder / f"token{host}"
            token.write_text(run(*self.radioctl("token", "create")))
            self.start(host, "join", "host1", "--token-file", token)
            wait_for_log(host, "joined in")
        wait_until("all nodes are ready", self.is_whole)

    def is_whole(self) -> bool:
        status = self.status(1)
        ready = sum(node["state"] == "ok" for node in status["nodes"])
        return ready == len(self.hosts) and status["cluster"]["voters"] >= (3 if ready >= 3 else 1)

    def radioctl(self, *arguments: object) -> list[str]:
        """The command line of radioctl at host 1."""
        socket_path = self.folder / "admin1"
        return [program("radioctl"), "--socket", str(socket_path), *map(str, arguments)]

    def create_mounts(self, mounts: Sequence[str]) -> dict[str, str]:
        """Returns the password of each mount."""
        file = self.folder / "mounts.toml"
        file.write_text("".join(f'["{mount}"]\n' for mount in mounts))
        changes = json.loads(run(*self.radioctl("-o", "json", "apply", "--file", file)))["changes"]
        return {change["mount"]: change["password"] for change in changes}

    def get(self, host: int, path: str) -> str:
        """Requests a page over the host's loopback, which no delay or fault affects."""
        connection, status, _ = request(host, host, f"GET {path} HTTP/1.0")
        with connection, connection.makefile() as body:
            if status != 200:
                raise ConnectionError(f"host{host} responded to {path} with {status}")
            return body.read()

    def status(self, host: int) -> Any:
        return json.loads(self.get(host, "/status.json"))

    def metric(self, host: int, name: str) -> float:
        lines = self.get(host, "/metrics").splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith((f"{name} ", f"{name}{{")))

    def leader_among(self, hosts: Sequence[int]) -> int | None:
        leaders = [host for host in hosts if self.metric(host, "autoradio_raft_leader")]
        return leaders[0] if len(leaders) == 1 else None

    def cut_power(self, host: int) -> None:
        testbed("unplug", host)
        self.processes[host].kill()
        self.processes[host].wait(TIMEOUT_S)

    def restore_power(self, host: int) -> None:
        testbed("heal", host)
        self.start(host, "run")


@contextlib.contextmanager
def hosts(size: int) -> Iterator[Cluster]:
    """Hosts on which nothing runs yet. They use CUBIC, whatever this machine's default is."""
    with tempfile.TemporaryDirectory() as folder:
        # Icecast runs as another user.
        os.chmod(folder, 0o755)
        cluster = Cluster(size, Path(folder))
        testbed("up", size)
        try:
            testbed("cubic")
            yield cluster
        except Exception:
            for log in sorted(cluster.folder.glob("*.log"))[:5]:
                print(f"--- {log.name}", *log.read_text().splitlines()[-10:], sep="\n", file=sys.stderr)
            raise
        finally:
            testbed("down")
            if kept := os.environ.get("AUTORADIO_TESTBED_LOGS"):
                Path(kept).mkdir(parents=True, exist_ok=True)
                for log in cluster.folder.glob("*.log"):
                    shutil.copy(log, kept)
