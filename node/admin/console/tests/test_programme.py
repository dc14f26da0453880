"""The pages Schedule, Statistics and Recordings, and the routes of a DJ's session."""

import json
import re
import urllib.parse
from pathlib import Path

import support
from playwright.sync_api import expect


class ProgrammeTest(support.BrowserTest):
    def open(self, route):
        page = self.owner_page()
        expect(page.get_by_role("navigation", name="Main")).to_be_attached()
        page.goto(f"{self.cluster.url()}/admin/#/{route}")
        return page

    def slots(self, mount):
        return {dj["name"]: dj["slots"] for dj in self.cluster.radioctl_json("dj", "list", mount)["djs"]}

    def add_dj(self, mount, name):
        """Returns the password of a new DJ, and the headers of their session."""
        password = self.cluster.radioctl_json("dj", "create", mount, name)["dj"]["password"]
        login = json.dumps({"username": name, "password": password}).encode()
        body = self.cluster.request("/api/v1/session", 1, "POST", {"Content-Type": "application/json"}, login)[2]
        return password, {"Authorization": f"Bearer {json.loads(body)['ticket']}", "Content-Type": "application/json"}

    def get(self, path, headers):
        status, _, body = self.cluster.request(f"/api/v1/{path}", headers=headers)
        self.assertEqual(status, 200, body)
        return json.loads(body)

    def test_slot_is_added_changed_and_removed(self):
        name = "<b>anna"
        self.cluster.create_mount("/week.mp3")
        self.cluster.radioctl("dj", "create", "/week.mp3", name, "--slot", "tuesday 8-10pm")
        page = self.open("schedule?mount=/week.mp3")
        dialog = page.get_by_role("dialog")

        page.get_by_role("button", name="Add DJ times").click()
        dialog.get_by_role("checkbox", checked=True).click()
        dialog.get_by_label("Sunday").check()
        dialog.get_by_label("Start").fill("23:00")
        dialog.get_by_label("End").fill("01:00")
        dialog.get_by_role("button", name="Add times").click()
        expect(page.get_by_role("list", name="Monday")).to_have_text(f"{name} 00:00–01:00 DJ time")
        self.assertEqual(self.slots("/week.mp3"), {name: ["Tue 20:00-22:00", "Sun 23:00-01:00"]})
        self.assert_accessible(page)

        page.get_by_role("list", name="Tuesday").get_by_role("button").press("Enter")
        dialog.get_by_label("End").fill("20:00")
        dialog.get_by_role("button", name="Save").click()
        expect(dialog.get_by_role("alert")).to_contain_text("the start and the end are the same")
        dialog.get_by_label("End").fill("00:00")
        dialog.get_by_role("button", name="Save").click()
        expect(page.get_by_role("list", name="Tuesday")).to_contain_text("20:00–24:00")

        page.get_by_role("list", name="Monday").get_by_role("button").click()
        dialog.get_by_label("Remove this time").check()
        dialog.get_by_role("button", name="Save").click()
        expect(page.get_by_role("list", name="Sunday")).to_be_empty()
        self.assertEqual(self.slots("/week.mp3"), {name: ["Tue 20:00-24:00"]})

    def test_show_appears_in_the_report_and_only_in_its_own_djs_recordings(self):
        self.cluster.create_mount("/show.mp3", "--record", "1h")
        (password, ben), (_, cleo) = self.add_dj("/show.mp3", "ben"), self.add_dj("/show.mp3", "cleo")
        self.cluster.send_tone("/show.mp3", password, user="ben")
        title = json.dumps({"title": support.MARKUP}).encode()
        self.assertEqual(self.cluster.request("/api/v1/dj/title", 1, "PUT", ben, title)[0], 204)
        support.eventually("the DJ sees their title", lambda: self.get("dj", ben)["title"] == support.MARKUP)
        self.assertEqual([self.get("dj", cleo)[field] for field in ("on_air", "title")], [False, ""])

        def recorded_show():
            return next((show for show in self.get("dj/recordings", ben)["items"] if show["recorded_ms"] > 1000), None)

        show = support.eventually("the show is recorded", recorded_show)
        query = urllib.parse.urlencode({field: show[field] for field in ("from_ms", "until_ms")})
        statuses = [self.cluster.request(f"/api/v1/dj/recordings/audio?{query}", headers=dj)[0] for dj in (ben, cleo)]
        self.assertEqual((statuses, self.get("dj/recordings", cleo)["items"]), ([200, 403], []))

        support.eventually("the play is logged", lambda: "<b>" in self.cluster.radioctl("history", "/show.mp3"))
        page = self.open("statistics/reports")
        with page.expect_download() as download:
            page.get_by_role("button", name="Download report").click()
        self.assertRegex(download.value.suggested_filename, r"\.csv$")
        self.assertIn("<b>&amp;", Path(download.value.path()).read_text())
        page.goto(f"{self.cluster.url()}/admin/#/statistics/plays?mount=/show.mp3")
        expect(page.get_by_role("table", name="Plays")).to_contain_text(support.MARKUP)

        with page.expect_response(re.compile("/stats.*by=minute")) as minutes:
            page.goto(f"{self.cluster.url()}/admin/#/statistics?period=hour")
        self.assertEqual({row["until_ms"] - row["from_ms"] for row in minutes.value.json()["rows"][:58]}, {60_000})

        page.goto(f"{self.cluster.url()}/admin/#/recordings?mount=/show.mp3")
        page.get_by_role("button", name=re.compile("Play ben")).first.click()
        support.eventually("the recording plays", lambda: page.locator("audio").evaluate("it => it.played.length"))
        self.assert_accessible(page)

        page = self.new_page()
        page.goto(f"{self.cluster.url()}/admin/#ticket={ben['Authorization'].split()[1]}")
        page.get_by_role("button", name="Play the show").click()
        support.eventually("the DJ's show plays", lambda: page.locator("audio").evaluate("it => it.played.length"))
        with page.expect_response(re.compile(f"dj/recordings/audio.from_ms={show['from_ms'] + 1000}")) as part:
            page.get_by_label("Position in the show").fill(str(show["from_ms"] + 1000))
        self.assertEqual(part.value.status, 200)
        self.assert_accessible(page)
        page.get_by_role("button", name="Download the show").click()
        with page.expect_download() as download:
            page.get_by_role("dialog").get_by_role("button", name="Download").click()
        self.assertRegex(download.value.suggested_filename, r"^show-.*\.mp3$")
