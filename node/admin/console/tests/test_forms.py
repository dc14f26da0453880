"""A form saves what it shows, or nothing, also on a second try. Pages and errors speak the station's words."""

import datetime
import re
import socket

import support
from playwright.sync_api import Route, expect
from test_day import DayCase, label, rows
from test_library import named, press
from test_people import submit
from test_stations import PICTURE


def reject(route: Route) -> None:
    route.fulfill(status=400, json={"reason": "the server rejects this"})


class EpisodeTest(DayCase):
    def podcasts(self, mount: str, *names: str):
        self.add_mount(mount)
        for name in names:
            self.api(f"mounts{mount}/shows", "POST", {"name": name, "podcast": True})
        page = self.open(f"episodes?mount={mount}")
        press(page, "Upload episode")
        return page, page.get_by_role("dialog")

    def episodes(self, mount: str) -> list[tuple[str, str, str]]:
        return [(it["show_name"], it["title"], it["state"]) for it in self.api(f"episodes?mount={mount}")["items"]]

    def test_second_try_uploads_what_the_form_shows(self) -> None:
        page, dialog = self.podcasts("/two.mp3", "Early", "Late")
        label(dialog, "File").set_input_files(named("first.wav", support.noise_wav(2)))
        press(dialog, "Upload")
        expect(dialog.get_by_role("alert")).to_contain_text("Show is required")
        label(dialog, "Show").select_option(label="Early")
        dialog.get_by_label("Own cover").set_input_files(named("cover.png", b"no picture"))
        press(dialog, "Upload")
        expect(dialog.get_by_role("alert")).to_contain_text("not a JPEG or PNG")

        page.route("**/cover", reject, times=1)
        dialog.get_by_label("Own cover").set_input_files(PICTURE)
        press(dialog, "Upload")
        expect(dialog.get_by_role("alert")).to_contain_text("rejects this")
        self.assertEqual(self.episodes("/two.mp3"), [])
        label(dialog, "File").set_input_files(named("second.wav", support.noise_wav(3)))
        label(dialog, "Show").select_option(label="Late")
        press(dialog, "Upload")
        expect(dialog).to_have_count(0)
        self.assertEqual(self.episodes("/two.mp3"), [("Late", "second", "public")])

        press(page, "Edit: second")
        label(dialog, "Title").fill("Renamed")
        dialog.get_by_label("Own cover").set_input_files(PICTURE)
        page.route("**/cover", reject, times=1)
        press(dialog, "Save")
        expect(dialog.get_by_role("alert")).to_contain_text("rejects this")
        self.assertEqual(self.episodes("/two.mp3"), [("Late", "second", "public")])
        label(dialog, "Publication time").fill("")
        press(dialog, "Save")
        expect(dialog.get_by_role("alert")).to_contain_text("Publication time is required")

    def test_cancel_after_the_last_byte_leaves_no_episode(self) -> None:
        page, dialog = self.podcasts("/one.mp3", "Only")

        def cancel(route: Route) -> None:
            if route.request.post_data_buffer:
                press(dialog, "Cancel")
            route.fallback()

        page.route(re.compile(r"/shows/\w+/episodes\?"), cancel)
        label(dialog, "File").set_input_files(named("first.wav", support.noise_wav(2)))
        with page.expect_response(lambda it: it.request.method == "DELETE"):
            press(dialog, "Upload")
        self.assertEqual(self.episodes("/one.mp3"), [])

    def test_show_that_is_only_a_podcast_has_no_link_but_its_feed(self) -> None:
        self.podcasts("/feed.mp3", "Feed only")
        page = self.new_page()
        page.goto(f"{self.cluster.url()}/?mount=/feed.mp3")
        expect(page.locator(".series").get_by_role("link")).to_have_text(["Podcast feed"])


