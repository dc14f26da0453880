"""Programming a day in the console: playlists' roles and times, the programme, the queue, downloads and spots."""

import datetime
import http.server
import json
import re
import threading
import zoneinfo

import support
import test_library
from playwright.sync_api import expect
from support import MARKUP
from test_library import press


def label(scope, text):
    return scope.get_by_label(text, exact=True)


def rows(page, table):
    return page.get_by_role("table", name=table, exact=True).locator("tbody tr")


class DayCase(test_library.LibraryCase):
    def add_playlist(self, name, titles, seconds=2, **settings):
        """Creates a playlist with a folder of its own."""
        for number, title in enumerate(titles):
            self.add(f"{name}/{number}.flac", title, seconds=seconds)
        self.api("playlists", "POST", {"name": name, "content": {"folders": [name]}, "settings": settings})

    def add_mount(self, name, *playlists, **settings):
        self.api("mounts", "POST", {"name": name, "settings": {"playlist": playlists, **settings}})

    def assert_settings(self, playlist, **expected):
        settings = self.api(f"playlists/{playlist}")["settings"]
        self.assertEqual({field: settings[field] for field in expected}, expected)

    def choose_track(self, page, title):
        press(page.get_by_role("dialog"), "Choose a track")
        picker = page.get_by_role("dialog", name="Choose a track")
        picker.get_by_label("Search tracks").fill(title)
        press(picker, f"Choose Band - {title}")
        expect(picker).to_have_count(0)


