"""The library in the console: folders, selections, imports, a track's page, and uploads that outlive their page."""

import json
import subprocess
from urllib.parse import quote

import support
from playwright.sync_api import expect
from support import MARKUP, eventually

# Records when each excerpt starts, where in its file, and for how long.
WATCH_PLAYBACK = """() => {
  const start = AudioBufferSourceNode.prototype.start;
  window.excerpts = [];
  AudioBufferSourceNode.prototype.start = function (...times) { excerpts.push(times); start.apply(this, times); };
}"""


def press(scope, name):
    scope.get_by_role("button", name=name, exact=True).click()


def choose(page, button, files):
    with page.expect_file_chooser() as chooser:
        press(page, button)
    chooser.value.set_files(files)


def named(name, content):
    return {"name": name, "mimeType": "application/octet-stream", "buffer": content}


class LibraryCase(support.BrowserTest):
    """Each test keeps to folders of its own."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.login = cls.cluster.log_in()

    def api(self, path, method="GET", body=None):
        content = None if body is None else json.dumps(body).encode()
        headers = self.login | support.JSON | {"Autoradio-Confirm": "yes"}
        status, _, reply = self.cluster.request(f"/api/v1/{path}", 1, method, headers, content)
        self.assertLess(status, 300, reply)
        return json.loads(reply)

    def track(self, path):
        return self.api(f"tracks/{quote(path, safe='')}")

    def generate(self, name, source, *options):
        file = self.cluster.folder / name
        subprocess.run(["ffmpeg", "-v", "error", "-y", "-f", "lavfi", "-i", source, *options, file], check=True)
        return file.read_bytes()

    def add(self, path, title, seconds=2, artist="Band", source=None, options=()):
        tags = ["-metadata", f"title={title}", "-metadata", f"artist={artist}"]
        source = source or f"sine=440:d={seconds}:r=22050"
        content = self.generate(f"generated.{path.rsplit('.')[-1]}", source, *tags, *options)
        return self.cluster.add_track(path, content, self.login)

    def open(self, route, **options):
        page = self.owner_page(**options)
        expect(page.get_by_role("heading", name="On air", exact=True)).to_be_visible()
        page.goto(f"{self.cluster.url()}/admin/#/{route}")
        return page

    def log_in(self, page, name, password):
        page.get_by_label("User name").fill(name)
        page.get_by_label("Password").fill(password)
        press(page, "Log in")

    def add_user(self, name, role="owner"):
        return name, self.cluster.radioctl_json("user", "add", name, "--role", role)["user"]["password"]

    def assert_fits_the_screen(self, page):
        self.assertLessEqual(page.evaluate("document.documentElement.scrollWidth"), page.viewport_size["width"])


class BrowsingTest(LibraryCase):
    def test_folders_sorting_and_renaming(self):
        self.add("Jazz/Live & <b>/1.flac", "Zebra", seconds=3)
        self.add("Jazz/Live & <b>/2.flac", "Apple", seconds=5)
        self.add("Jazz/3.flac", "Mango", seconds=4)
        self.api("playlists", "POST", {"name": "live", "content": {"folders": ["Jazz/Live & <b>"]}})
        page = self.open("music")
        tree, dialog = page.get_by_role("navigation", name="Folders"), page.get_by_role("dialog")
        titles = page.get_by_role("table", name="Tracks").get_by_role("link")
        press(tree, "Jazz 3")
        expect(titles).to_have_text(["Mango", "Zebra", "Apple"])
        press(page, "Title")
        expect(titles).to_have_text(["Apple", "Mango", "Zebra"])
        press(page, "Title")
        expect(titles).to_have_text(["Zebra", "Mango", "Apple"])
        expect(page.get_by_role("columnheader", name="Title")).to_have_attribute("aria-sort", "descending")
        page.get_by_label("Sort by").select_option("-length")
        expect(titles).to_have_text(["Apple", "Mango", "Zebra"])
        self.assert_accessible(page)

        # A selection does not follow into another folder.
        page.get_by_label("Select Band - Mango").check()
        press(tree, "Live & <b> 2")
        expect(page.get_by_label("Select all 2")).not_to_be_checked()
        titles.first.click()
        expect(page.get_by_role("heading", level=1)).to_have_text("Band - Apple")
        page.go_back()
        expect(titles).to_have_text(["Apple", "Zebra"])

        press(page, "Move or rename folder")
        expect(dialog.get_by_label("New path")).to_have_value("Jazz/Live & <b>")
        dialog.get_by_label("New path").fill("/Jazz/Concerts/")
        press(dialog, "Save")
        expect(tree.get_by_role("button", name="Concerts 2")).to_have_attribute("aria-current", "true")
        expect(tree).not_to_contain_text("Live")
        expect(titles).to_have_text(["Apple", "Zebra"])
        self.assertEqual(self.api("playlists/live")["folders"], ["Jazz/Concerts"])

    def test_selected_tracks_are_edited_listed_moved_given_and_deleted(self):
        ids = [self.add(f"Pop/{n}.flac", f"Hit {n}", artist=f"Singer {n}")["id"] for n in range(1, 5)]
        self.cluster.create_mount("/pop.mp3")
        self.api("playlists", "POST", {"name": "hits", "content": {"tracks": ids[:1]}})
        page = self.open("music?folder=Pop", viewport=support.PHONE, color_scheme="dark")
        dialog, bar = page.get_by_role("dialog"), page.get_by_role("group", name="Selection")

        def act(action, last):
            page.get_by_label("Select Singer 1").check()
            page.get_by_label(f"Select Singer {last}").click(modifiers=["Shift"])
            expect(bar.get_by_role("status")).to_have_text(f"{last} selected")
            press(bar, action)

        act("Edit", 3)
        expect(dialog.get_by_label("Artist", exact=True)).to_have_attribute("placeholder", "Several values")
        dialog.get_by_label("Album").fill(MARKUP)
        dialog.get_by_label("Year").fill("1984")
        self.assert_accessible(page)
        press(dialog, "Save")
        expect(page.get_by_role("row").filter(has_text=MARKUP)).to_have_count(3)
        self.assert_fits_the_screen(page)
        track = self.track(ids[1])
        self.assertEqual((track["artist"], track["year"]), ("Singer 2", 1984))
        self.assertCountEqual(track["edited"], ["album", "year"])

        # Somebody else adds a track between the console's read and its write.
        def interfere(route):
            if route.request.method == "PATCH" and ids[3] not in self.api("playlists/hits")["tracks"]:
                self.api("playlists/hits", "PATCH", {"content": {"tracks": [ids[0], ids[3]]}})
            route.fallback()

        page.route("**/playlists/hits", interfere)
        act("Add to playlist", 3)
        dialog.get_by_label("Playlist", exact=True).select_option("hits")
        press(dialog, "Add")
        expect(page.get_by_text("Added 2 tracks to hits. It already had the others.")).to_be_visible()
        self.assertEqual(self.api("playlists/hits")["tracks"], [ids[0], ids[3], ids[1], ids[2]])

        act("Move", 2)
        folder = dialog.get_by_label("Folder", exact=True)
        press(dialog, "All music")
        expect(folder).to_have_value("")
        folder.fill("Pop/Old")
        press(dialog, "Move")
        expect(page.get_by_role("button", name="Old 2")).to_be_visible()
        self.assertEqual(self.track(ids[0])["paths"], ["Pop/Old/1.flac"])

        act("Give to mount", 2)
        dialog.get_by_label("Belongs to").select_option("/pop.mp3")
        press(dialog, "Save")
        expect(dialog.get_by_role("alert")).to_contain_text("hits would lose")
        self.cluster.radioctl("playlist", "delete", "hits", "--yes")
        press(dialog, "Save")
        expect(page.get_by_text("Only for /pop.mp3")).to_have_count(2)

        page.get_by_label("Select all 4").click()
        expect(bar.get_by_role("status")).to_have_text("4 selected")
        self.assert_accessible(page)
        press(bar, "Delete")
        press(dialog, "Delete")
        expect(page.get_by_text("This folder has no tracks")).to_be_visible()

    def test_import_matches_legacy_names_and_names_what_is_left_out(self):
        ids = [self.add(path, path)["id"] for path in ("Import/Звезда.flac", "Import/two words.flac")]
        lines = ["#EXTM3U", "file:///home/me/Import/two%20words.flac", "D:\\Music\\Import\\Звезда.flac", "gone.mp3"]
        page = self.open("music/playlists")
        dialog = page.get_by_role("dialog")
        press(page, "Import M3U or PLS")
        dialog.get_by_label("M3U or PLS file").set_input_files(named("Party.m3u", b"gone.mp3"))
        press(dialog, "Import")
        expect(dialog.get_by_role("alert")).to_contain_text("No entry matches")
        dialog.get_by_label("M3U or PLS file").set_input_files(named("Party.m3u", "\r\n".join(lines).encode("cp1251")))
        self.assert_accessible(page)
        press(dialog, "Import")
        expect(dialog.get_by_text("Imported 2 tracks into Party.")).to_be_visible()
        expect(page.get_by_role("group", name="Warnings")).to_contain_text("gone.mp3")
        press(dialog, "Done")
        self.assertEqual(self.api("playlists/Party")["tracks"], ids[::-1])

        # These entries do not fit into one request.
        entries = "".join(f"File{n}=/{'long/' * 40}Import/Звезда.flac\n" for n in range(1, 1501))
        press(page, "Import M3U or PLS")
        long_list = named("a.pls", f"[playlist]\n{entries}".encode("utf-16"))
        dialog.get_by_label("M3U or PLS file").set_input_files(long_list)
        dialog.get_by_label("Playlist", exact=True).select_option("Party")
        dialog.get_by_label("Replace its tracks").check()
        press(dialog, "Import")
        expect(page.get_by_text("Imported 1,500 tracks into Party.")).to_be_visible()
        self.assertEqual(self.api("playlists/Party")["tracks"], ids[:1] * 1500)


class TrackPageTest(LibraryCase):
    def test_cue_points_are_set_heard_saved_and_reset(self):
        hidden_song = "sine=330:d=80:r=22050,volume=0:enable='between(t,20,50)',afade=out:st=70:d=10"
        track = self.add("Cues/1.flac", MARKUP, source=hidden_song)
        self.add("Cues/2.flac", "Follower", seconds=30)
        page = self.open(f"music/track/{track['id']}")
        start, end = (page.get_by_role("slider", name=name) for name in ("Start", "End"))
        fields = {name: page.get_by_role("textbox", name=name, exact=True) for name in ("Start", "Segue point", "End")}
        expect(page.get_by_text("Long silences")).to_be_visible()
        outline = page.get_by_role("img", name="Waveform").locator("path")
        eventually("the waveform is drawn", lambda: outline.evaluate("it => it.getBBox().height") > 1)
        self.assert_accessible(page)

        plot, handle = page.get_by_role("img", name="Waveform").bounding_box(), start.bounding_box()
        page.mouse.move(handle["x"] + 5, handle["y"] + 5)
        page.mouse.down()
        page.mouse.move(handle["x"] + 5 + plot["width"] / 8, handle["y"] + 40, steps=4)
        page.mouse.up()
        self.assertAlmostEqual(float(start.get_attribute("aria-valuenow")), 10, delta=0.3)
        for key in ("Home", "PageUp", "ArrowRight", "Shift+ArrowRight"):
            start.press(key)
        expect(fields["Start"]).to_have_value("0:01.11")

        fields["End"].fill("1:10")
        fields["Segue point"].fill("0:10")
        press(page, "Save cue points")
        expect(page.get_by_role("alert").first).to_contain_text("Segue point must be a time from")
        fields["Segue point"].fill("1:06.5")
        page.get_by_label("Gain in dB").fill("-2.5")
        press(page, "Ending")
        expect(start).to_be_hidden()
        expect(end).to_have_attribute("aria-valuetext", "1:10.0")

        page.evaluate(WATCH_PLAYBACK)
        expect(page.get_by_text("Next: Band - Follower")).to_be_visible()
        press(page, "Play the segue")
        ending, beginning = eventually("both tracks are scheduled", lambda: page.evaluate("excerpts"))
        self.assertAlmostEqual(ending[1] + beginning[0] - ending[0], 66.5)
        self.assertAlmostEqual(ending[1] + ending[2], 70)
        press(page, "Stop")
        self.add("Other/3.flac", "Chosen", seconds=1)
        press(page, "Choose the next track")
        page.get_by_label("Search tracks").fill("Chosen")
        press(page, "Choose Band - Chosen")
        expect(page.get_by_text("Next: Band - Chosen")).to_be_visible()
        press(page, "Play the segue")
        eventually("the chosen track is scheduled", lambda: page.evaluate("excerpts[3]?.[2] <= 1"))

        press(page, "Save cue points")
        expect(page.get_by_text("Saved the cue points.")).to_be_visible()
        names = ("start_ms", "segue_ms", "end_ms", "gain_db")
        self.assertEqual([self.track(track["id"])[name] for name in names], [1110, 66500, 70000, -2.5])
        press(page, "Use the measured values")
        expect(page.get_by_label("Gain in dB")).to_have_value("0")
        self.assertEqual(self.track(track["id"])["edited"], [])

    def test_tags_and_a_large_cover_on_a_phone(self):
        track = self.add("Covers/jingle.flac", "Jingle", seconds=1)
        page = self.open(f"music/track/{track['id']}", viewport=support.PHONE, color_scheme="dark")
        page.get_by_label("Composer").fill("Clara")
        page.get_by_label("Title").fill("Station ID")
        press(page, "Save tags")
        expect(page.get_by_role("heading", level=1)).to_have_text("Band - Station ID")
        self.assertEqual(sorted(self.track(track["id"])["edited"]), ["composer", "title"])

        choose(page, "Upload a cover", named("notes.png", b"no picture"))
        expect(page.get_by_text("cannot read the picture")).to_be_visible()
        picture = self.generate("large.bmp", "testsrc=s=5000x1000", "-frames:v", "1")
        choose(page, "Upload a cover", named("large.bmp", picture))
        cover = page.get_by_role("region", name="Cover").locator("img")
        cover.scroll_into_view_if_needed()
        eventually("the cover is shown", lambda: cover.evaluate("it => it.naturalWidth"))
        self.assert_accessible(page)
        self.assert_fits_the_screen(page)
        press(page, "Remove the uploaded cover")
        expect(cover).to_have_count(0)

    def test_viewer_sees_a_track_and_changes_nothing(self):
        self.add("Viewed/1.flac", "Viewed")
        page = self.new_page()
        page.goto(f"{self.cluster.url()}/admin/#/music?folder=Viewed")
        self.log_in(page, *self.add_user("vera", "viewer"))
        expect(page.get_by_role("link", name="Viewed")).to_be_visible()
        expect(page.get_by_role("checkbox")).to_have_count(0)
        page.get_by_role("link", name="Viewed").click()
        expect(page.get_by_role("slider", name="Start")).to_have_attribute("aria-readonly", "true")
        expect(page.get_by_role("textbox")).to_have_count(0)
        expect(page.get_by_text("Your role cannot load the audio")).to_be_visible()
        self.assert_accessible(page)

    def test_cue_points_work_without_a_waveform(self):
        long = self.add("Odd/long.flac", "Long", source="sine=440:d=1210:r=8000")
        undecodable = self.add("Odd/apple.m4a", "Apple", seconds=5, options=("-c:a", "alac"))
        for track, text in ((long, "too large for a waveform"), (undecodable, "cannot decode the format")):
            page = self.open(f"music/track/{track['id']}")
            expect(page.get_by_text(text)).to_be_visible()
            page.get_by_role("textbox", name="Start").fill("2")
            page.keyboard.press("Enter")
            expect(page.get_by_text("Saved the cue points.")).to_be_visible()
            self.assertEqual(self.track(track["id"])["start_ms"], 2000)


class UploadTest(LibraryCase):
    def interrupt_upload(self, user, name, seconds):
        """Ends the session in the middle of an upload, while another page is shown. Also returns the later requests."""
        page, held, later = self.new_page(), [], []
        page.goto(f"{self.cluster.url()}/admin/#/music")
        self.log_in(page, *user)
        page.route(lambda url: "offset=1048576" in url, lambda route: held.append(route), times=1)
        choose(page, "Choose files", named(name, support.noise_wav(seconds)))
        expect(page.get_by_text("1 MB of")).to_be_visible()
        page.get_by_role("link", name="On air", exact=True).click()
        expect(page.get_by_text("Uploading music.")).to_be_visible()
        self.assert_accessible(page)
        page.context.clear_cookies()
        expect(page.get_by_text("Log in again to continue your upload.")).to_be_visible()
        with page.expect_response(lambda response: "offset=1048576" in response.url):
            held[0].continue_()
        page.on("request", lambda request: "offset=" in request.url and later.append(request.url))
        return page, later

    def test_upload_continues_on_other_pages_and_after_a_new_login(self):
        user = self.add_user("uma")
        page, later = self.interrupt_upload(user, "resumed.wav", seconds=20)
        self.log_in(page, *user)
        page.get_by_role("link", name="Show the details").click()
        expect(page.get_by_role("region", name="Add music")).to_contain_text("Added 1 track.")
        self.assertEqual([url for url in later if "offset=0" in url], [])

    def test_upload_does_not_continue_for_another_person(self):
        page, later = self.interrupt_upload(self.add_user("ann"), "dropped.wav", seconds=21)
        self.log_in(page, *self.add_user("bob"))
        page.get_by_role("link", name="Music", exact=True).click()
        expect(page.get_by_role("heading", name="All music")).to_be_visible()
        self.assertEqual(later, [])

    def test_replaced_and_skipped_files_are_named(self):
        news = self.cluster.add_track("Daily/News/news.wav", support.noise_wav(2), self.login)
        self.cluster.add_track("Daily/News/same.wav", support.noise_wav(3), self.login)
        folder = self.cluster.folder / "News"
        folder.mkdir()
        for name, seconds in {"news.wav": 4, "same.wav": 3, "...And more.wav": 5, ".draft.wav": 6, "a.wma": 1}.items():
            (folder / name).write_bytes(support.noise_wav(seconds))
        page = self.open("music?folder=Daily")
        choose(page, "Choose folder", folder)
        summary = "Added 1 track. Replaced the audio of 1 track. Skipped 1 duplicate. Skipped 2 audio files."
        expect(page.get_by_text(summary, exact=True)).to_be_visible()
        rows = page.get_by_role("table", name="Replaced and skipped files").get_by_role("row")
        for name, text in (("news.wav", "Replaced"), ("same", "already"), (".draft", "hidden"), ("wma", "supported")):
            expect(rows.filter(has_text=name)).to_contain_text(text)
        self.assert_accessible(page)
        self.assertEqual(self.track(news["id"])["bytes"], len(support.noise_wav(4)))
