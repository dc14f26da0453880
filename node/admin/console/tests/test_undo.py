"""The Bin page, the runs of a backup, and missing audio."""

import support
from playwright.sync_api import expect
from support import MARKUP, eventually


def press(scope, name):
    scope.get_by_role("button", name=name, exact=True).click()


class UndoTest(support.BrowserTest):
    def test_deleted_items_return_from_the_bin_and_from_a_backup(self):
        radioctl, song = self.cluster.radioctl, self.cluster.folder / "song.wav"
        song.write_bytes(support.noise_wav(seconds=3))
        self.cluster.create_mount("/live.mp3")
        radioctl("dj", "create", "/live.mp3", "anna")
        radioctl("library", "add", song)
        radioctl("playlist", "create", MARKUP)
        radioctl("cluster", "set", "backup", self.cluster.folder / "backup")
        eventually("the backup is written", lambda: self.cluster.radioctl_json("status")["last_backup"])
        radioctl("dj", "delete", "/live.mp3", "anna", "--yes")
        radioctl("playlist", "delete", MARKUP, "--yes")
        radioctl("library", "delete", "song.wav", "--yes")

        page = self.owner_page()
        dialog, rows = page.get_by_role("dialog"), page.get_by_role("row")
        page.get_by_role("link", name="Bin", exact=True).click()
        expect(rows.filter(has_text=MARKUP)).to_have_count(1)
        self.assert_accessible(page)
        press(page, "Restore: DJ anna on /live.mp3")
        expect(dialog).to_contain_text("the old password works again")
        press(dialog, "Restore")
        expect(rows.filter(has_text="anna")).to_have_count(0)
        self.assertIn("anna", radioctl("dj", "list", "/live.mp3"))
        press(page, "Delete all listed")
        press(dialog, "Delete for good")
        expect(page.get_by_text("The bin is empty")).to_be_visible()

        def stored():
            return list((self.cluster.folder / "data1").rglob("*.track1"))

        eventually("the audio is deleted", lambda: not stored(), timeout_s=90)
        page.get_by_role("link", name="Servers", exact=True).click()
        page.get_by_role("link", name="Backups", exact=True).click()
        page.get_by_role("link", name="Browse run 1").click()
        expect(rows.filter(has_text="Can be restored")).to_have_count(2)
        self.assert_accessible(page)
        page.get_by_label("Search items").fill("song")
        expect(rows.filter(has_text="Can be restored")).to_have_count(1)
        press(page, "Restore all listed")
        press(dialog, "Restore")
        expect(rows.filter(has_text="song.wav")).to_contain_text("In the station")
        self.assertNotIn(MARKUP, radioctl("playlist", "list"))

        stored()[0].unlink()
        page.get_by_role("link", name="Music", exact=True).click()
        page.get_by_role("link", name="Missing audio").click()
        expect(page.get_by_role("table", name="Missing audio")).to_contain_text("song.wav")
        self.assert_accessible(page)
