"""Shows and episodes: the pages Schedule and Episodes, and a DJ's own page."""

import datetime
import json
import subprocess

import support
from playwright.sync_api import Locator, Page, expect
from support import MARKUP, eventually

# The entries that cover another one, or whose box is too low for their text.
UNREADABLE = """entries => {
    const boxes = entries.map(entry => entry.getBoundingClientRect());
    const overlap = (a, b) => a !== b && a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
    const isCut = entry => entry.scrollHeight > entry.clientHeight + 1 || entry.clientHeight < 23;
    return entries.filter((it, at) => isCut(it) || boxes.some(box => overlap(boxes[at], box))).map(it => it.title);
}"""


def press(scope: Page | Locator, name: str) -> None:
    scope.get_by_role("button", name=name, exact=True).click()


def unfold(dialog: Locator, title: str) -> None:
    dialog.locator("summary", has_text=title).click()


def upload(dialog: Locator, name: str, seconds: int) -> None:
    file = {"name": name, "mimeType": "audio/wav", "buffer": support.noise_wav(seconds)}
    dialog.get_by_label("File", exact=True).set_input_files(file)
    press(dialog, "Upload")


def date_in(days: int) -> datetime.date:
    """The test cluster's time zone is UTC."""
    return datetime.datetime.now(datetime.UTC).date() + datetime.timedelta(days)


