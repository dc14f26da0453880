"""The first page with no, one, several and hundreds of mounts, and the links to the manual."""

import datetime
import re

from playwright.sync_api import Locator, Page, expect
from support import MARKUP, WEB_FOLDERS, eventually
from test_day import DayCase, rows
from test_library import press


def figure(page: Page, label: str) -> Locator:
    return page.locator("dl", has=page.get_by_role("term").filter(has_text=re.compile(f"^{label}$")))


def seconds(text: str) -> int:
    minutes, rest = re.search(r"(\d+):(\d\d)", text).groups()
    return 60 * int(minutes) + int(rest)


def slot(start: datetime.datetime, minutes: int) -> str:
    return f"{start:%a %H:%M}-{start + datetime.timedelta(minutes=minutes):%H:%M}".replace("-00:00", "-24:00")


class OnAirCase(DayCase):
    def user_page(self, name: str, *role: str) -> Page:
        password = self.cluster.radioctl_json("user", "add", name, "--role", *role)["user"]["password"]
        page = self.new_page()
        page.goto(f"{self.cluster.url()}/admin/")
        self.log_in(page, name, password)
        return page


class OneMountTest(OnAirCase):
    def test_studio_follows_the_music_a_dj_and_the_schedule(self) -> None:
        page = self.open("on-air")
        deck = page.get_by_role("region", name="Now playing")
        expect(page.get_by_text("No mounts yet")).to_be_visible()
        self.check_layout(page, "empty")
        self.add_mount("/live.mp3", title="Harbour Radio")
        expect(deck).to_contain_text("Nothing is playing")
        expect(page.get_by_text("No mounts yet")).to_be_hidden()
        self.check_layout(page, "off-air")

        now = datetime.datetime.now(datetime.UTC)
        self.add_playlist("music", [MARKUP, *(f"Tune {letter}" for letter in "ABCDE")], seconds=200, shuffle=False)
        # The queue ends before this insert, so only the day's programme has it.
        self.add_playlist("news", ["Bulletin"], insert_at_times=[f"{now + datetime.timedelta(minutes=55):%H:%M}"])
        cover = self.generate("cover.png", "mandelbrot=s=300x300", "-frames:v", "1")
        path = f"/api/v1/tracks/{self.track('music/0.flac')['id']}/cover"
        self.assertEqual(self.cluster.request(path, 1, "PUT", self.login, cover)[0], 200)
        start = now + datetime.timedelta(minutes=58)
        self.api("mounts/live.mp3/shows", "POST", {"name": "Drive", "slots": [slot(start, 30)], "playlist": "music"})
        self.api("mounts/live.mp3", "PATCH", {"settings": {"playlist": ["music", "news"]}})
        expect(deck.locator(".deck-title")).to_have_text(MARKUP)

        # This browser's clock is ten minutes fast.
        page.clock.set_system_time(datetime.datetime.now(datetime.UTC) + datetime.timedelta(minutes=10))
        page.reload()
        self.check_progress_and_countdowns(page, deck, start)
        self.check_layout(page, "playing")
        self.edit_queue(page, deck)
        self.check_viewer()
        self.hand_over_to_a_dj(page, deck)

    def check_progress_and_countdowns(self, page: Page, deck: Locator, start: datetime.datetime) -> None:
        eventually("the cover shows", lambda: deck.locator(".deck-cover img").evaluate("it => it.naturalWidth"))
        bar = deck.get_by_role("progressbar")
        first_ms = bar.evaluate("it => it.value")
        eventually("the bar advances", lambda: bar.evaluate("it => it.value") > first_ms + 1000)
        shown_ms, current = bar.evaluate("it => it.value"), self.api("mounts/live.mp3/queue")["current"]
        self.assertAlmostEqual(shown_ms, -current["starts_in_ms"], delta=10_000)
        expect(deck).to_contain_text("Next: Band - Tune A")
        expect(figure(page, "Next show in")).to_contain_text(re.compile(f"Drive at .*{start:%H:%M}"))
        left = start.replace(second=0) - datetime.datetime.now(datetime.UTC)
        self.assertAlmostEqual(seconds(figure(page, "Next show in").inner_text()), left.total_seconds(), delta=15)
        expect(figure(page, "Next insert in")).to_contain_text("Band - Bulletin")
        expect(page.get_by_text("The server is running.")).to_be_visible()
        expect(page.get_by_role("region", name="Servers")).to_be_hidden()
        press(deck, "Play")
        expect(figure(page, "Listeners").get_by_role("definition").first).to_have_text("1")

    def edit_queue(self, page: Page, deck: Locator) -> None:
        titles = rows(page, "Queue").locator("strong")
        titles.nth(2).drag_to(titles.nth(0))
        expect(titles).to_contain_text(["Tune C", "Tune A", "Tune B"])
        expect(titles.first).to_have_text("Tune C")
        page.get_by_label("Move down Band - Tune C").first.press("Enter")
        expect(titles.nth(1)).to_have_text("Tune C")
        press(deck, f"Skip Band - {MARKUP}")
        expect(deck.locator(".deck-title")).to_have_text("Tune A")
        expect(deck.get_by_role("button", name="Skip Band - Tune A")).to_be_focused()
        expect(deck).to_contain_text("Next: Band - Tune C")
        press(page, "Add track")
        page.get_by_label("Search tracks").fill("Tune E")
        press(page.get_by_role("dialog"), "Add Band - Tune E")
        press(page.get_by_role("dialog"), "Done")
        added = rows(page, "Queue").filter(has_text="Tune E").first
        expect(added).to_contain_text("Placed by hand")
        press(added, "Remove Band - Tune E")
        expect(added).not_to_contain_text("Placed by hand")

    def check_viewer(self) -> None:
        page = self.user_page("vera", "viewer")
        expect(page.get_by_role("region", name="Now playing").get_by_role("progressbar")).to_be_visible()
        expect(rows(page, "Queue").first).to_contain_text("Band")
        expect(page.get_by_role("button", name=re.compile("Skip Band|Move|Remove|Add track|Pin"))).to_have_count(0)
        expect(page.locator("[draggable]")).to_have_count(0)
        page.close()

    def hand_over_to_a_dj(self, page: Page, deck: Locator) -> None:
        password = self.cluster.radioctl_json("dj", "create", "/live.mp3", "anna")["dj"]["password"]
        start = datetime.datetime.now(datetime.UTC) - datetime.timedelta(minutes=1)
        show = {"name": "Anna's hour", "slots": [slot(start, 30)], "from": str(start.date()), "djs": ["anna"]}
        self.api("mounts/live.mp3/shows", "POST", show)
        self.cluster.send_tone("/live.mp3", password, user="anna")
        expect(deck).to_contain_text("DJ anna is live")
        expect(figure(page, "Show ends in")).to_contain_text("Anna's hour")
        expect(deck.get_by_role("progressbar")).to_be_hidden()
        expect(deck.get_by_role("button", name="Skip")).to_be_hidden()
        expect(deck).not_to_contain_text("Next:")
        expect(rows(page, "Queue").first).to_contain_text("Waiting")
        self.check_layout(page, "live")
        deck.get_by_role("link", name="Harbour Radio").click()
        expect(page.get_by_role("region", name="Source").get_by_role("button", name="Disconnect")).to_be_visible()
        expect(deck).to_contain_text("DJ anna is live")
        self.check_layout(page, "now-tab")


