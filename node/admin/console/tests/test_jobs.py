"""A new station's daily jobs, done in the console alone. The only command prints the owner's first login link."""

import csv
import datetime
import http.server
import re
import subprocess
import threading
import zoneinfo
from pathlib import Path

import support
import test_day
import test_dj_show
import test_stations
import test_timeline
from playwright.sync_api import expect
from support import eventually
from test_day import label, rows
from test_library import choose, named, press

MOUNT = "/radio.mp3"
TRACKS = 40
# At any time, it is afternoon in one of these zones. The morning's playlist then does not disturb the other jobs.
ZONES = ("Europe/Berlin", "Asia/Dhaka", "Pacific/Auckland", "Pacific/Honolulu", "America/Chicago", "America/Sao_Paulo")
FEED = """<?xml version="1.0"?><rss version="2.0"><channel><title>Partner</title><item><title>Garden hour</title>
<guid>1</guid><pubDate>{date:%a, %d %b %Y %H:%M:%S} GMT</pubDate><enclosure url="{url}" type="audio/mpeg" length="1"/>
</item></channel></rss>"""


class JobsTest(test_day.DayCase):
    def test_each_job_is_done_without_a_command(self) -> None:
        self.page = self.open("settings")
        self.dialog = self.page.get_by_role("dialog")
        self.set_up_the_station()
        self.fix_the_tags_of_all_tracks()
        self.set_a_cue_point_and_a_cover()
        self.make_a_playlist_by_rule()
        self.book_a_spot()
        self.play_other_music_in_the_morning()
        self.air_hourly_news()
        self.air_a_show_from_a_feed()
        self.check_tomorrow()
        self.take_a_request()
        self.restore_one_track()
        self.prove_the_spot()
        test_dj_show.make_a_show(self, self.page, MOUNT, "Pop 07")
        password = self.add_a_mount_for_the_studio()
        test_timeline.find_why_the_station_was_silent(self, self.page, "/studio.mp3", password)
        test_stations.add_second_station(self, self.page)

    def follow(self, *links: str) -> None:
        """Opens a page of the menu, and then follows links within the page."""
        self.page.get_by_role("navigation", name="Main").get_by_role("link", name=links[0], exact=True).click()
        for link in links[1:]:
            self.page.get_by_role("main").get_by_role("link", name=link, exact=True).first.click()

    def make_folder(self, name: str, count: int, seconds: int) -> Path:
        folder, command = self.cluster.folder / name, ["ffmpeg", "-v", "error"]
        folder.mkdir()
        command += ["-f", "lavfi", "-i", f"sine=440:d={seconds}:r=8000"]
        for number in range(1, count + 1):
            command += ["-metadata", f"title={name} {number:02}", "-metadata", "artist=Band", folder / f"{number}.flac"]
        subprocess.run(command, check=True)
        return folder

    def serve(self, content: bytes) -> str:
        """Starts a publisher's web server with one file, and returns its URL."""
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), test_day.Provider)
        server.file = content
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}/latest"

    def start_playlist(self, name: str, folder: str = "") -> None:
        self.follow("Music", "Playlists", "New playlist")
        label(self.page, "Name").fill(name)
        if folder:
            label(self.page, "Play").select_option("some")
            press(self.page, "Add a folder")
            self.dialog.get_by_role("button", name=re.compile(rf"^{folder} \d")).click()
            press(self.dialog, "Add folder")
            expect(rows(self.page, "Chosen folders")).to_contain_text(folder)

    def put_on_air(self, name: str) -> None:
        press(self.page, "Create playlist")
        press(self.page, f"Put on mount: {name}")
        press(self.dialog, "Put on mount")
        expect(rows(self.page, "Playlists").filter(has=label(self.page, f"Edit {name}"))).to_contain_text(MOUNT)

    def add_download(self, url: str, path: str) -> None:
        self.follow("Music", "Downloads")
        press(self.page, "Add download")
        label(self.dialog, "URL").fill(url)
        label(self.dialog, "Path in the library").fill(path)
        label(self.dialog, "Allow private addresses").check()
        press(self.dialog, "Add and fetch")
        expect(rows(self.page, "Downloads").filter(has_text=path)).to_contain_text("Fresh")

    def set_up_the_station(self) -> None:
        page = self.page
        self.zone = next(it for it in map(zoneinfo.ZoneInfo, ZONES) if 12 <= datetime.datetime.now(it).hour < 19)
        press(page, "Edit Time zone")
        self.dialog.get_by_role("combobox").select_option(self.zone.key)
        press(self.dialog, "Save")
        expect(page.get_by_text("Saved “Time zone”.")).to_be_visible()

        self.follow("Mounts", "New mount")
        label(page, "Path").fill(MOUNT)
        label(page, "The audio comes from").select_option("playlists")
        press(page, "Create mount")
        page.get_by_role("main").get_by_role("link", name="Settings", exact=True).click()
        label(page, "Keep recordings for").fill("1h")
        press(page, "Save settings")
        expect(page.get_by_text("Saved the settings.")).to_be_visible()

        self.follow("Music")
        for name, count, seconds in (("Pop", TRACKS, 20), ("Calm", 2, 60), ("Bakery", 1, 3)):
            choose(page, "Choose folder", self.make_folder(name, count, seconds))
            expect(page.get_by_role("button", name=f"{name} {count}", exact=True)).to_be_visible(timeout=120_000)
            press(page, "Clear results")

    def fix_the_tags_of_all_tracks(self) -> None:
        press(self.page, f"Pop {TRACKS}")
        self.page.get_by_label(f"Select all {TRACKS}").click()
        press(self.page.get_by_role("group", name="Selection"), "Edit")
        label(self.dialog, "Genre").fill("Synthpop")
        label(self.dialog, "Year").fill("1984")
        press(self.dialog, "Save")
        expect(rows(self.page, "Tracks").filter(has_text="Synthpop · 1984")).to_have_count(TRACKS)

    def set_a_cue_point_and_a_cover(self) -> None:
        page = self.page
        page.get_by_role("link", name="Pop 01").click()
        page.get_by_role("textbox", name="Start", exact=True).fill("0:02")
        press(page, "Save cue points")
        expect(page.get_by_text("Saved the cue points.")).to_be_visible()
        cover, source = page.get_by_role("region", name="Cover").locator("img"), ""
        for colour in ("red", "blue"):
            picture = self.generate("cover.png", f"color={colour}:s=300x300", "-frames:v", "1")
            choose(page, re.compile("Upload a.* cover"), named("cover.png", picture))
            expect(cover).not_to_have_attribute("src", source)
            source = cover.get_attribute("src")
        page.reload()
        expect(page.get_by_role("slider", name="Start")).to_have_attribute("aria-valuetext", "0:02.0")
        expect(cover).to_have_attribute("src", source)

    def make_a_playlist_by_rule(self) -> None:
        self.start_playlist("eighties")
        self.page.locator("summary", has_text="Select by genre").click()
        label(self.page, "Years").fill("1980-1989")
        label(self.page, "Take listeners' requests").check()
        self.put_on_air("eighties")
        expect(rows(self.page, "Playlists")).to_contain_text(str(TRACKS))

    def book_a_spot(self) -> None:
        self.start_playlist("sponsor", "Bakery")
        label(self.page, "The tracks are").select_option("jingle_every_songs")
        label(self.page, "Tracks between inserts").fill("1")
        self.put_on_air("sponsor")

    def play_other_music_in_the_morning(self) -> None:
        self.start_playlist("morning", "Calm")
        label(self.page, "It is due").select_option("weekly")
        for day in ("Saturday", "Sunday"):
            self.page.get_by_label(day).check()
        label(self.page, "End").fill("10:00")
        label(self.page, "Pause the other playlists").check()
        self.put_on_air("morning")

    def air_hourly_news(self) -> None:
        bulletin = self.generate("news.mp3", "sine=550:d=5", "-metadata", "title=News")
        self.add_download(self.serve(bulletin), "News/now.mp3")
        self.start_playlist("news", "News")
        label(self.page, "The tracks are").select_option("jingle_at_minute")
        label(self.page, "Minute of the hour").fill("0")
        self.put_on_air("news")

    def air_a_show_from_a_feed(self) -> None:
        tags = ("-metadata", "title=Garden hour", "-metadata", "artist=Band")
        episode = self.generate("show.mp3", "sine=660:d=30", *tags)
        feed = FEED.format(date=datetime.datetime.now(datetime.UTC), url=self.serve(episode))
        self.add_download(self.serve(feed.encode()), "Partners/garden.mp3")
        self.follow("Schedule")
        self.page.get_by_role("button", name="New show").first.click()
        label(self.dialog, "Name").fill("Gardening")
        for box in self.dialog.get_by_role("checkbox", name=re.compile("day$")).all():
            box.check()
        self.dialog.get_by_role("textbox", name="Start", exact=True).fill("11:10")
        self.dialog.get_by_role("textbox", name="End", exact=True).fill("11:30")
        label(self.dialog, "What plays").select_option("track")
        self.choose_track(self.page, "Garden hour")
        press(self.dialog, "Create show")
        expect(rows(self.page, "Shows")).to_contain_text("Gardening")

    def check_tomorrow(self) -> None:
        page, tomorrow = self.page, datetime.datetime.now(self.zone).date() + datetime.timedelta(days=1)
        self.follow("Mounts", MOUNT, "Programme")
        label(page, "Day").select_option(tomorrow.isoformat())
        expect(page.locator("[aria-busy]")).to_have_count(0)
        for hour in ("07:00", "11:00"):
            page.locator("summary", has_text=hour).click()
        morning, noon = (page.get_by_role("table", name=f"Programme at {hour}") for hour in ("07:00", "11:00"))
        for table, titles in ((morning, ("Calm 01", "Bakery 01", "News")), (noon, ("Pop ", "Garden hour", "News"))):
            for title in titles:
                expect(table).to_contain_text(title)
        expect(morning).not_to_contain_text("Pop ")

    def take_a_request(self) -> None:
        listener = self.new_page(support.PHONE)
        listener.goto(self.cluster.url())
        panel = listener.get_by_role("region", name="Request a song")
        # A track that has just played, or is about to, cannot be requested.
        for number in range(1, TRACKS + 1):
            title = f"Pop {number:02}"
            panel.get_by_role("searchbox").fill(title)
            panel.get_by_role("searchbox").press("Enter")
            with listener.expect_response(lambda it: it.request.method == "POST") as response:
                panel.get_by_role("button", name=f"Request: Band - {title}").click()
            if response.value.ok:
                break
        expect(panel).to_contain_text("Thank you!")
        self.follow("Mounts", MOUNT, "Playlists")
        waiting = rows(self.page, "Listeners' requests").or_(rows(self.page, "Queue").filter(has_text="Request"))
        expect(waiting.first).to_contain_text(title)
        listener.close()

    def restore_one_track(self) -> None:
        page = self.page
        self.follow("Music")
        press(page, "Calm 2")
        page.get_by_label("Select all 2").click()
        press(page.get_by_role("group", name="Selection"), "Delete")
        press(self.dialog, "Delete")
        press(page.get_by_role("dialog", name="This change does more"), "Make the change")
        expect(page.get_by_text("This folder has no tracks")).to_be_visible()
        self.follow("Bin")
        press(page, "Restore: Track Calm/1.flac")
        press(self.dialog, "Restore")
        expect(rows(page, "Deleted items")).to_contain_text(["Calm/2.flac"])
        self.follow("Music")
        press(page, "Calm 1")
        expect(rows(page, "Tracks")).to_have_text([re.compile("Calm 01")])

    def add_a_mount_for_the_studio(self) -> str:
        """Returns its encoder's password."""
        self.follow("Mounts", "New mount")
        label(self.page, "Path").fill("/studio.mp3")
        press(self.page, "Create mount")
        return self.page.get_by_role("group", name="Password", exact=True).locator("code").inner_text()

    def prove_the_spot(self) -> None:
        page = self.page
        self.follow("Statistics", "Spots")
        listen = page.get_by_role("button", name="Listen to the recording")

        def is_recorded() -> bool:
            page.reload()
            expect(page.get_by_role("heading", level=1)).to_have_text("Statistics")
            return listen.count() > 1

        support.wait_until("two airings are logged and recorded", is_recorded, 3 * support.TIMEOUT_S, interval_s=2)
        label(page, "Playlist").select_option("sponsor")
        label(page, "Period").select_option("month")
        expect(page.locator("[aria-busy]")).to_have_count(0)
        self.assertIn("playlist=sponsor", page.url)
        expect(rows(page, "Totals")).to_contain_text("Bakery 01")
        expect(rows(page, "Airings").first).to_contain_text("Aired")
        self.assert_accessible(page)

        listen.first.click()
        eventually("the recording plays", lambda: page.locator("audio").evaluate("it => it.played.length"))
        press(self.dialog, "Done")
        with page.expect_download() as download:
            press(page, "Download CSV")
        self.assertRegex(download.value.suggested_filename, r"^spots_radio.*\.csv$")
        first = next(csv.DictReader(Path(download.value.path()).read_text().splitlines()))
        self.assertEqual((first["state"], first["playlist"], first["title"]), ("aired", "sponsor", "Band - Bakery 01"))
        page.get_by_role("link", name="Play log").click()
        expect(rows(page, "Plays").last).to_contain_text("eighties")