class FormsTest(DayCase):
    def test_putting_a_playlist_on_its_mount_keeps_the_weight(self) -> None:
        self.add_playlist("heavy", ["One"])
        self.add_mount("/a-other.mp3")
        self.add_mount("/heavy.mp3", "heavy:5")
        page = self.open("music/playlists")
        press(page, "Put on mount: heavy")
        submit(page, "Put on mount", choices={"Mount": "/heavy.mp3"})
        expect(page.get_by_text("Put heavy on /heavy.mp3.")).to_be_visible()
        self.assertEqual(self.api("mounts/heavy.mp3")["settings"]["playlist"], ["heavy:5"])

    def test_second_edit_starts_with_the_saved_values(self) -> None:
        for mount in ("/radio", "/radio2"):
            self.add_mount(mount)
        self.add_user("kim", "viewer")
        page = self.open("people")
        dialog = page.get_by_role("dialog")
        press(page, "Edit the role of kim")
        submit(page, "Save role", choices={"Role": "operator", "Manages": "/radio"})
        expect(rows(page, "Users").filter(has_text="kim")).to_contain_text("/radio")
        press(page, "Edit the role of kim")
        expect(label(dialog, "Role")).to_have_value("operator")
        expect(label(dialog, "Start of the path")).to_have_value("/radio")

        self.api("aliases", "POST", {"address": "/old", "mount": "/radio"})
        page = self.open("aliases")
        press(page, "Edit /old")
        submit(page, "Save", choices={"Mount": "/radio2"})
        expect(rows(page, "Aliases")).to_contain_text("/radio2")
        press(page, "Edit /old")
        expect(label(page.get_by_role("dialog"), "Mount")).to_have_value("/radio2")

    def test_rejected_backup_place_changes_no_setting(self) -> None:
        before = self.api("settings?limit=1000")["items"]
        page = self.open("servers/backups")
        expect(page.get_by_text("No nightly backup")).to_be_visible()
        press(page, "Choose a place")
        place = {"Bucket and prefix": "/", "Server": "http://127.0.0.1:9", "Access key id": "id", "Secret key": "key"}
        submit(page, "Save and back up", place)
        expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("Backup place")
        after = self.api("settings?limit=1000")["items"]
        self.assertEqual(*[[(it["value"], it["is_default"]) for it in settings] for settings in (before, after)])

    def test_tracks_are_added_to_no_playlist_by_default(self) -> None:
        self.add_playlist("first", ["Lonely"])
        page = self.open("music")
        page.get_by_role("checkbox", name="Lonely").check()
        press(page, "Add to playlist")
        expect(label(page.get_by_role("dialog"), "Playlist")).to_have_value("")

    def test_ban_keeps_the_typed_text(self) -> None:
        page = self.open("bans")
        page.get_by_role("button", name="ban").first.click()
        label(page, "Match").fill("ripper")
        label(page, "Ban by").select_option("user_agent")
        expect(label(page, "Match")).to_have_value("ripper")

    def test_error_is_shown_once_and_with_labels(self) -> None:
        page = self.open("music/downloads")
        dialog = page.get_by_role("dialog")
        press(page, "Add download")
        problem = {"reason": "autoradio/cluster/x: it must be below max_age_s; see radioctl x", "field": "every_s"}
        page.route("**/api/v1/downloads", lambda route: route.fulfill(status=400, json=problem))
        submit(page, "Add and fetch", {"URL": "http://127.0.0.1:9/a.mp3", "Path in the library": "a.mp3"})
        expect(dialog.locator(".field-error")).to_have_text("It must be below “Maximum age”.")
        expect(dialog.locator(".field-error")).to_be_in_viewport()
        self.assertLessEqual(dialog.get_by_role("alert").bounding_box()["height"], 1)

    def test_time_zones_have_their_present_names(self) -> None:
        page = self.open("settings")
        press(page, "Edit Time zone")
        zones = page.get_by_role("dialog").get_by_role("combobox")
        expect(zones).to_contain_text(re.compile("Asia/Ho Chi Minh.*Asia/Kolkata.*Europe/Kyiv"))
        expect(zones).not_to_contain_text(re.compile("Calcutta|Kiev|Saigon"))

    def test_alert_whose_receiver_hangs_is_reported_as_not_delivered(self) -> None:
        receiver = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.api("alerts", "POST", {"channel": "json", "url": f"http://127.0.0.1:{receiver.getsockname()[1]}/"})
        page = self.open("settings/alerts")
        page.get_by_role("button", name="Test the alert").click()
        expect(page.get_by_text("The test was not delivered")).to_be_visible()
        for delay, shown in (("2m", "After 2 min"), ("3m", "After 3 min")):
            page.get_by_role("button", name="Edit the alert").click()
            page.get_by_text("Choose what to be told").click()
            page.locator("[data-field=delay_s] input").fill(delay)
            press(page.get_by_role("dialog"), "Save")
            expect(rows(page, "Alerts")).to_contain_text(shown)