class ManyMountsTest(OnAirCase):
    def test_mount_is_chosen_among_a_few_and_among_hundreds(self) -> None:
        self.add_playlist("music", ["One", "Two"], seconds=200)
        self.add_mount("/main.mp3", "music", title="Main")
        self.add_mount("/youth/live.mp3", title=MARKUP)
        self.add_mount("/spare.mp3", fallback=["/main.mp3"], title="راديو الميناء")
        eventually("the music plays", lambda: self.api("mounts/spare.mp3")["playing"]["kind"] == "fallback")
        page = self.open("on-air")
        deck, tiles = page.get_by_role("region", name="Now playing"), page.get_by_role("group", name="Mount")
        expect(deck).to_contain_text("Playlist music")
        expect(page.get_by_role("region", name="Needs attention")).to_contain_text("/spare.mp3 plays its fallback")
        self.check_layout(page, "several")
        tiles.get_by_role("button", name=MARKUP).press("Enter")
        expect(deck).to_contain_text("Nothing is playing")
        expect(tiles.get_by_role("button", name=MARKUP, pressed=True)).to_be_focused()
        page.goto(f"{self.cluster.url()}/admin/")
        expect(deck.get_by_role("link").first).to_have_text(MARKUP)

        operator = self.user_page("olga", "operator", "--prefix", "/youth/")
        expect(operator.get_by_role("region", name="Now playing").get_by_role("link").first).to_have_text(MARKUP)
        operator.close()

        self.cluster.radioctl("delete-mount", "/youth/live.mp3", "--yes")
        expect(deck).to_contain_text("Playlist music")
        expect(page.get_by_text("This page may be out of date")).to_be_hidden()

        for first in range(0, 300, 100):
            tables = "".join(f'["/station{number}.mp3"]\n' for number in range(first, first + 100))
            self.cluster.radioctl("apply", "--file", "-", stdin=tables)
        expect(page.get_by_text("2 of 302 mounts playing")).to_be_visible()
        expect(rows(page, "Mounts")).to_have_count(10)
        self.check_layout(page, "hundreds")
        page.get_by_role("combobox", name="Mount").select_option("/station250.mp3")
        expect(deck.get_by_role("link").first).to_have_text("/station250.mp3")
        # Only the chosen mount is polled.
        polled = set()
        page.on("request", lambda request: polled.update(re.findall(r"/api/v1/mounts/([^/?]+)", request.url)))
        for _ in range(2):
            with page.expect_response(re.compile("/mounts/station250.mp3$")):
                pass
        self.assertEqual(polled, {"station250.mp3"})


