"""The DJ page: going on air with Chromium's fake microphone, which beeps regularly."""

import array
import subprocess
import urllib.request

import support
from playwright.sync_api import expect

# One second of the MP3 that a new mount converts to.
SECOND_BYTES = 16_000
AUDIBLE = 2_000


def peak(mp3):
    decode = "ffmpeg -v error -f mp3 -i pipe:0 -ac 1 -ar 8000 -f s16le pipe:1"
    pcm = subprocess.run(decode.split(), input=mp3, capture_output=True, check=True, timeout=support.TIMEOUT_S).stdout
    return max(array.array("h", pcm))


class DjTest(support.BrowserTest):
    NODES = 3

    def log_in(self, mount, name, *options):
        self.cluster.create_mount(mount, "--hold", "60s")
        password = self.cluster.radioctl_json("dj", "create", mount, name, *options)["dj"]["password"]
        page = self.new_page()
        page.goto(self.cluster.url() + "/admin/")
        page.get_by_label("User name").fill(name)
        page.get_by_label("Password", exact=True).fill(password)
        page.get_by_role("button", name="Log in").click()
        return page

    def go_on_air(self, page):
        page.get_by_role("button", name="Go on air").click()
        expect(page.locator(".dj-status")).to_contain_text("From this browser")

    def listen(self, mount, node):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        url = f"{self.cluster.url(node)}/_stream{mount}"
        stream = support.eventually("the mount plays", lambda: opener.open(url, timeout=support.TIMEOUT_S))
        self.addCleanup(stream.close)
        return stream

    def test_interrupted_audio_is_reported_and_continues_after_a_tap(self) -> None:
        page = self.log_in("/call.mp3", "carl")
        expect(page.get_by_role("button", name="Go on air")).to_be_visible()
        # As on a phone during a call: the browser suspends the audio, and refuses to resume it.
        page.add_init_script("""
            window.AudioContext = class extends AudioContext {
                constructor(...options) { super(...options); window.audio = this; }
                resume() { return window.isInCall ? Promise.reject(new Error("in a call")) : super.resume(); }
            };""")
        page.reload()
        self.go_on_air(page)
        page.evaluate("() => { window.isInCall = true; return audio.suspend(); }")
        notice = page.get_by_text("has paused your audio")
        expect(notice).to_be_visible()
        expect(page.locator(".dj-level")).to_contain_text("nothing is sent")

        page.evaluate("() => { window.isInCall = false; }")
        notice.click()
        expect(notice).to_have_count(0)
        self.assertEqual(page.evaluate("() => audio.state"), "running")

    def test_show_is_audible_survives_the_death_of_its_node_and_ends_with_a_kick(self):
        page = self.log_in("/live.mp3", "anna")
        self.go_on_air(page)
        stream = self.listen("/live.mp3", node=3)
        page.get_by_label("Title", exact=True).fill(support.MARKUP)
        page.get_by_role("button", name="Set title").click()
        self.assert_accessible(page)
        expect(page.get_by_text(f"Now playing: {support.MARKUP}")).to_be_visible()
        support.eventually("the microphone is audible", lambda: peak(stream.read(SECOND_BYTES)) > AUDIBLE)

        # Only audio that comes after silence can be from the new connection.
        page.get_by_role("button", name="Talk").click()
        expect(page.locator(".dj-status")).to_contain_text("Talk is off")
        support.eventually("the mount is silent", lambda: peak(stream.read(SECOND_BYTES)) < AUDIBLE / 10)
        with page.expect_websocket(lambda socket: self.cluster.address(1) not in socket.url):
            self.cluster.kill(1)
        page.get_by_role("button", name="Talk").click()
        expect(page.locator(".dj-status")).to_contain_text("From this browser")
        support.eventually("the same listener hears the DJ again", lambda: peak(stream.read(SECOND_BYTES)) > AUDIBLE)

        kick = ("source", "kick", "/live.mp3", "--yes")
        support.eventually("the cluster has a leader", lambda: self.cluster.radioctl(*kick, node=2))
        expect(page.get_by_role("alert").filter(has_text="An operator disconnected you")).to_be_visible()
        expect(page.get_by_role("button", name="Go on air")).to_be_visible()