class PlaylistTest(DayCase):
    def row(self, page, name):
        return rows(page, "Playlists").filter(has=page.locator("strong", has_text=re.compile(f"^{name}$")))

    def test_daypart_with_a_selection(self):
        self.add("Eighties/a.flac", "Hit", options=("-metadata", "genre=Pop", "-metadata", "date=1984"))
        page = self.open("music/playlist", viewport=support.PHONE)
        label(page, "Name").fill("morning")
        page.locator("summary", has_text="Select by genre").click()
        label(page, "Genres").fill("Pop\nRock")
        label(page, "Years").fill("the eighties")
        label(page, "Take listeners' requests").check()
        label(page, "It is due").select_option("weekly")
        label(page, "End").fill("09:30")
        label(page, "Last date (optional)").fill("2099-03-31")
        press(page, "Create playlist")
        expect(label(page, "Years")).to_have_attribute("aria-invalid", "true")
        self.assert_accessible(page)
        self.assert_fits_the_screen(page)
        label(page, "Years").fill("1980-1989")
        press(page, "Create playlist")
        expect(self.row(page, "morning")).to_contain_text("Mon–Fri 06:00–09:30")
        expect(self.row(page, "morning")).to_contain_text("Until Tue 31 Mar 2099")
        expect(self.row(page, "morning")).to_contain_text("Pop, Rock · 1980-1989")
        self.assert_settings("morning", genres=["Pop", "Rock"], requests=True, last_date="2099-03-31")
        self.assertEqual(self.api("playlists/morning")["track_count"], 1)

        etag = self.api("playlists/morning")["etag"]
        label(page, "Edit morning").click()
        press(page, "Save playlist")
        label(page, "Edit morning").click()
        self.assertEqual(self.api("playlists/morning")["etag"], etag, "saving without an edit changes nothing")
        label(page, "It is due").select_option("always")
        label(page, "Last date (optional)").fill("")
        label(page, "Genres").fill("")
        press(page, "Save playlist")
        expect(self.row(page, "morning")).to_contain_text("Always")
        self.assert_settings("morning", slots=[], last_date=None, genres=[], years="1980-1989")

    def test_each_rule_for_inserts_replaces_the_one_before(self):
        self.add_playlist("spots", ["Shop"], requests=True)
        page = self.open("music/playlists")
        for rule, field, text, summary in (
            ("insert_at_times", "Times of the day", "4:45pm, 7:59:50am", "at 07:59:50, 16:45, on the second"),
            ("jingle_every_songs", "Tracks between inserts", "3", "after every 3 tracks"),
            ("insert_every_ms", "Minutes between inserts", "20", "every 20 min"),
            ("jingle_at_minute", "Minute of the hour", "0", "at minute 0 of each hour"),
            ("insert_at_minutes", "Minutes of each hour", "40, 10", "at minutes 10, 40 of each hour"),
            ("insert_in_clocks", None, None, "where a clock lists it"),
        ):
            label(page, "Edit spots").click()
            label(page, "The tracks are").select_option(rule)
            if field:
                label(page, field).fill(text)
            if rule == "insert_at_times":
                label(page, "Start on the second").check()
            expect(label(page, "Take listeners' requests")).to_be_hidden()
            press(page, "Save playlist")
            expect(self.row(page, "spots").get_by_text(f"Inserts, {summary}", exact=True)).to_be_visible()
        label(page, "Edit spots").click()
        label(page, "The tracks are").select_option("")
        press(page, "Save playlist")
        expect(self.row(page, "spots")).to_contain_text("In order")
        self.assert_settings("spots", insert_in_clocks=False, on_time=False, requests=False)

    def test_playlist_becomes_a_clock_and_back(self):
        self.add_playlist("hits", ["Big"])
        self.add_playlist("ids", ["Station"], insert_in_clocks=True)
        self.add_playlist("hour", ["Old"], genres=["Jazz"])
        page = self.open("music/playlist/hour")
        label(page, "Play").select_option("clock")
        press(page, "Save playlist")
        expect(page.get_by_role("alert")).to_contain_text("A clock needs at least one step")
        for name in ("hits", "hits", "hits", "ids"):
            label(page, "Playlist for the next step").select_option(name)
            press(page, "Add step")
        press(page, "Remove step 1, hits")
        label(page, "Move up step 3, ids").press("Enter")
        expect(label(page, "Move up step 2, ids")).to_be_focused()
        page.keyboard.press("Enter")
        expect(rows(page, "Steps")).to_contain_text(["1. ids", "2. hits", "3. hits"])
        self.assert_accessible(page)
        press(page, "Save playlist")
        expect(self.row(page, "hour")).to_contain_text("Clock of 3 steps")
        self.assert_settings("hour", clock=["ids", "hits", "hits"], genres=[])

        label(page, "Edit hour").click()
        label(page, "Play").select_option("all")
        press(page, "Save playlist")
        expect(self.row(page, "hour")).to_contain_text("In order")
        self.assertEqual(self.api("playlists/hour")["folders"], [""])

    def test_show_has_inserts_or_a_track(self):
        self.add_playlist("evening", ["Lecture"])
        self.cluster.create_mount("/shows.mp3")
        page = self.open("schedule?mount=/shows.mp3")
        dialog = page.get_by_role("dialog")
        press(page, "New show")
        label(dialog, "Name").fill("Late")
        label(dialog, "What plays").select_option("playlist")
        label(dialog, "Playlist").select_option("evening")
        expect(label(dialog, "Play the mount's inserts")).to_be_checked()
        label(dialog, "Play the mount's inserts").uncheck()
        press(dialog, "Create show")
        expect(rows(page, "Shows")).to_contain_text("Playlist evening")
        self.assertIs(self.api("mounts/shows.mp3/shows/Late")["settings"]["inserts"], False)

        press(page, "Edit Late")
        expect(label(dialog, "Play the mount's inserts")).not_to_be_checked()
        label(dialog, "What plays").select_option("track")
        press(dialog, "Save")
        expect(dialog.get_by_role("alert")).to_contain_text("Choose a track first")
        self.choose_track(page, "Lecture")
        self.assert_accessible(page)
        press(dialog, "Save")
        expect(rows(page, "Shows")).to_contain_text("A track of the library")
        settings = self.api("mounts/shows.mp3/shows/Late")["settings"]
        self.assertEqual((settings["track"], settings["playlist"]), (self.track("evening/0.flac")["id"], None))
        press(page, "Edit Late")
        expect(dialog.get_by_role("group", name="Track")).to_contain_text("Band - Lecture")


