"""An owner keeps old addresses working, and visitors use them."""

import support
from cluster import run
from playwright.sync_api import Locator, Page, expect


def press(scope: Page | Locator, name: str) -> None:
    scope.get_by_role("button", name=name, exact=True).click()


class AliasesTest(support.BrowserTest):
    def stored(self, mount: str) -> list[tuple[str, str, str | None]]:
        listed = self.cluster.radioctl_json("alias", "list", mount)["aliases"]
        return [(alias["address"], alias["kind"], alias["show"]) for alias in listed]

    def test_owner_adds_edits_and_deletes_an_alias(self) -> None:
        self.cluster.create_mount("/jazz.mp3")
        self.cluster.radioctl("show", "create", "/jazz.mp3", "Talk", "--slot", "Wed 20:00-21:00", "--podcast")
        page = self.owner_page()
        page.get_by_role("link", name="Aliases", exact=True).click()
        dialog, rows = page.get_by_role("dialog"), page.get_by_role("table", name="Aliases").get_by_role("row")

        press(page, "Add alias")
        expect(dialog.get_by_label("Show")).to_be_hidden()
        dialog.get_by_label("Old address").fill("/admin/old")
        dialog.get_by_label("Mount").select_option("/jazz.mp3")
        press(dialog, "Add alias")
        expect(dialog.get_by_role("alert")).to_contain_text("uses /admin/old itself")
        expect(dialog.get_by_label("Old address")).to_have_attribute("aria-invalid", "true")
        self.assert_accessible(page)
        dialog.get_by_label("Old address").fill("http://radio.test:8010/radio.mp3")
        press(dialog, "Add alias")
        expect(rows.filter(has_text=":8010/radio.mp3")).to_contain_text("Audio, for listeners and DJs")

        self.cluster.create_mount("/radio.mp3")
        page.reload()
        expect(rows.filter(has_text=":8010/radio.mp3")).to_contain_text("the mount /radio.mp3 has this path")
        self.assert_accessible(page)

        press(page, "Edit :8010/radio.mp3")
        dialog.get_by_label("Old address").fill("/public/jazz/feed")
        dialog.get_by_label("Leads to").select_option(label="Podcast feed")
        expect(dialog.get_by_label("Show")).to_have_value("Talk")
        press(dialog, "Save")
        expect(rows.filter(has_text="/public/jazz/feed")).to_contain_text("Podcast feed of Talk")
        self.assertEqual(self.stored("/jazz.mp3"), [("/public/jazz/feed", "feed", "Talk")])

        press(page, "Delete /public/jazz/feed")
        press(dialog, "Delete alias")
        expect(page.get_by_text("Deleted /public/jazz/feed.")).to_be_visible()
        self.assertEqual(self.stored("/jazz.mp3"), [])

    def test_old_page_and_old_embed_show_the_station(self) -> None:
        self.cluster.send_tone("/rock.mp3", self.cluster.create_mount("/rock.mp3"))
        self.cluster.radioctl("edit-mount", "/rock.mp3", "--title", "Rock Radio")
        self.cluster.radioctl("alias", "add", "/public/rock", "/rock.mp3", "--kind", "page")
        self.cluster.radioctl("alias", "add", "/public/rock/embed", "/rock.mp3", "--kind", "player")
        page = self.new_page()
        embed = f'<iframe src="{self.cluster.url()}/public/rock/embed?theme=dark"></iframe>'
        page.route("**/website", lambda route: route.fulfill(content_type="text/html", body=embed))
        page.goto(f"{self.cluster.url()}/website")
        expect(page.frame_locator("iframe").locator("autoradio-player")).to_have_attribute("mount", "/rock.mp3")
        page.goto(f"{self.cluster.url()}/public/rock/")
        expect(page.get_by_role("heading", level=1)).to_contain_text("Rock Radio")


class CommandsTest(support.ClusterTest):
    def test_ffmpeg_plays_every_old_address(self) -> None:
        cluster, host = self.cluster, f"http://{self.cluster.address()}"
        cluster.send_tone("/jazz.mp3", cluster.create_mount("/jazz.mp3"))
        for address in (":8010/radio.mp3", ":8010/", "/radio/8010/radio.mp3", "/listen/jazz/radio.mp3"):
            cluster.radioctl("alias", "add", address, "/jazz.mp3")
        cluster.radioctl("alias", "add", "/hls/jazz/*", "/jazz.mp3", "--kind", "hls")
        support.eventually("HLS has segments", lambda: cluster.request("/jazz.mp3.m3u8")[0] == 200)
        for old in (":8010/radio.mp3", ":8010/", "/radio/8010/radio.mp3", "/listen/jazz/radio.mp3", "/hls/jazz/a.m3u8"):
            frames = run("ffmpeg", "-v", "error", "-i", host + old, "-t", "1", "-f", "framecrc", "-")
            self.assertGreater(len(frames.splitlines()), 30, old)

    def test_export_and_backup_bring_a_deleted_alias_back(self) -> None:
        cluster, place = self.cluster, self.cluster.folder / "backup"
        cluster.create_mount("/talk.mp3")
        cluster.radioctl("show", "create", "/talk.mp3", "Talk", "--slot", "Wed 20:00-21:00", "--podcast")
        cluster.radioctl("alias", "add", "/old/feed", "/talk.mp3", "--kind", "feed", "--show", "talk")
        cluster.radioctl("alias", "add", ":8020/radio.mp3", "/talk.mp3")
        before, exported = cluster.radioctl_json("alias", "list", "/talk.mp3"), cluster.radioctl("export")
        cluster.radioctl("backup", "--to", place)
        for command in (["apply", "-f", "-"], ["restore", "--from", place, "--only", "aliases"]):
            cluster.radioctl("alias", "delete", "/old/feed", ":8020/radio.mp3")
            self.assertEqual(cluster.request("/old/feed")[0], 404)
            cluster.radioctl(*command, stdin=exported)
            self.assertEqual(cluster.radioctl_json("alias", "list", "/talk.mp3"), before, command)
