"""A DJ's whole show in the browser. The tracks and the microphone are tones, which the decoded stream reveals."""

import array
import cmath
import itertools
import math
import re
import shutil
import subprocess
import threading
import time
import urllib.request
from datetime import UTC, datetime, timedelta
from pathlib import Path

import support
from playwright.sync_api import Locator, Page, expect

PASSWORD = "records, tea and toast"
# One second of the MP3 that a new mount converts to.
SECOND_BYTES = 16_000
RATE_HZ = 8000
WINDOW = RATE_HZ // 4
TONES_HZ = {"first": 400, "second": 700, "third": 1000, "own": 1300, "voice": 2200}
AUDIBLE_DB = -45
# A tone at -16 LUFS peaks at about -16 dBFS, and Talk lowers it by 14 dB.
LOWERED_BELOW_DB = -23
# Stricter than a browser in the background, which runs timers at least once a minute.
HIDE_TAB = """() => {
    Object.defineProperty(document, "hidden", { value: true });
    for (let id = setTimeout(() => {}); id > 0; id--) clearTimeout(id);
    window.setTimeout = window.setInterval = window.requestAnimationFrame = () => 0;
    document.dispatchEvent(new Event("visibilitychange"));
}"""


def tone_file(path: Path, hz: int, seconds: float, db: int = 0, **tags: str) -> Path:
    """A stereo tone with a peak of `db` - 18 dBFS."""
    source = ["-f", "lavfi", "-i", f"sine={hz}:d={seconds}", "-af", f"volume={db}dB,pan=stereo|c0=c0|c1=c0"]
    metadata = [part for name, value in tags.items() for part in ("-metadata", f"{name}={value}")]
    subprocess.run(["ffmpeg", "-v", "error", "-y", *source, *metadata, path], check=True, timeout=support.TIMEOUT_S)
    return path


def tone_levels(mp3: bytes) -> list[dict[str, float]]:
    """The audible tones of each quarter of a second, with their levels in dBFS."""
    decode = f"ffmpeg -v error -f mp3 -i pipe:0 -ac 1 -ar {RATE_HZ} -f s16le pipe:1"
    pcm = subprocess.run(decode.split(), input=mp3, capture_output=True, check=True, timeout=support.TIMEOUT_S).stdout
    samples = array.array("h", pcm)
    hann = [1 - math.cos(2 * math.pi * n / WINDOW) for n in range(WINDOW)]
    probes = {
        name: [weight * cmath.exp(2j * math.pi * hz * n / RATE_HZ) for n, weight in enumerate(hann)]
        for name, hz in TONES_HZ.items()
    }
    windows = []
    for start in range(0, len(samples) - WINDOW, WINDOW):
        part = samples[start : start + WINDOW]
        sums = {name: abs(sum(a * b for a, b in zip(part, probe, strict=True))) for name, probe in probes.items()}
        levels = {name: 20 * math.log10(1e-9 + total / WINDOW / 16384) for name, total in sums.items()}
        windows.append({name: db for name, db in levels.items() if db > AUDIBLE_DB})
    return windows


def passages(windows: list[dict[str, float]]) -> list[str]:
    """Describes each sound that lasts for a second or more, such as "first lowered + voice"."""

    def describe(levels: dict[str, float]) -> str:
        return " + ".join(name + " lowered" * (db < LOWERED_BELOW_DB) for name, db in levels.items())

    lasting = [text for text, run in itertools.groupby(map(describe, windows)) if text and len(list(run)) >= 4]
    return [text for text, _ in itertools.groupby(lasting)]


def press(scope: Page | Locator, name: str) -> None:
    scope.get_by_role("button", name=name, exact=True).click()


def coming_up(page: Page) -> Locator:
    return page.get_by_role("list", name="Coming up").get_by_role("listitem")


def go_on_air(page: Page) -> None:
    page.get_by_role("button", name="Go on air").press("Enter")
    expect(page.locator(".dj-status")).to_contain_text("From this browser")


def invite_dj(test: support.BrowserTest, owner: Page, mount: str, name: str) -> Page:
    """Adds a DJ who may use the library, and returns their page after they have chosen a password."""
    owner.evaluate("hash => { location.hash = hash; }", f"#/mounts{mount}/djs")
    press(owner, "Add DJ")
    dialog = owner.get_by_role("dialog")
    dialog.get_by_label("Name", exact=True).fill(name)
    dialog.get_by_label("May play from the library").check()
    press(dialog, "Add DJ")
    link = dialog.get_by_role("group", name="Invitation link").locator("code").inner_text()
    test.assert_accessible(owner)
    press(dialog, "Done")
    page = test.new_page()
    # The browser does not trust the nodes' own certificates.
    page.goto(link.replace("https:", "http:"))
    page.get_by_label("New password").fill(PASSWORD)
    page.get_by_label("Repeat the password").fill(PASSWORD)
    press(page, "Save and log in")
    expect(page.get_by_role("heading", name=name, exact=True)).to_be_visible()
    return page


