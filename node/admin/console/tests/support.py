"""Clusters and a browser for the tests of the console, the public page and the HTTP API (scripts/test-console).

Importing this module moves the process into a network namespace of its own, which has no route to the outside.
Node N listens on 127.0.0.(N+1), so each node is a separate site for the browser.
"""

import ctypes
import functools
import io
import json
import mimetypes
import os
import random
import re
import shutil
import signal
import subprocess
import unittest
import wave
from pathlib import Path
from urllib.parse import urlencode

from cluster import CLONE_NEWNET, LIBC, Cluster, temporary, wait_until
from playwright.sync_api import expect, sync_playwright

TIMEOUT_S = 40
# An address of this namespace that is not loopback. Node 1 also serves HTTP there.
REMOTE_ADDRESS = "192.0.2.1"
DESKTOP = {"width": 1280, "height": 800}
PHONE = {"width": 390, "height": 844}
CHROMIUM_FLAGS = ["--use-fake-device-for-media-stream", "--use-fake-ui-for-media-stream", "--no-proxy-server"]
CHROMIUM_FLAGS += ["--autoplay-policy=document-user-activation-required", "--disable-gpu"]
JSON = {"Content-Type": "application/json"}
# Text that runs a script, or adds an element, if a page treats it as HTML.
MARKUP = '<img src=x onerror="window.injected=1"><b>&amp;'
WEB_FOLDERS = {"console": Path(__file__).resolve().parents[1] / "web"}
WEB_FOLDERS["public"] = Path(__file__).resolve().parents[3] / "web" / "public" / "web"

eventually = functools.partial(wait_until, timeout_s=TIMEOUT_S)


def enter_private_network():
    if LIBC.unshare(CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "cannot create a network namespace; run the tests as root")
    # Without an interface other than loopback, Chromium reports that it is offline.
    commands = ["link set lo up", "link add near type veth peer far", f"address add {REMOTE_ADDRESS}/24 dev near"]
    # A new IPv6 address would make Chromium abort its requests with ERR_NETWORK_CHANGED.
    commands += [f"link set {name} {state}" for state in ("addrgenmode none", "up") for name in ("near", "far")]
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


class ConsoleCluster(Cluster):
    def network_options(self, node):
        address = self.address(node)
        http = f"{address}:80,{REMOTE_ADDRESS}:80" if node == 1 else f"{address}:80"
        ports = {"http-listen": http, "https-listen": f"{address}:443", "rtmp-listen": f"{address}:1935"}
        return super().network_options(node) | ports | {"max-clients": 1000}

    def freeze(self, node):
        """Stops the node's process without closing its connections, as a power failure does."""
        os.killpg(self.processes[node].pid, signal.SIGSTOP)

    def login_link(self, node=1):
        """A one-time link that logs an owner in at this node."""
        return self.url(node) + re.search(r"/admin/#link=\S+", self.radioctl("console", node=node))[0]

    def log_in(self):
        """Returns the headers of an owner's session. Unlike a token, generated requests cannot revoke it."""
        link = json.dumps({"link": self.login_link().split("=")[1]}).encode()
        _, headers, body = self.request("/api/v1/session", method="POST", headers=JSON, body=link)
        return {"Cookie": headers["Set-Cookie"].split(";")[0], "X-CSRF-Token": json.loads(body)["csrf_token"]}

    def add_track(self, path, content, headers):
        """Uploads a shared track through the HTTP API."""
        query, offset, chunk = urlencode({"path": path, "bytes": len(content), "key": path}), 0, b""
        while True:
            status, _, body = self.request(f"/api/v1/tracks?{query}&offset={offset}", 1, "POST", headers, chunk)
            assert status == 200, body
            if (reply := json.loads(body))["track"]:
                return reply["track"]
            offset = reply["offset"]
            chunk = content[offset : offset + (1 << 20)]


def noise_wav(seconds):
    """A WAV file of 176,400 bytes per second."""
    with wave.open(file := io.BytesIO(), "wb") as writer:
        writer.setparams((2, 2, 44100, 0, "NONE", ""))
        writer.writeframes(random.Random(seconds).randbytes(176_400 * seconds))
    return file.getvalue()


class ClusterTest(unittest.TestCase):
    """The tests of one class share `cluster`, which has `NODES` nodes."""

    NODES = 1

    @classmethod
    def start_cluster(cls) -> Cluster:
        cluster = cls.enterClassContext(temporary(ConsoleCluster, cls.NODES))
        try:
            cluster.form_without_tls()
        except AssertionError as error:
            error.add_note(cluster.log_tails())
            raise
        return cluster

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.start_cluster()

    def run(self, result):
        failures = len(result.failures) + len(result.errors)
        super().run(result)
        if len(result.failures) + len(result.errors) > failures:
            print(self.cluster.log_tails(), flush=True)


class BrowserTest(ClusterTest):
    """A test fails if a page throws an error, violates its content security policy, or runs `MARKUP`."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        playwright = sync_playwright().start()
        cls.addClassCleanup(playwright.stop)
        cls.browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=CHROMIUM_FLAGS)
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

    def check_layout(self, page, name):
        """Checks a dark phone and a light desktop. AUTORADIO_SCREENSHOTS names a folder for pictures."""
        for device, viewport, scheme in (("phone", PHONE, "dark"), ("desktop", DESKTOP, "light")):
            page.set_viewport_size(viewport)
            page.emulate_media(color_scheme=scheme)
            self.assertLessEqual(page.evaluate("document.documentElement.scrollWidth"), viewport["width"], name)
            if folder := os.environ.get("AUTORADIO_SCREENSHOTS"):
                page.screenshot(path=Path(folder, f"{name}-{device}.png"), full_page=True)
            self.assert_accessible(page)


def serve_from_source(route):
    crate, name = re.search(r"/static/(\w+)/([^?]*)", route.request.url).groups()
    file = WEB_FOLDERS[crate] / name
    if file.is_file():
        route.fulfill(path=file, content_type=mimetypes.guess_type(name)[0])
    else:
        route.continue_()


enter_private_network()
expect.set_options(timeout=TIMEOUT_S * 1000)
