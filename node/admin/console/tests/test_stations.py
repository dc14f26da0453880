"""A second station with its own staff, and a podcast of uploaded episodes."""

import json
from typing import Any

import support
from playwright.sync_api import Page, expect
from support import MARKUP

PICTURE = support.WEB_FOLDERS["public"] / "cover.png"


def press(scope: Any, name: str) -> None:
    scope.get_by_role("button", name=name, exact=True).click()


def wav(name: str, seconds: int) -> dict[str, Any]:
    return {"name": name, "mimeType": "audio/wav", "buffer": support.noise_wav(seconds)}


def add_second_station(test: support.BrowserTest, owner: Page) -> None:
    """Adds /jazz.mp3 with its own look, operator and music. The cluster must already have another public mount."""
    console, dialog = f"{test.cluster.url()}/admin/#", owner.get_by_role("dialog")
    owner.goto(f"{console}/new-mount")
    owner.get_by_label("Name (optional)").fill("Blue Hour")
    owner.get_by_label("Path").fill("/jazz.mp3")
    press(owner.get_by_role("main"), "Create mount")
    expect(owner.get_by_role("group", name="Password", exact=True)).to_be_visible()
    owner.goto(f"{console}/mounts/jazz.mp3/settings")
    with owner.expect_file_chooser() as chooser:
        press(owner, "Upload a logo")
    chooser.value.set_files({"name": "jazz.png", "mimeType": "image/png", "buffer": PICTURE.read_bytes()})
    expect(owner.get_by_label("Logo", exact=True)).to_have_value("file:jazz.png")
    owner.get_by_label("Own colour").check()
    owner.get_by_label("Colour", exact=True).fill("#0b7285")
    test.assert_accessible(owner)
    with owner.expect_response(lambda it: it.request.method == "PATCH" and it.ok):
        owner.get_by_role("button", name="Save").click()
    owner.get_by_role("link", name="Share").click()
    address = owner.get_by_role("link", name="Open the page").get_attribute("href")

    owner.goto(f"{console}/people")
    press(owner, "Add user")
    dialog.get_by_label("User name").fill("jo")
    dialog.get_by_label("Role").select_option("operator")
    dialog.get_by_label("Manages").select_option("/jazz.mp3")
    press(dialog, "Add user")
    password = owner.get_by_role("group", name="Password", exact=True).locator("code").inner_text()
    press(owner, "Done")
    owner.goto(f"{console}/music")
    expect(owner.get_by_label("Belongs to")).not_to_have_value("")

    staff = test.new_page()
    staff.goto(f"{console}/music")
    staff.get_by_label("User name").fill("jo")
    staff.get_by_label("Password", exact=True).fill(password)
    press(staff, "Log in")
    expect(staff.get_by_label("Belongs to").locator("option")).to_have_text(["/jazz.mp3"])
    staff.locator("input[type=file]:not([webkitdirectory])").set_input_files(wav("Blues.wav", 2))
    expect(staff.get_by_role("row").filter(has_text="Blues")).to_contain_text("Only for /jazz.mp3")
    expect(staff.get_by_role("row").filter(has_text="Only for")).to_have_count(1)
    test.assertIn("Blue Hour", staff.title())
    staff.goto(f"{console}/statistics")
    expect(staff.get_by_label("Mount").locator("option")).to_have_text(["Blue Hour (/jazz.mp3)"])

    listener = test.new_page(support.PHONE)
    listener.goto(test.cluster.url() + address[address.index("/?") :])
    expect(listener.get_by_role("heading", level=1)).to_have_text("Blue Hour")
    expect(listener.locator(".hero")).to_have_css("background-color", "rgb(11, 114, 133)")
    support.eventually("the logo is loaded", lambda: listener.locator(".logo").evaluate("it => it.naturalWidth > 0"))
    expect(listener.get_by_role("heading", name="All streams")).to_have_count(0)
    for scheme in ("dark", "light"):
        listener.emulate_media(color_scheme=scheme)
        test.assert_accessible(listener)