class MountPageTest(OnAirCase):
    def test_tabs_stay_in_view_and_an_icon_replaces_a_broken_cover(self) -> None:
        self.add_playlist("music", ["One", "Two"], seconds=60)
        cover = WEB_FOLDERS["public"] / "cover.png"
        self.cluster.radioctl("library", "edit", "--folder", "music", "--cover", str(cover))
        self.add_mount("/live.mp3", "music")
        page = self.open("mounts", viewport={"width": 1120, "height": 800})
        page.route("**/api/**", lambda it: it.abort() if it.request.resource_type == "image" else it.fallback())
        page.goto(f"{self.cluster.url()}/admin/#/mounts/live.mp3")
        expect(page.locator(".tabs").get_by_role("link", name="Settings")).to_be_in_viewport(ratio=1)
        expect(rows(page, "Queue").first.locator("span.cover")).to_be_visible()


class HelpTest(OnAirCase):
    def test_every_page_of_the_menu_links_to_the_manual(self) -> None:
        self.add_mount("/live.mp3")
        page = self.open("on-air")
        links = page.get_by_role("navigation", name="Main").get_by_role("link")
        help_link, targets = page.get_by_role("main").get_by_role("link", name="Help", exact=True), []
        for link in links.all():
            link.click()
            expect(link).to_have_attribute("aria-current", "page")
            if targets:
                expect(help_link).not_to_have_attribute("href", targets[-1])
            expect(help_link).to_have_attribute("href", re.compile(r"^/static/manual/.+\.html"))
            expect(page.get_by_role("heading", level=1)).not_to_have_text("This page could not be shown")
            targets.append(help_link.get_attribute("href"))
        self.assertGreater(len(set(targets)), 12)
        with page.expect_popup() as popup:
            help_link.click()
        expect(popup.value.locator("body")).to_contain_text(re.compile("manual", re.IGNORECASE))
