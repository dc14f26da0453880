"""Clusters and a browser for the tests of the console, the public page and the HTTP API (scripts/test-console).

Importing this module moves the process into a network namespace of its own, which has no route to the outside.
Node N listens on 127.0.0.(N+1), so each node is a separate site for the browser.
"""

import contextlib
import ctypes
import json
import mimetypes
import os
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
import urllib.error
import urllib.request
from pathlib import Path

from playwright.sync_api import expect, sync_playwright

TIMEOUT_S = 40
# An address of this namespace that is not loopback. Node 1 also serves HTTP there.
REMOTE_ADDRESS = "192.0.2.1"
DESKTOP = {"width": 1280, "height": 800}
PHONE = {"width": 390, "height": 844}
# Text that runs a script, or adds an element, if a page treats it as HTML.
MARKUP = '<img src=x onerror="window.injected=1"><b>&amp;'
WEB_FOLDERS = {"console": Path(__file__).resolve().parents[1] / "web"}
WEB_FOLDERS["public"] = Path(__file__).resolve().parents[2] / "public" / "web"
CLONE_NEWNET = 0x40000000
PR_SET_PDEATHSIG = 1
LIBC = ctypes.CDLL(None, use_errno=True)


def enter_private_network():
    if LIBC.unshare(CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "cannot create a network namespace; run the tests as root")
    # Without an interface other than loopback, Chromium reports that it is offline.
    commands = ["link set lo up", "link add near type veth peer far", f"address add {REMOTE_ADDRESS}/24 dev near"]
    # A new IPv6 address would make Chromium abort its requests with ERR_NETWORK_CHANGED.
    commands += [f"link set {name} {state}" for state in ("addrgenmode none", "up") for name in ("near", "far")]
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


def eventually(what, condition, timeout_s=TIMEOUT_S):
    """Returns the first true result of `condition`. A connection error or a failed command counts as false."""
    deadline, failure = time.monotonic() + timeout_s, None
    while time.monotonic() < deadline:
        try:
            if result := condition():
                return result
        except (OSError, CommandFailed) as error:
            failure = error
        time.sleep(0.1)
    raise AssertionError(f"timed out after {timeout_s} s while waiting until {what} (last error: {failure})")


class CommandFailed(Exception):
    pass


class Cluster:
    """Nodes are numbered from 1. `close` stops every process that `spawn` started."""

    def __init__(self, size):
        self.size = size
        self.folder = Path(tempfile.mkdtemp(prefix="autoradio-console-"))
        self.programs = Path(os.environ["AUTORADIO_BIN_DIR"])
        self.nodes = {}
        self.processes = []

    def address(self, node=1):
        return f"127.0.0.{node + 1}"

    def url(self, node=1):
        return f"http://{self.address(node)}"

    def spawn(self, name, *command):
        environment = {name: value for name, value in os.environ.items() if not name.startswith("AUTORADIO_")}
        environment["AUTORADIO_ENVIRONMENT_FILES"] = "none"
        with (self.folder / f"{name}.log").open("a") as log:
            process = subprocess.Popen(
                [str(word) for word in command],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=environment,
                cwd=self.folder,
                start_new_session=True,
                preexec_fn=lambda: LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL),
            )
        self.processes.append(process)
        return process

    def start_node(self, node):
        address = self.address(node)
        members = ",".join(f"node{n}=http://{self.address(n)}:2380" for n in range(1, self.size + 1))
        http = f"{address}:80,{REMOTE_ADDRESS}:80" if node == 1 else f"{address}:80"
        options = f"""--name node{node} --data-dir data{node} --admin-socket {self.folder}/admin{node}
            --public-ip {address} --http-listen {http} --https-listen {address}:443 --dns-listen {address}:53
            --listen-peer-urls http://{address}:2380 --initial-advertise-peer-urls http://{address}:2380
            --listen-client-urls http://{address}:2379 --advertise-client-urls http://{address}:2379
            --rtmp-listen {address}:1935
            --initial-cluster {members} --icecast off --liquidsoap off --max-clients 1000"""
        self.nodes[node] = self.spawn(f"node{node}", self.programs / "autoradio-node", "run", *shlex.split(options))

    def start(self):
        for node in range(1, self.size + 1):
            self.start_node(node)
        # A new cluster needs a moment to reach the feature level of this setting.
        eventually("the cluster accepts changes", lambda: self.radioctl("cluster", "set", "public-metrics", "true"))
        eventually("all nodes are healthy", lambda: all(self.request("/healthz", node=n)[0] == 200 for n in self.nodes))

    def kill(self, node):
        """Ends the node's process. Its connections are reset."""
        self.stop(self.nodes[node])

    def freeze(self, node):
        """Stops the node's process without closing its connections, as a power failure does."""
        os.killpg(self.nodes[node].pid, signal.SIGSTOP)

    def stop(self, process):
        if process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait(TIMEOUT_S)

    def close(self):
        for process in self.processes:
            self.stop(process)
        shutil.rmtree(self.folder)

    def logs(self):
        tails = ((log.name, log.read_text(errors="replace")[-3000:]) for log in sorted(self.folder.glob("*.log")))
        return "\n".join(f"--- {name}\n{tail}" for name, tail in tails)

    def radioctl(self, *arguments, node=1, stdin=""):
        """Returns the output of radioctl, which connects to the node's admin socket."""
        command = [self.programs / "radioctl", "--socket", self.folder / f"admin{node}", *arguments]
        result = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=TIMEOUT_S)
        if result.returncode != 0:
            raise CommandFailed(f"radioctl {shlex.join(arguments)} exited with {result.returncode}: {result.stderr}")
        return result.stdout

    def radioctl_json(self, *arguments, node=1):
        return json.loads(self.radioctl("-o", "json", *arguments, node=node))

    def request(self, path, node=1, method="GET", headers=None, body=None):
        """Returns the status, the headers and the body of a response."""
        request = urllib.request.Request(self.url(node) + path, body, headers or {}, method=method)
        try:
            response = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=TIMEOUT_S)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            return response.status, response.headers, response.read()

    def create_mount(self, mount, *options):
        """Returns the mount's password."""
        return self.radioctl_json("create-mount", mount, *options)["password"]

    def send_tone(self, mount, password, user="source", node=1):
        """Sends a tone as MP3 until the returned process is stopped."""
        command = "ffmpeg -nostdin -v warning -re -f lavfi -i sine=440 -ac 2 -b:a 64k -content_type audio/mpeg -f mp3"
        return self.spawn("ffmpeg", *command.split(), f"icecast://{user}:{password}@{self.address(node)}:80{mount}")

    def login_link(self, node=1):
        """A one-time link that logs an owner in at this node."""
        return self.url(node) + re.search(r"/admin/#link=\S+", self.radioctl("console", node=node))[0]