class PagesTest(DayCase):
    def test_page_that_failed_to_load_tries_again(self) -> None:
        page = self.open("")
        for name, request in (("bans", "**/api/v1/bans?*"), ("aliases", "**/pages/aliases.js")):
            page.route(request, lambda route: route.fulfill(status=503), times=1)
            page.goto(f"{self.cluster.url()}/admin/#/{name}")
            expect(page.get_by_role("heading", name="This page could not be shown")).to_be_visible()
            expect(page.get_by_role("heading", name=name, level=1)).to_be_visible()

    def test_deleted_mount_stays_in_the_play_log_and_the_audit_log_tells_its_fate(self) -> None:
        self.add_mount("/kept.mp3")
        self.add_playlist("gone", ["Farewell"], seconds=60)
        self.add_mount("/gone.mp3", "gone")
        support.eventually("the play is logged", lambda: "Farewell" in self.cluster.radioctl("history", "/gone.mp3"))
        for mount in ("/kept.mp3", "/gone.mp3"):
            self.cluster.radioctl("delete-mount", mount, "--yes")
        page = self.open("statistics/plays")
        label(page, "Mount").select_option(label="Deleted (/gone.mp3)")
        expect(rows(page, "Plays")).to_contain_text("Farewell")

        ids = {item["name"]: item["id"] for item in self.api("bin")["items"]}
        self.cluster.radioctl("bin", "restore", ids["/kept.mp3"])
        self.cluster.radioctl("bin", "empty", ids["/gone.mp3"], "--yes")
        page = self.open("people/audit")
        fates = ["Item deleted for good mount /gone.mp3", "Item restored from the bin mount /kept.mp3"]
        expect(rows(page, "Audit log")).to_contain_text(fates)
        expect(rows(page, "Audit log").filter(has_text="Mount created /kept.mp3")).to_have_count(1)

    def test_pin_of_a_deleted_track_says_so(self) -> None:
        self.add_playlist("pins", ["One", "Two"], seconds=60)
        self.add_mount("/pins.mp3", "pins")
        track = self.add("Special/1.flac", "Speech")["id"]
        time_ms = int(datetime.datetime.now(datetime.UTC).timestamp() + 7200) * 1000
        self.api("mounts/pins.mp3/queue/pins", "POST", {"track": track, "time_ms": time_ms})
        self.cluster.radioctl("library", "delete", track, "--yes")
        expect(rows(self.open("mounts/pins.mp3/playlists"), "Pinned tracks")).to_contain_text("Deleted track")

    def test_recordings_name_a_show_that_has_no_dj(self) -> None:
        self.add_playlist("night", ["One", "Two"], seconds=60)
        self.add_mount("/night.mp3", "night", record_s="1h")
        start = datetime.datetime.now(datetime.UTC) - datetime.timedelta(minutes=2)
        slot = f"{start:%a %H:%M}-{start + datetime.timedelta(hours=1):%H:%M}"
        self.cluster.radioctl("show", "create", "/night.mp3", "Night Owls", "--slot", slot, "--playlist", "night")
        expect(rows(self.open("recordings?mount=/night.mp3"), "Shows")).to_contain_text(["Night Owls"])

    def test_public_page_ignores_a_moment_without_a_source(self) -> None:
        self.cluster.send_tone("/live.mp3", self.cluster.create_mount("/live.mp3"))
        page, url = self.new_page(), f"{self.cluster.url()}/?mount=/live.mp3"
        page.goto(url)
        expect(page.locator(".badge").first).to_have_class(re.compile(r"\b(on|live)\b"))
        off_air = re.sub(r'class="badge \w+"', 'class="badge"', self.cluster.get(1, "/?mount=/live.mp3"))
        with page.expect_response(lambda it: it.status == 203):
            page.route(re.compile(r"/\?mount="), lambda route: route.fulfill(status=203, body=off_air), times=1)
        page.wait_for_timeout(500)
        self.assertNotEqual(page.locator(".badge").first.get_attribute("class"), "badge")