def add_from_library(page: Page, *searches: str) -> None:
    """Adds the only match of each search, by keyboard."""
    page.keyboard.press("l")
    dialog = page.get_by_role("dialog", name="Add from the library")
    for search in searches:
        dialog.get_by_label("Search tracks").fill(search)
        add = dialog.get_by_role("button", name="Add ")
        expect(add).to_have_count(1)
        expect(dialog.get_by_role("table")).to_contain_text(search)
        add.press("Enter")
    dialog.get_by_role("button", name="Done").press("Enter")
    expect(dialog).to_have_count(0)


def make_a_show(test: support.BrowserTest, owner: Page, mount: str, title: str) -> None:
    """A new DJ chooses and changes their password, and talks over the library's track with this title."""
    page = invite_dj(test, owner, mount, "dora")
    press(page, "Change password")
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Current password").fill(PASSWORD)
    dialog.get_by_label("New password").fill(PASSWORD + " again")
    dialog.get_by_label("Repeat the password").fill(PASSWORD + " again")
    press(dialog, "Change password")
    expect(page.get_by_text("Changed your password.")).to_be_visible()
    expect(page.get_by_role("button", name="Add from library")).to_be_visible()
    add_from_library(page, title)
    press(page, "Talk")
    expect(page.get_by_role("button", name="Talk")).to_have_attribute("aria-pressed", "true")
    go_on_air(page)
    press(page, "Play")
    expect(page.get_by_role("region", name="What listeners see")).to_contain_text(title)
    press(page, "End broadcast")


class ShowTest(support.BrowserTest):
    def tone(self, name: str, tone: str, seconds: float, db: int = 0, **tags: str) -> Path:
        return tone_file(self.cluster.folder / name, TONES_HZ[tone], seconds, db, **tags)

    def plays(self, mount: str, node: int = 1) -> list[dict]:
        """The play log, oldest first."""
        return self.cluster.radioctl_json("history", mount, node=node)["plays"]

    def wait_for_titles(self, mount: str, titles: list[str], node: int = 1) -> list[dict]:
        """Waits for the last title, and checks the whole play log."""
        support.eventually("the last title", lambda: titles[-1] in [play["title"] for play in self.plays(mount, node)])
        plays = self.plays(mount, node)
        self.assertEqual([play["title"] for play in plays], titles, plays)
        return plays