class ProgrammeViewTest(DayCase):
    ZONE = "Asia/Kolkata"

    def test_day_is_shown_and_pinned_in_the_stations_zone(self):
        self.api("settings/timezone", "PUT", {"value": self.ZONE})
        self.add_playlist("songs", ["One", "Two", MARKUP], seconds=60)
        self.add_playlist("news", ["Bulletin"], insert_at_times=["08:15"], on_time=True)
        self.add_playlist("nothing", [], slots=["Mon-Sun 06:00-07:00"])
        self.add_mount("/day.mp3", "songs", "news", "nothing")
        page = self.open("mounts/day.mp3/programme", timezone_id="America/Los_Angeles")
        # The day after tomorrow stays in range if the station's midnight passes meanwhile.
        date = datetime.datetime.now(zoneinfo.ZoneInfo(self.ZONE)).date() + datetime.timedelta(days=2)
        label(page, "Day").select_option(date.isoformat())
        expect(page.locator("[aria-busy]")).to_have_count(0)
        expect(rows(page, "Problems").filter(has_text="nothing")).to_contain_text("06:0")
        self.assertGreater(len(self.api(f"mounts/day.mp3/programme?date={date}")["entries"]), 1000)
        self.assertLess(page.get_by_role("row").count(), 200, "closed hours have no rows")
        expect(page.get_by_role("table", name="Programme at 00:00", exact=True)).to_be_visible()

        page.locator("summary", has_text="08:00").click()
        bulletin = rows(page, "Programme at 08:00").filter(has_text="Bulletin")
        expect(bulletin).to_contain_text(re.compile("08:1(4:59|5:00).*Insert.*news"))
        expect(page.get_by_role("table", name="Programme at 08:00")).to_contain_text(MARKUP)
        press(page, "Pin a track in this hour, 08:00")
        self.choose_track(page, "Two")
        dialog = page.get_by_role("dialog")
        label(dialog, "Time").fill("09:30:15")
        self.assert_accessible(page)
        press(dialog, "Pin track")
        expect(rows(page, "Programme at 09:00").filter(has_text="Pinned")).to_contain_text("Two")
        expect(bulletin).to_be_visible()
        time = datetime.datetime.combine(date, datetime.time(9, 30, 15), zoneinfo.ZoneInfo(self.ZONE))
        pins = self.api("mounts/day.mp3/queue")["pins"]
        self.assertEqual([pin["time_ms"] for pin in pins], [time.timestamp() * 1000])

        label(page, "Search the programme").fill("pinned")
        expect(page.locator("summary")).to_have_count(1)
        self.assert_accessible(page)
        page.set_viewport_size(support.PHONE)
        self.assert_fits_the_screen(page)
        press(page, "Unpin Band - Two")
        expect(page.get_by_text("Nothing matches").locator("visible=true")).to_be_visible()
        self.assertEqual(self.api("mounts/day.mp3/queue")["pins"], [])

    def test_mount_without_playlists_says_what_to_do(self):
        self.cluster.create_mount("/live.mp3")
        page = self.open("mounts/live.mp3/programme")
        expect(page.get_by_role("alert").get_by_role("link", name="Open Playlists of /live.mp3")).to_be_visible()


class QueueTest(DayCase):
    def test_songs_move_by_keyboard_and_pins_and_requests_are_removed(self):
        self.add_playlist("rotation", [f"Song {letter}" for letter in "ABCDEFGHIJKL"], seconds=240, requests=True)
        self.add_mount("/queue.mp3", "rotation", shortcode="queue")
        page = self.open("mounts/queue.mp3/playlists")
        expect(rows(page, "Queue").first).to_contain_text("Playing")
        titles = rows(page, "Queue").locator("strong")
        _, first, second, third = titles.all_inner_texts()[:4]

        label(page, f"Move up Band - {third}").first.press("Enter")
        expect(titles.nth(2)).to_have_text(third)
        expect(rows(page, "Queue").nth(2).get_by_role("button", name="Move up")).to_be_focused()
        page.keyboard.press("Enter")
        expect(titles.nth(1)).to_have_text(third)
        expect(rows(page, "Queue").nth(1).get_by_role("button", name="Move up")).to_be_disabled()
        label(page, f"Move down Band - {first}").first.click()
        expect(titles.nth(3)).to_have_text(first)
        upcoming = self.api("mounts/queue.mp3/queue")["upcoming"]
        self.assertEqual([entry["title"] for entry in upcoming[:3]], [third, second, first])

        press(page, "Pin a track")
        self.choose_track(page, "Song K")
        dialog = page.get_by_role("dialog")
        label(dialog, "Date").fill("2020-01-01")
        press(dialog, "Pin track")
        expect(dialog.get_by_role("alert")).to_contain_text("time has passed")
        label(dialog, "Date").fill(str(datetime.date.today() + datetime.timedelta(days=3)))
        label(dialog, "Start on the second").uncheck()
        press(dialog, "Pin track")
        expect(rows(page, "Pinned tracks")).to_contain_text("after the track")

        songs = json.loads(self.cluster.request("/api/station/queue/requests")[2])
        wanted = next(song for song in songs if song["song"]["title"] == "Song L")
        status, _, body = self.cluster.request(f"/api/station/queue/request/{wanted['request_id']}", method="POST")
        self.assertEqual(status, 200, body)
        expect(rows(page, "Listeners' requests")).to_contain_text("Band - Song L")
        self.assert_accessible(page)
        press(page, "Remove the request for Band - Song L")
        expect(page.get_by_role("heading", name="Listeners' requests")).to_be_hidden()
        press(page, "Remove the pin of Band - Song K")
        expect(page.get_by_role("heading", name="Pinned tracks")).to_be_hidden()
        queue = self.api("mounts/queue.mp3/queue")
        self.assertEqual((queue["pins"], queue["listener_requests"]), ([], []))


