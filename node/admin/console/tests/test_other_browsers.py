"""A DJ logs in and plays their list in Firefox and WebKitGTK, with each browser's own autoplay policy.

Playwright drives only its own builds of these browsers, so the tests speak WebDriver to Debian's.
"""

import glob
import json
import os
import time
import urllib.error
import urllib.request
from typing import Any

import support
from cluster import run
from support import eventually

DRIVER_PORT = 4444
TITLES = ["One", "Two", "Three"]
# Longer than the 5 s for which a click counts as a gesture.
TRACK_S = 7
# WebKitGTK records no Opus, and the page would then offer no studio.
CLAIM_OPUS = "window.MediaRecorder = { isTypeSupported: () => true };"


class Browser:
    """A WebDriver session."""

    def __init__(self, capabilities: dict[str, Any]) -> None:
        self.url = f"http://127.0.0.1:{DRIVER_PORT}"
        eventually("the driver listens", lambda: self.call("GET", "/status"))
        session = self.call("POST", "/session", capabilities={"alwaysMatch": capabilities})
        self.url += f"/session/{session['sessionId']}"

    def call(self, method: str, path: str, **parameters: Any) -> Any:
        body = json.dumps(parameters).encode() if method == "POST" else None
        request = urllib.request.Request(self.url + path, body, support.JSON, method=method)
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=90) as response:
                return json.load(response)["value"]
        except urllib.error.HTTPError as error:
            raise ConnectionError(error.read().decode()) from error

    def element(self, xpath: str) -> str:
        found = eventually(xpath, lambda: self.call("POST", "/element", using="xpath", value=xpath))
        return f"/element/{next(iter(found.values()))}"

    def type(self, xpath: str, text: str) -> None:
        self.call("POST", f"{self.element(xpath)}/value", text=text)

    def press(self, name: str) -> None:
        self.call("POST", self.element(f"//button[normalize-space()='{name}']") + "/click")

    def text(self) -> str:
        return self.call("GET", self.element("//body") + "/text")


class OtherBrowsersTest(support.ClusterTest):
    def spawn(self, name: str, *command: object) -> None:
        """Starts a program with a home folder, a display and a sound server of the test's own."""
        home = self.cluster.folder / self._testMethodName
        home.mkdir(mode=0o700, exist_ok=True)
        environment = [f"HOME={home}", f"XDG_RUNTIME_DIR={home}", f"PULSE_SERVER=unix:{home}/pulse.socket"]
        process = self.cluster.spawn(name, "env", *environment, "no_proxy=*", *command)
        self.addCleanup(self.cluster.stop, process)

    def start_sound_server(self) -> None:
        """Without an output device, a browser's audio clock stands still."""
        socket = self.cluster.folder / self._testMethodName / "pulse.socket"
        modules = ["-L", "module-null-sink", "-L", f"module-native-protocol-unix auth-anonymous=1 socket={socket}"]
        self.spawn("pulseaudio", "pulseaudio", "-n", "--exit-idle-time=-1", "--use-pid-file=no", *modules)
        eventually("the sound server listens", socket.exists)

    def prepare_list(self, browser: Browser, name: str, script: str = "") -> None:
        self.addCleanup(browser.call, "DELETE", "")
        self.cluster.create_mount(f"/{name}")
        password = self.cluster.radioctl_json("dj", "create", f"/{name}", name)["dj"]["password"]
        browser.call("POST", "/url", url=f"{self.cluster.url()}/admin/")
        browser.type("//input[@name='username']", name)
        browser.type("//input[@name='password']", password)
        browser.call("POST", "/execute/sync", script=script, args=[])
        browser.press("Log in")
        for number, title in enumerate(TITLES, 1):
            seconds = 60 if title == TITLES[-1] else TRACK_S
            file = self.cluster.folder / f"{name} - {title}.wav"
            # The quiet end makes the tracks overlap. WebKit would let a track start just after another has ended.
            quiet_end = ["-af", f"volume=0.1:enable='gt(t,{seconds})'"]
            run("ffmpeg", "-v", "error", "-f", "lavfi", "-i", f"sine={400 * number}:d={seconds + 3}", *quiet_end, file)
            browser.type("//input[@type='file'][@multiple]", str(file))
            browser.element(f"//ol[@class='dj-list']/li[{number}][@data-ready]")

    def test_firefox_goes_on_air(self) -> None:
        if not (driver := os.environ.get("AUTORADIO_GECKODRIVER")):
            self.skipTest("AUTORADIO_GECKODRIVER is not set")
        self.start_sound_server()
        self.spawn("geckodriver", driver, "--port", DRIVER_PORT)
        options = {"binary": "/usr/bin/firefox-esr", "args": ["-headless"], "prefs": {"media.autoplay.default": 1}}
        browser = Browser({"moz:firefoxOptions": options})
        self.prepare_list(browser, "firefox")
        browser.press("Go on air")
        eventually("the DJ is on air", lambda: "From this browser" in browser.text())
        browser.press("Play")

        def titles() -> list[str]:
            return [play["title"] for play in self.cluster.radioctl_json("history", "/firefox")["plays"]]

        eventually("the play log has every track", lambda: titles() == TITLES)

    def test_webkit_plays_the_whole_list(self) -> None:
        self.start_sound_server()
        self.spawn("webkit", "xvfb-run", "--auto-servernum", "WebKitWebDriver", f"--port={DRIVER_PORT}")
        binary = max(glob.glob("/usr/lib/*/webkit2gtk-*/MiniBrowser"))
        options = {"binary": binary, "args": ["--automation", "--autoplay-policy=allow-without-sound"]}
        browser = Browser({"webkitgtk:browserOptions": options})
        self.prepare_list(browser, "webkit", CLAIM_OPUS)
        browser.press("Play")
        # A command of the driver could count as a gesture.
        time.sleep(2 * TRACK_S + 2)
        browser.element(f"//*[@class='dj-track']//strong[.='{TITLES[-1]}']")
        browser.element("//button[normalize-space()='Pause']")