class FailoverTest(ShowTest):
    NODES = 3

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        voice = tone_file(cls.cluster.folder / "voice.wav", TONES_HZ["voice"], 120)
        flags = [*support.CHROMIUM_FLAGS, f"--use-file-for-fake-audio-capture={voice}"]
        cls.browser = cls.browser.browser_type.launch(executable_path=shutil.which("chromium"), args=flags)
        cls.addClassCleanup(cls.browser.close)

    def record(self, mount: str, node: int) -> tuple[bytearray, threading.Thread]:
        """Listens on one connection until the test ends."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        url = f"{self.cluster.url(node)}/_stream{mount}"
        stream = support.eventually("the mount plays", lambda: opener.open(url, timeout=support.TIMEOUT_S))
        audio, ended = bytearray(), threading.Event()

        def read() -> None:
            with stream:
                while not ended.is_set() and (data := stream.read1(4096)):
                    audio.extend(data)

        (thread := threading.Thread(target=read)).start()
        self.addCleanup(thread.join)
        self.addCleanup(ended.set)
        return audio, thread

    def test_dj_talks_over_two_tracks_across_the_death_of_their_node(self) -> None:
        self.cluster.create_mount("/live.mp3", "--hold", "60s")
        owner, details = self.cluster.log_in(), {"album": "Tones", "label": "Sine & Sons", "isrc": "DEA122600123"}
        for name, seconds, db in [("first", 35, -12), ("second", 60, 12), ("third", 4, 0)]:
            file = self.tone(f"{name}.flac", name, seconds, db, artist="Oscar", title=name, **details)
            self.cluster.add_track(file.name, file.read_bytes(), owner)
        page = invite_dj(self, self.owner_page(node=2), "/live.mp3", "anna")
        self.assertIn(self.cluster.address(2), page.url)
        add_from_library(page, "first", "second")
        go_on_air(page)
        audio, listener = self.record("/live.mp3", node=3)

        def hear(passage: str, start: int = 0) -> None:
            def is_heard() -> bool:
                recent = bytes(audio[max(start, len(audio) - 4 * SECOND_BYTES) :])
                return len(recent) > SECOND_BYTES and passage in passages(tone_levels(recent))

            support.eventually(f"listeners hear {passage}", is_heard)

        page.keyboard.press("p")
        hear("first")
        page.keyboard.press("t")
        hear("first lowered + voice")
        with page.expect_websocket(lambda socket: self.cluster.address(2) not in socket.url):
            self.cluster.kill(2)
        expect(page.locator(".dj-status")).to_contain_text("From this browser")
        hear("first lowered + voice", start=len(audio))
        add_from_library(page, "third")
        page.locator(".dj-layout input[type=file]").set_input_files(
            self.tone("own.mp3", "own", 4, -9, artist="Anna", title="own", album="Home", TSRC="GBB122600001")
        )
        hear("second lowered + voice")
        page.keyboard.press("t")
        hear("second")
        page.keyboard.press("n")
        hear("own")
        expect(page.get_by_text("No track is playing")).to_be_visible()

        self.assertTrue(listener.is_alive(), "the listener was disconnected")
        windows = tone_levels(bytes(audio))
        talked = ["first lowered + voice", "second lowered + voice"]
        self.assertEqual(passages(windows), ["first", *talked, "second", "third", "own"])
        for name in ("first", "second", "third", "own"):
            alone = sorted(levels[name] for levels in windows if list(levels) == [name])
            self.assertAlmostEqual(alone[len(alone) // 2], -16, delta=2, msg=name)
        plays = self.wait_for_titles("/live.mp3", ["first", "second", "third", "own"], node=3)
        logged = [[play[key] for key in ("dj", "artist", "album", "label", "isrc")] for play in plays]
        self.assertEqual(logged[:3], [["anna", "Oscar", *details.values()]] * 3)
        self.assertEqual(logged[3], ["anna", "Anna", "Home", None, "GBB122600001"])
        self.assertAlmostEqual(plays[1]["start_ms"] - plays[0]["start_ms"], 35_000, delta=3000)


class OwnFilesTest(ShowTest):
    def log_in(self, mount: str, *options: str) -> Page:
        self.cluster.create_mount(mount)
        password = self.cluster.radioctl_json("dj", "create", mount, mount[1:], *options)["dj"]["password"]
        page = self.new_page()
        # Playwright starts to intercept file choosers in the background, which a key press could overtake.
        page.on("filechooser", lambda _: None)
        page.goto(self.cluster.url() + "/admin/")
        page.get_by_label("User name").fill(mount[1:])
        page.get_by_label("Password", exact=True).fill(password)
        press(page, "Log in")
        expect(page.get_by_role("button", name="Add files")).to_be_visible()
        return page

    def add_files(self, page: Page, *files: Path) -> None:
        with page.expect_file_chooser() as chooser:
            page.keyboard.press("f")
        chooser.value.set_files(files)

    def test_list_plays_in_a_hidden_tab_without_a_microphone(self) -> None:
        page = self.log_in("/hidden")
        page.evaluate("""() => {
            navigator.mediaDevices.getUserMedia = () => Promise.reject(new DOMException("", "NotFoundError"));
        }""")
        expect(page.get_by_role("button", name="Add from library")).to_have_count(0)
        twice, last = self.tone("Al - Twice.wav", "first", 4), self.tone("Bo - Last.wav", "second", 4)
        self.add_files(page, twice, twice, last)
        expect(coming_up(page)).to_have_count(3)
        page.keyboard.press("t")
        expect(page.get_by_text("No microphone was found")).to_be_visible()
        go_on_air(page)
        page.keyboard.press("p")
        page.evaluate(HIDE_TAB)
        self.wait_for_titles("/hidden", ["Twice", "Twice", "Last"])
        # The last play must end with the music, although the DJ stays on air.
        time.sleep(8)
        lengths_s = [play["length_s"] for play in self.plays("/hidden")]
        self.assertTrue(all(2 < length_s < 6 for length_s in lengths_s), lengths_s)
        self.assertIn("From this browser", page.locator(".dj-status").inner_text())

    def test_reload_keeps_the_tracks_and_files_that_have_not_played(self) -> None:
        for name in ("first", "second", "third"):
            file = self.tone(f"{name}.flac", name, 20, artist="Oscar", title=name)
            self.cluster.add_track(file.name, file.read_bytes(), self.cluster.log_in())
        page = self.log_in("/reload", "--library")
        page.on("dialog", lambda dialog: dialog.accept())
        add_from_library(page, "first", "third", "second")
        self.add_files(page, self.tone("Al - Own.wav", "own", 4))
        expect(coming_up(page)).to_have_count(4)
        press(page, "Play")
        expect(coming_up(page)).to_have_count(3)
        page.reload()
        expect(coming_up(page)).to_have_text([re.compile("^third"), re.compile("^second"), re.compile("^Own")])
        go_on_air(page)
        press(page, "Play")
        self.assertEqual(self.wait_for_titles("/reload", ["third"])[0]["artist"], "Oscar")
        # The play log leaves out a song of less than a second.
        time.sleep(2)
        press(page, "Play now: Al - Own")
        self.assertEqual(self.wait_for_titles("/reload", ["third", "Own"])[1]["artist"], "Al")

    def test_list_plays_on_where_each_media_element_needs_a_gesture(self) -> None:
        """This is the policy of iPhones and iPads."""
        flags = [*support.CHROMIUM_FLAGS, "--autoplay-policy=user-gesture-required"]
        self.browser = self.browser.browser_type.launch(executable_path=shutil.which("chromium"), args=flags)
        self.addCleanup(self.browser.close)
        page = self.log_in("/tablet")
        # More tracks than the page has media elements.
        titles = [f"Part {number}" for number in range(10)]
        self.add_files(page, *[self.tone(f"Al - {title}.wav", "own", 3) for title in titles])
        expect(coming_up(page)).to_have_count(len(titles))
        go_on_air(page)
        press(page, "Play")
        # Playwright's calls count as gestures, so only the play log is read from here on.
        support.eventually("the last track", lambda: titles[-1] in str(self.plays("/tablet")), timeout_s=60)

    def test_tags_are_read_and_the_list_is_edited_by_keyboard(self) -> None:
        page, kinds = self.log_in("/keys"), ["mp3", "flac", "ogg", "opus", "m4a", "wav"]
        files = [self.tone(f"x.{kind}", "own", 2, artist="Zoë 夜", title=f"{kind} {support.MARKUP}") for kind in kinds]
        (notes := self.cluster.folder / "notes.mp3").write_text("no audio")
        self.add_files(page, notes, *files)
        expect(page.get_by_text("1 file could not be added. notes.mp3")).to_be_visible()
        expect(coming_up(page)).to_contain_text([f"{kind} {support.MARKUP}Zoë 夜 · 0:0" for kind in kinds])
        self.assert_accessible(page)

        coming_up(page).first.get_by_role("button", name="Move down").focus()
        for key in ["Enter", "Enter", "Tab", "Enter"]:
            page.keyboard.press(key)
        # These letters are shortcuts outside a field.
        page.get_by_role("dialog").get_by_label("Title").fill("")
        page.keyboard.type("left pan\n")
        expect(coming_up(page).nth(2)).to_contain_text("left pan")
        expect(page.get_by_role("dialog")).to_have_count(0)
        for key in ["Tab", "Enter", "Enter"]:
            page.keyboard.press(key)
        expect(coming_up(page)).to_contain_text(["flac", "ogg", "m4a", "wav"])
        expect(coming_up(page)).to_have_count(4)
        expect(page.get_by_text("No track is playing")).to_be_visible()

        talk = page.get_by_role("button", name="Talk")
        page.keyboard.down("t")
        expect(talk).to_have_attribute("aria-pressed", "true")
        page.wait_for_timeout(500)
        page.keyboard.up("t")
        expect(talk).to_have_attribute("aria-pressed", "false")

    def test_dj_is_warned_before_their_time_ends_although_their_clock_is_wrong(self) -> None:
        end = datetime.now(UTC) + timedelta(seconds=25)
        page = self.log_in("/late", "--until", end.strftime("%Y-%m-%dT%H:%M:%SZ"))
        page.add_init_script("{ const now = Date.now; Date.now = () => now() - 3600_000; }")
        page.reload()
        go_on_air(page)
        expect(page.locator(".dj-status")).to_contain_text("Time left0:")
        expect(page.get_by_role("alert").filter(has_text="Your time ends in less than a minute")).to_be_visible()
        self.assertIn("left on air", page.title())
        expect(page.get_by_role("alert").filter(has_text="Your time has ended")).to_be_visible()
        expect(page.get_by_role("button", name="Talk")).to_have_attribute("aria-pressed", "false")
        self.assertNotIn("left on air", page.title())