class ClusterTest(unittest.TestCase):
    """The tests of one class share `cluster`, which has `NODES` nodes."""

    NODES = 1

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(cls.NODES)
        cls.addClassCleanup(cls.cluster.close)
        try:
            cls.cluster.start()
        except AssertionError as error:
            error.add_note(cls.cluster.logs())
            raise

    def run(self, result):
        failures = len(result.failures) + len(result.errors)
        super().run(result)
        if len(result.failures) + len(result.errors) > failures:
            print(self.cluster.logs(), flush=True)


class BrowserTest(ClusterTest):
    """A test fails if a page throws an error, violates its content security policy, or runs `MARKUP`."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        playwright = sync_playwright().start()
        cls.addClassCleanup(playwright.stop)
        flags = ["--use-fake-device-for-media-stream", "--use-fake-ui-for-media-stream", "--no-proxy-server"]
        flags += ["--autoplay-policy=no-user-gesture-required", "--disable-gpu"]
        cls.browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=flags)
        cls.addClassCleanup(cls.browser.close)

    def new_page(self, viewport=DESKTOP, **options):
        """Opens a page without cookies. `options` are those of Playwright's `new_context`."""
        context = self.browser.new_context(viewport=viewport, **options)
        context.set_default_timeout(TIMEOUT_S * 1000)
        self.addCleanup(context.close)
        if os.environ.get("AUTORADIO_WEB_FROM_SOURCE"):
            context.route(re.compile("/static/(console|public)/"), serve_from_source)
        page, errors = context.new_page(), []
        page.on("pageerror", lambda error: errors.append(error.stack))
        page.on("console", lambda message: "Content Security Policy" in message.text and errors.append(message.text))
        self.addCleanup(lambda: self.assertEqual(errors, []))
        self.addCleanup(lambda: page.is_closed() or self.assertFalse(page.evaluate("'injected' in window")))
        return page

    def owner_page(self, node=1, **options):
        """Opens the console as an owner."""
        page = self.new_page(**options)
        with page.expect_response(lambda it: it.url.endswith("/api/v1/session") and it.request.method == "POST"):
            page.goto(self.cluster.login_link(node))
        return page

    def assert_accessible(self, page):
        """Fails on serious and critical violations that axe-core finds."""
        # Playwright's evaluate is exempt from the page's content security policy.
        if not page.evaluate("'axe' in window"):
            page.evaluate(Path(os.environ["AUTORADIO_AXE"]).read_text() + ";0")
        violations = page.evaluate("axe.run({ resultTypes: ['violations'], preload: false }).then(it => it.violations)")
        serious = [it for it in violations if it["impact"] in ("serious", "critical")]
        found = [(it["id"], node["html"], node["failureSummary"]) for it in serious for node in it["nodes"]]
        self.assertFalse(found, page.url)


def serve_from_source(route):
    crate, name = re.search(r"/static/(\w+)/([^?]*)", route.request.url).groups()
    file = WEB_FOLDERS[crate] / name
    if file.is_file():
        route.fulfill(path=file, content_type=mimetypes.guess_type(name)[0])
    else:
        route.continue_()


enter_private_network()
expect.set_options(timeout=TIMEOUT_S * 1000)