class StationsTest(support.BrowserTest):
    def open(self, route: str, **options: Any) -> Page:
        page = self.owner_page(**options)
        page.goto(f"{self.cluster.url()}/admin/#/{route}")
        return page

    def test_site_has_a_logo_and_each_station_its_colour(self) -> None:
        cluster = self.cluster
        cluster.create_mount("/red.mp3", "--title", "Red", "--station-color", "a00")
        cluster.create_mount("/plain.mp3", "--title", "Plain")
        page = self.open("settings")
        press(page, "Edit Logo")
        page.get_by_role("dialog").locator("input[type=file]").set_input_files(PICTURE)
        expect(page.get_by_role("dialog").get_by_label("Logo", exact=True)).to_have_value("file:cover.png")
        press(page.get_by_role("dialog"), "Save")
        support.eventually("the logo is public", lambda: 'class="logo"' in cluster.get(1, "/"))

        page.goto(cluster.url() + "/?mount=/plain.mp3")
        expect(page.locator(".hero > .cover")).to_have_attribute("src", "/api/logo")
        page.get_by_role("link", name="Red", exact=True).click()
        expect(page.locator(".hero")).to_have_css("background-color", "rgb(170, 0, 0)")
        page.go_back()
        expect(page.locator(".hero")).not_to_have_css("background-color", "rgb(170, 0, 0)")

    def test_track_is_given_to_a_mount_on_its_page(self) -> None:
        self.cluster.create_mount("/folk.mp3")
        track = self.cluster.add_track("Reel.wav", support.noise_wav(1), self.cluster.log_in())
        page = self.open("music")
        page.get_by_role("link", name="Reel").click()
        press(page, "Give to mount")
        page.get_by_role("dialog").get_by_label("Belongs to").select_option("/folk.mp3")
        press(page.get_by_role("dialog"), "Save")
        expect(page.get_by_role("definition").filter(has_text="/folk.mp3")).to_be_visible()
        stored = self.cluster.request(f"/api/v1/tracks/{track['id']}", headers=self.cluster.log_in())[2]
        self.assertEqual(json.loads(stored)["mount"], "/folk.mp3")

    def test_station_takes_its_shared_music_with_its_playlists(self) -> None:
        cluster = self.cluster
        cluster.add_track("Soul/One.wav", support.noise_wav(3), cluster.log_in())
        cluster.radioctl("playlist", "create", "a-soul", "--folder", "Soul")
        cluster.radioctl("playlist", "create", "b-day", "--clock", "a-soul")
        for mount in ("/soul.mp3", "/other.mp3"):
            cluster.create_mount(mount, "--playlist", "b-day")
        page = self.open("music/playlist/b-day")
        page.get_by_label("Belongs to").select_option("/soul.mp3")
        press(page, "Save playlist")
        expect(page.get_by_text("Another mount plays b-day")).to_be_visible()
        cluster.radioctl("edit-mount", "/other.mp3", "--clear", "playlist")

        page = self.open("music?folder=Soul")
        dialog = page.get_by_role("dialog")
        page.get_by_label("Belongs to").select_option("/soul.mp3")
        press(page, "Move or rename folder")
        dialog.get_by_label("Belongs to").select_option("/soul.mp3")
        expect(dialog).to_contain_text("cannot play tracks that belong to it: b-day, a-soul.")
        press(dialog, "Give them to the mount")
        expect(page.get_by_text("cannot play tracks")).to_have_count(0)
        press(dialog, "Save")
        expect(page.get_by_role("row").filter(has_text="Soul/One.wav")).to_contain_text("Only for /soul.mp3")
        cluster.radioctl("library", "edit", "--folder", "Soul", "--share")
        shared = cluster.radioctl_json("playlist", "edit", "a-soul", "--share")["playlist"]
        self.assertFalse(shared["mount"])

    def test_podcast_gets_uploaded_episodes(self) -> None:
        cluster = self.cluster
        cluster.create_mount("/talk.mp3")
        page = self.open("episodes?mount=/talk.mp3", viewport=support.PHONE, color_scheme="dark")
        dialog = page.get_by_role("dialog")
        press(page, "New podcast")
        dialog.get_by_label("Name").fill("Dock Talk")
        self.assert_accessible(page)
        press(dialog, "Create podcast")

        press(page, "Upload episode")
        dialog.get_by_label("File", exact=True).set_input_files(wav("pilot.wav", 3))
        dialog.get_by_label("Title").fill(MARKUP)
        dialog.get_by_label("Description").fill("Two\nlines")
        dialog.get_by_label("Publication time").fill("2099-05-01T06:00")
        dialog.get_by_label("Season").fill("2")
        dialog.get_by_label("Own cover").set_input_files(PICTURE)
        dialog.get_by_text("Moved here from another host").click()
        dialog.get_by_label("Episode id").fill("old-7")
        self.assert_accessible(page)
        press(dialog, "Upload")
        row = page.get_by_role("row").filter(has_text="Season 2")
        expect(row).to_contain_text("Scheduled")
        feed = cluster.radioctl_json("show", "info", "/talk.mp3", "Dock Talk")["show"]["feed_path"]
        self.assertNotIn("<item>", cluster.get(1, feed))

        press(row, f"Edit: {MARKUP}")
        dialog.get_by_label("Publication time").fill("2015-05-01T06:00")
        press(dialog, "Save")
        expect(row).to_contain_text("Public")
        for part in (">old-7</guid>", "01 May 2015 06:00", "Two\nlines", "<itunes:season>2<", ".png"):
            self.assertIn(part, cluster.get(1, feed))
        self.assertTrue(page.evaluate("document.documentElement.scrollWidth <= innerWidth"))

        listener = self.new_page(locale="en-GB", timezone_id="UTC")
        listener.goto(cluster.url() + "/?station=/talk.mp3")
        expect(listener.locator(".episodes time")).to_have_text("1 May 2015")

        press(row, f"Delete: {MARKUP}")
        press(dialog, "Delete")
        expect(page.get_by_text("No episodes yet")).to_be_visible()

    def test_radioctl_adds_edits_and_deletes_an_episode(self) -> None:
        cluster, audio, show = self.cluster, self.cluster.folder / "First ferry.wav", ("/cli.mp3", "Talk")
        audio.write_bytes(support.noise_wav(2))
        cluster.create_mount(show[0])
        cluster.radioctl("show", "create", *show, "--podcast")
        options = ["--guid", "a/b", "--publish", "2015-05-01 06:00", "--number", "3", "--cover", PICTURE]
        added = cluster.radioctl_json("episode", "add", *show, audio, *options)["episode"]
        fields = [added[name] for name in ("title", "start_ms", "number", "has_cover")]
        self.assertEqual(fields, ["First ferry", 1_430_460_000_000, 3, True])
        edited = cluster.radioctl_json("episode", "edit", *show, "guid:a/b", "--number", "0", "--no-cover")["episode"]
        self.assertEqual([edited[name] for name in ("id", "number", "has_cover")], [added["id"], None, False])
        cluster.radioctl("episode", "delete", *show, "latest", "--yes")
        self.assertEqual(cluster.radioctl_json("episode", "list", *show)["episodes"], [])