class Provider(http.server.BaseHTTPRequestHandler):
    """Serves its server's `file`, or fails if that is None."""

    def do_GET(self):
        file = self.server.file
        self.send_response(503 if file is None else 200)
        self.send_header("Content-Length", str(len(file or b"")))
        self.end_headers()
        self.wfile.write(file or b"")

    def log_message(self, *_):
        pass


class DownloadsTest(DayCase):
    def test_download_is_added_checked_edited_and_deleted(self):
        provider = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Provider)
        provider.file = self.generate("first.mp3", "sine=440:d=3")
        threading.Thread(target=provider.serve_forever, daemon=True).start()
        self.addCleanup(provider.server_close)
        self.addCleanup(provider.shutdown)
        page = self.open("music/downloads")
        dialog, row = page.get_by_role("dialog"), rows(page, "Downloads")

        press(page, "Add download")
        label(dialog, "URL").fill("news.mp3")
        label(dialog, "Path in the library").fill("News/<b>.mp3")
        label(dialog, "Maximum age").fill("2h")
        label(dialog, "Allow private addresses").check()
        press(dialog, "Add and fetch")
        expect(label(dialog, "URL")).to_have_attribute("aria-invalid", "true")
        self.assert_accessible(page)
        label(dialog, "URL").fill(f"http://desk:hunter2@127.0.0.1:{provider.server_port}/news.mp3")
        press(dialog, "Add and fetch")
        expect(row).to_contain_text("Fresh")
        expect(row).not_to_contain_text("hunter2")
        first = self.track("News/<b>.mp3")

        provider.file = None
        press(page, "Check now News/<b>.mp3")
        expect(row).to_contain_text(re.compile("The last check failed.*503.*Not updated"))
        self.assert_accessible(page)
        provider.file = self.generate("second.mp3", "sine=550:d=5")
        press(page, "Check now News/<b>.mp3")
        expect(row).not_to_contain_text("failed")
        second = self.track("News/<b>.mp3")
        self.assertEqual((second["id"], second["bytes"]), (first["id"], len(provider.file)))

        press(page, "Edit News/<b>.mp3")
        label(dialog, "Times of the day").fill("5:50")
        press(dialog, "Save")
        expect(row).to_contain_text("Checked every 15 min, and at 05:50")
        press(page, "Delete News/<b>.mp3")
        press(dialog, "Delete download")
        expect(page.get_by_text("No downloads yet")).to_be_visible()
        self.assertEqual(self.track("News/<b>.mp3")["id"], first["id"])


class SpotsTest(DayCase):
    def test_missed_airing_shows_its_reason(self):
        self.cluster.create_mount("/missed.mp3")
        missed = {"time_ms": 1_800_000_000_000, "due_ms": 1_800_000_000_000, "length_ms": 0, "listeners": None}
        missed |= {"state": "missed", "reason": "a DJ was on air", "playlist": "news"}
        missed |= dict.fromkeys(("clock", "track", "title", "recording"), "")
        total = {"playlist": "news", "track": "", "title": "", "aired": 0, "cut": 0, "missed": 1, "listeners": 0}
        report = {"items": [missed], "total": 1, "next_cursor": None, "spots": [total], "coverage": {"warnings": []}}
        page = self.open("statistics/spots?mount=/missed.mp3")
        expect(page.get_by_text("No such airings in this period")).to_be_visible()
        # A real airing counts as missed only after it can no longer play.
        page.route(re.compile("/spots.*only_problems=true"), lambda route: route.fulfill(json=report))
        label(page, "Result").select_option("problems")
        expect(rows(page, "Airings")).to_contain_text(re.compile("news.*Missed.*A DJ was on air"))
        expect(rows(page, "Totals")).to_contain_text("Missed airings")
        self.assert_accessible(page)
