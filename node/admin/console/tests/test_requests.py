"""Song requests on the public page."""

import json

import support
from playwright.sync_api import expect
from support import MARKUP, eventually


class RequestsTest(support.BrowserTest):
    """A source is on air, so that no song plays during the test."""

    def api(self, method, path, body):
        headers = self.login | support.JSON
        status, _, reply = self.cluster.request(f"/api/v1/{path}", 1, method, headers, json.dumps(body).encode())
        self.assertLess(status, 300, reply)

    def add_songs(self):
        """Eleven songs, which fill two pages."""
        self.login = self.cluster.log_in()
        for number in range(1, 12):
            track = self.cluster.add_track(f"Hits/Band - Song {number:02}.wav", support.noise_wav(number), self.login)
        self.cluster.radioctl("library", "edit", track["id"], "--artist", "Zoé", "--title", MARKUP)
        self.api("POST", "playlists", {"name": "hits", "content": {"folders": ["Hits"]}})

    def test_listener_searches_and_requests_on_a_phone(self):
        cluster, page = self.cluster, self.new_page(support.PHONE)
        cluster.send_tone("/live.mp3", cluster.create_mount("/live.mp3"))
        self.add_songs()
        cluster.radioctl("edit-mount", "/live.mp3", "--playlist", "hits")
        page.goto(cluster.url())
        expect(page.get_by_role("heading", name="Recently played")).to_be_visible()
        panel = page.get_by_role("region", name="Request a song")
        expect(panel).to_have_count(0)

        def refresh():
            with page.expect_response(lambda it: "/?mount=" in it.url):
                page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")

        cluster.radioctl("playlist", "edit", "hits", "--requests")
        eventually("the page offers requests", lambda: refresh() or panel.is_visible())
        field, songs = panel.get_by_role("searchbox"), panel.get_by_role("listitem")
        field.press("Enter")
        expect(songs).to_have_count(10)
        panel.get_by_role("button", name="Next").press("Enter")
        expect(panel.get_by_text("Songs found: 11 · Page 2 of 2")).to_be_focused()
        expect(songs.locator(".title")).to_have_text([MARKUP])
        songs.get_by_role("button").press("Enter")
        expect(songs).to_contain_text("Thank you!")
        refresh()
        expect(songs.get_by_role("button", name="Requested")).to_be_focused()
        self.assertTrue(page.evaluate("document.documentElement.scrollWidth <= innerWidth"))
        self.assert_accessible(page)

        # A new search starts on the first page.
        field.fill("song 03")
        field.press("Enter")
        songs.get_by_role("button", name="Request: Band - Song 03").click()
        expect(songs).to_contain_text("You can request another song in")
        field.fill("nothing like it")
        field.press("Enter")
        expect(panel).to_contain_text("No song matches.")

        page.goto(cluster.url() + "/?lang=de")
        panel = page.get_by_role("region", name="Musikwunsch")
        panel.get_by_role("searchbox").fill("zoe")
        panel.get_by_role("button", name="Suchen").click()
        expect(panel).to_contain_text("Gefundene Titel: 1")
