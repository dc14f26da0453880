"""The Music page and a mount's playlists, from the first upload to a skip on air."""

import json
import subprocess

import support
from playwright.sync_api import expect
from support import MARKUP, eventually


def press(scope, name):
    scope.get_by_role("button", name=name, exact=True).click()


class MusicTest(support.BrowserTest):
    def make_album(self):
        """Three songs, of which one needs several chunks, a damaged file and a file that is not audio."""
        album = self.cluster.folder / "Album & more"
        album.mkdir()
        for name, hz, title in (("1.wav", 330, "One"), ("2.flac", 440, MARKUP), ("3.mp3", 550, "Three")):
            tone = f"ffmpeg -v error -f lavfi -i sine={hz}:d=60:r=22050 -metadata artist=Band -metadata".split()
            subprocess.run([*tone, f"title={title}", album / name], check=True)
        (album / "0 <b>damaged.mp3").write_text("not audio " * 1000)
        (album / "notes.txt").write_text("liner notes")
        return album

    def test_from_upload_to_a_skip_on_air(self):
        album = self.make_album()
        self.cluster.create_mount("/night.mp3")
        page = self.owner_page()
        dialog = page.get_by_role("dialog")
        page.get_by_role("link", name="Music", exact=True).click()
        expect(page.get_by_text("No music yet")).to_be_visible()

        # The second chunk of the large file is lost, so its upload must resume.
        page.route(lambda url: "offset=1048576" in url, lambda route: route.abort(), times=1)
        with page.expect_file_chooser() as chooser:
            press(page, "Choose folder")
        chooser.value.set_files(album)
        expect(page.get_by_text("Added 3 tracks. Skipped 1 file without audio. 1 file failed.")).to_be_visible()
        expect(page.get_by_role("group", name="Upload problems")).to_contain_text("Album & more/0 <b>damaged.mp3")
        expect(page.get_by_role("table", name="Tracks")).to_contain_text(MARKUP)
        self.assert_accessible(page)

        page.get_by_label("Search tracks").fill("1.wav")
        expect(page.get_by_role("button", name="Listen")).to_have_count(1)
        page.get_by_label("Select Band - One").check()
        press(page, "Edit")
        dialog.get_by_label("Title").fill("First")
        press(dialog, "Save")
        press(page, "Listen Band - First")
        eventually("the track plays", lambda: page.locator("audio").evaluate("it => it.played.length"))
        press(dialog, "Done")

        page.get_by_role("link", name="Playlists").click()
        page.get_by_role("link", name="New playlist").click()
        page.get_by_label("Name", exact=True).fill("<b>night")
        page.get_by_label("Play", exact=True).select_option("some")
        press(page, "Add a folder")
        press(dialog, f"{album.name} 3")
        self.assert_accessible(page)
        press(dialog, "Add folder")
        page.get_by_label("Shuffle", exact=True).uncheck()
        self.assert_accessible(page)
        press(page, "Create playlist")
        press(page, "Put on mount: <b>night")
        dialog.get_by_label("Weight").fill("3")
        press(dialog, "Put on mount")
        page.get_by_role("link", name="/night.mp3").click()

        playing = page.get_by_role("table", name="Queue").get_by_role("row").filter(has_text="Playing")
        expect(playing).to_contain_text("First")
        expect(page.get_by_role("main").get_by_text("On air", exact=True)).to_be_visible()
        press(page, "Add track")
        press(dialog, "Add Band - Three")
        expect(dialog.get_by_role("status")).to_have_text("Added Band - Three.")
        self.assert_accessible(page)
        press(dialog, "Done")
        press(page, "Skip Band - First")
        expect(playing).to_contain_text("Three")
        self.assert_accessible(page)
        page.get_by_role("link", name="Mounts", exact=True).click()
        expect(page.get_by_role("row").filter(has_text="Band - Three")).to_contain_text("Playlists")


class TrackRoutesTest(support.ClusterTest):
    def test_audio_supports_ranges_and_the_list_has_pages(self):
        cluster, content = self.cluster, support.noise_wav(seconds=50)
        login = cluster.log_in()
        # The node reads this file in two parts. Its name must not make it a page.
        audio = f"/api/v1/tracks/{cluster.add_track('a/page.html', content, login)['id']}/audio"
        status, headers, body = cluster.request(audio, headers=login)
        self.assertEqual((status, headers["Content-Type"], body == content), (200, "audio/mpeg", True))
        for text, part in (("5-9", content[5:10]), ("-3", content[-3:]), ("100-8500000", content[100:8500001])):
            status, _, body = cluster.request(audio, headers=login | {"Range": f"bytes={text}"})
            self.assertEqual((status, body == part), (206, True), text)
        self.assertEqual(cluster.request(audio, headers=login | {"Range": f"bytes={len(content)}-"})[0], 416)
        status, headers, _ = cluster.request("/api/v1/tracks/a%2Fpage.html/audio", 1, "HEAD", login)
        self.assertEqual((status, headers["Content-Length"]), (200, str(len(content))))

        cluster.add_track("b.wav", support.noise_wav(seconds=2), login)
        first = json.loads(cluster.request("/api/v1/tracks?limit=1", headers=login)[2])
        second = json.loads(cluster.request(f"/api/v1/tracks?cursor={first['next_cursor']}", headers=login)[2])
        paths = [[track["paths"] for track in page["items"]] for page in (first, second)]
        self.assertEqual((paths, second["total"], second["next_cursor"]), ([[["a/page.html"]], [["b.wav"]]], 2, None))