class ShowsTest(support.BrowserTest):
    def open(self, route: str) -> Page:
        page = self.owner_page()
        page.goto(f"{self.cluster.url()}/admin/#/{route}")
        return page

    def call(self, path: str, method: str = "GET", body: bytes | None = None) -> dict:
        headers = self.cluster.log_in() | support.JSON
        status, _, reply = self.cluster.request(f"/api/v1/{path}", 1, method, headers, body)
        self.assertLess(status, 300, reply)
        return json.loads(reply)

    def settings(self, mount: str) -> dict[str, dict]:
        return {show["settings"]["name"]: show["settings"] for show in self.call(f"mounts{mount}/shows")["items"]}

    def test_show_is_created_overlapped_moved_cancelled_and_deleted(self) -> None:
        self.cluster.create_mount("/week.mp3")
        monday = (later := date_in(14)) - datetime.timedelta(later.weekday())
        page = self.open(f"schedule?mount=/week.mp3&week={monday}")
        dialog, tuesday = page.get_by_role("dialog").last, page.get_by_role("list", name="Tuesday")
        cover = self.cluster.folder / "cover.png"
        subprocess.run([*"ffmpeg -v error -f lavfi -i color=s=64x64 -frames:v 1".split(), cover], check=True)

        press(page, "New show")
        dialog.get_by_role("checkbox", checked=True).click()
        press(dialog, "Create show")
        mistakes = ["Name is required.", "Choose at least one day."]
        expect(dialog.get_by_role("alert").get_by_role("listitem")).to_have_text(mistakes)
        dialog.get_by_label("Name").fill(MARKUP)
        dialog.get_by_label("Tuesday").check()
        press(dialog, "Add a DJ")
        dialog.get_by_label("Login name").fill("anna")
        press(dialog, "Add DJ")
        press(page, "Done")
        unfold(dialog, "Description and cover")
        dialog.locator("input[type=file]").set_input_files(cover)
        expect(dialog.get_by_label("Cover")).to_have_value("file:cover.png")
        unfold(dialog, "Listen again and podcast")
        dialog.get_by_label("Podcast feed").check()
        dialog.get_by_label("Episodes expire after").fill("7d")
        self.assert_accessible(page)
        press(dialog, "Create show")
        expect(page.get_by_text("anna may send to /week.mp3 only during their shows.")).to_be_visible()
        press(page, "Make the change")
        expect(tuesday).to_have_text(f"{MARKUP} 20:00–22:00")
        wanted = {"slots": ["Tue 20:00-22:00"], "djs": ["anna"], "cover": "file:cover.png", "expire_s": 7 * 86_400}
        self.assertLessEqual(wanted.items(), self.settings("/week.mp3")[MARKUP].items())

        press(page, "New show")
        dialog.get_by_label("Name").fill("Special")
        dialog.get_by_label("Runs").select_option("once")
        dialog.get_by_label("Date", exact=True).fill(str(monday + datetime.timedelta(1)))
        dialog.get_by_label("What plays").select_option("repeat_of")
        press(dialog, "Create show")
        expect(page.get_by_role("status").filter(has_text="Saved, with a warning")).to_contain_text("Special")
        expect(page.get_by_text("Special takes some or all of this time")).to_be_visible()
        self.assert_accessible(page)

        tuesday.get_by_role("button", name="Overlap").click()
        press(dialog, "Move this date")
        dialog.get_by_label("Date").fill(str(monday + datetime.timedelta(2)))
        dialog.get_by_label("End").fill("01:00")
        press(dialog, "Move")
        page.get_by_role("list", name="Thursday").get_by_role("button", name="00:00–01:00, Moved").click()
        press(dialog, "Restore this date")
        tuesday.get_by_role("button", name="Overlap").click()
        press(dialog, "Cancel this date")
        press(dialog, "Cancel the broadcast")
        expect(tuesday).to_contain_text("Cancelled")
        press(page, "Next week")
        expect(tuesday).to_have_text(f"{MARKUP} 20:00–22:00")

        before = self.settings("/week.mp3")["Special"]
        press(page, "Edit Special")
        dialog.get_by_label("What plays").select_option("relay_urls")
        dialog.get_by_label("URLs to relay").fill("https://partner.example/live")
        press(dialog, "Save")
        expect(page.get_by_role("table", name="Shows")).to_contain_text("Relay of https://partner.example/live")
        relay = {"repeat_of": None, "relay_urls": ["https://partner.example/live"], "relay_allow_private": False}
        self.assertEqual(self.settings("/week.mp3")["Special"], before | relay)
        press(page, "Delete Special")
        press(dialog, "Delete show")
        expect(page.get_by_role("button", name="Edit Special")).to_have_count(0)

        page.get_by_role("link", name=f"Episodes of {MARKUP}").click()
        expect(page.get_by_role("group", name="Feed of")).to_contain_text("/feed.xml")
        expect(page.get_by_role("region", name="Publishing")).to_contain_text("64")
        self.assert_accessible(page)

    def test_calendar_with_100_shows_covers_and_cuts_none(self) -> None:
        self.cluster.create_mount("/full.mp3")
        monday = (later := date_in(14)) - datetime.timedelta(later.weekday())
        days = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"]
        times = [f"Tue 08:{minute:02}-08:{minute + 5:02}" for minute in range(0, 30, 5)]
        times += [f"{day} {hour}:00-{hour}:30" for day in days for hour in range(10, 16)]
        times += [f"{day} {hour}:30-{hour + 1}:00" for day in days for hour in range(10, 16)]
        times += [f"{day} 23:55-24:00" for day in days] + ["Fri 18:00-22:00", "Fri 19:00-19:05", "Sat 18:00-19:00"]
        headers = self.cluster.log_in() | support.JSON
        for number, time in enumerate(times):
            name = f"Show {number}" if number < 97 else f"Evening news {number}"
            show = json.dumps({"name": name, "slots": [time]}).encode()
            status, _, reply = self.cluster.request("/api/v1/mounts/full.mp3/shows", 1, "POST", headers, show)
            self.assertLess(status, 300, reply)
        page = self.open(f"schedule?mount=/full.mp3&week={monday}")
        entries, dialog = page.locator(".schedule-entry"), page.get_by_role("dialog")
        expect(entries).to_have_count(100)
        for viewport in (support.PHONE, support.DESKTOP):
            page.set_viewport_size(viewport)
            self.assertEqual(entries.evaluate_all(UNREADABLE), [])
        self.check_layout(page, "calendar")
        press(page, "Show 3 08:15–08:20, Tuesday")
        expect(dialog.get_by_role("heading")).to_have_text("Show 3")
        press(dialog, "Close")

        # The hours above have stretched, and a click on free time must still mean the hour beside it.
        page.get_by_label("Days to show").select_option(label="Sunday")
        expect(entries).to_have_count(13)
        label = page.locator(".schedule-hours").get_by_text("17:00")
        label.scroll_into_view_if_needed()
        box = label.bounding_box()
        page.mouse.click(box["x"] + 300, box["y"] + 10)
        expect(dialog.get_by_label("Start", exact=True).first).to_have_value("17:00")
        expect(dialog.get_by_label("Sunday")).to_be_checked()

    def test_editing_a_podcast_gives_it_no_times(self) -> None:
        self.cluster.create_mount("/pod.mp3")
        self.call("mounts/pod.mp3/shows", "POST", json.dumps({"name": "Stories", "podcast": True}).encode())
        page = self.open("schedule?mount=/pod.mp3")
        expect(page.get_by_role("table", name="Shows")).to_contain_text("No times")
        press(page, "Edit Stories")
        page.get_by_role("dialog").get_by_label("Name", exact=True).fill("Tales")
        press(page.get_by_role("dialog"), "Save")
        expect(page.get_by_role("table", name="Shows")).to_contain_text("Tales")
        self.assertEqual(self.settings("/pod.mp3")["Tales"]["slots"], [])

    def test_dj_uploads_in_advance_and_edits_an_episode_that_the_owner_publishes(self) -> None:
        self.cluster.create_mount("/talk.mp3")
        password = self.cluster.radioctl_json("dj", "create", "/talk.mp3", "ben")["dj"]["password"]
        past = date_in(-3)
        show = {"name": "Talk", "slots": [f"{past:%a} 20:00-21:00"], "from": str(past), "djs": ["ben"]}
        self.call("mounts/talk.mp3/shows", "POST", json.dumps(show).encode())
        audio = self.cluster.folder / "past.wav"
        audio.write_bytes(support.noise_wav(6))
        self.cluster.radioctl("episode", "replace", "/talk.mp3", "Talk", str(past), str(audio))

        page = self.new_page(support.PHONE)
        page.goto(self.cluster.url() + "/admin/")
        page.get_by_label("User name").fill("ben")
        page.get_by_label("Password", exact=True).fill(password)
        press(page, "Log in")
        dialog, episodes = page.get_by_role("dialog"), page.get_by_role("table", name="Episodes")
        page.get_by_role("button", name="Upload file: Talk").first.click()
        upload(dialog, "<b>next.wav", 2)
        press(dialog, "Done")
        expect(page.get_by_role("table", name="Your broadcasts")).to_contain_text("<b>next.wav (2 s)")

        episodes.get_by_role("button", name="Edit").click()
        dialog.get_by_label("Title").fill(MARKUP)
        press(dialog, "Save")
        press(episodes, f"Trim: {MARKUP}")
        dialog.get_by_label("Start", exact=True).fill("0:02")
        dialog.get_by_label("End", exact=True).fill("0:01")
        press(dialog, "Save")
        expect(dialog.get_by_role("alert").last).to_contain_text("The end must be after the start.")
        self.assert_accessible(page)
        dialog.get_by_label("End", exact=True).fill("0:05")
        press(dialog, "Save")
        expect(episodes).to_contain_text("3 sTrimmed")
        press(episodes, f"Play: {MARKUP}")
        eventually("the episode plays", lambda: dialog.locator("audio").evaluate("it => it.played.length"))
        press(dialog, "Done")
        self.assert_accessible(page)
        self.assertLessEqual(page.evaluate("document.documentElement.scrollWidth"), support.PHONE["width"])

        page = self.open("episodes?mount=/talk.mp3")
        dialog, episodes = page.get_by_role("dialog"), page.get_by_role("table", name="Episodes")
        expect(episodes).to_contain_text("Not published")
        press(page, "Change the publishing of Talk")
        expect(dialog).to_contain_text("Check your licence")
        dialog.get_by_label("Listen again").check()
        press(dialog, "Save")
        expect(page.get_by_text("The show Talk on /talk.mp3 publishes 1 earlier episode.")).to_be_visible()
        press(page, "Make the change")
        press(page.get_by_role("dialog", name="Saved, with a warning"), "Done")
        expect(episodes).to_contain_text("Public")
        press(episodes, f"Replace audio: {MARKUP}")
        upload(dialog, "edited.wav", 4)
        expect(episodes.get_by_role("cell", name="4 s")).to_be_visible()
        press(episodes, f"Withdraw: {MARKUP}")
        press(dialog, "Withdraw")
        expect(episodes).to_contain_text("Withdrawn")
        self.assert_accessible(page)
