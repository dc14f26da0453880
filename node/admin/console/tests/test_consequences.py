"""The console and radioctl show what else a change does, and ask before they save it."""

import os
import pty
import subprocess

import support
from playwright.sync_api import expect
from test_day import DayCase, label, rows
from test_library import named, press


class ConsequencesTest(DayCase):
    def paths(self, playlist: str) -> list[str]:
        return [it["paths"][0] for it in self.api(f"tracks?playlist={playlist}")["items"]]

    def test_move_names_the_playlists_first_and_keeps_their_tracks(self) -> None:
        self.add_playlist("Rock", ["One"])
        self.add_mount("/rock.mp3", "Rock")
        page = self.open("music?folder=Rock")
        page.get_by_label("Select Band").check()
        press(page.get_by_role("group", name="Selection"), "Move")
        form, question = (page.get_by_role("dialog", name=name) for name in ("Move Band", "This change does more"))
        label(form, "Folder").fill("Old")
        label(form, "Keep them in their playlists").uncheck()
        press(form, "Move")
        expect(question.get_by_role("listitem")).to_have_text(
            ["/rock.mp3 goes off air.", "The playlist Rock becomes empty."]
        )
        self.assert_accessible(page)
        press(question, "Cancel")
        self.assertEqual(self.paths("Rock"), ["Rock/0.flac"])

        label(form, "Keep them in their playlists").check()
        press(form, "Move")
        expect(question).to_contain_text("The playlist Rock keeps 1 track outside its folders.")
        press(question, "Make the change")
        expect(page.get_by_role("dialog")).to_have_count(0)
        self.assertEqual(self.paths("Rock"), ["Old/0.flac"])

    def test_restoring_the_bin_does_not_undo_a_replaced_file(self) -> None:
        spot, other = self.add("Spots/spot.wav", "Spot"), self.add("Spots/other.wav", "Other", seconds=3)
        page, new_file = self.open(f"music/track/{spot['id']}"), support.noise_wav(4)
        press(page, "Replace file")
        label(page.get_by_role("dialog"), "File").set_input_files(named("new.wav", new_file))
        press(page.get_by_role("dialog"), "Replace")
        expect(page.get_by_text("Replaced the file of")).to_be_visible()
        self.cluster.radioctl("library", "delete", other["id"], "--yes")

        page.get_by_role("link", name="Bin", exact=True).click()
        expect(rows(page, "Deleted items").filter(has_text="spot.wav")).to_contain_text("Earlier version")
        press(page, "Restore all listed")
        press(page.get_by_role("dialog"), "Restore")
        expect(rows(page, "Deleted items")).to_have_count(1)
        self.assertEqual([self.track(it["id"])["bytes"] for it in (spot, other)], [len(new_file), other["bytes"]])

    def test_radioctl_asks_on_a_terminal_and_needs_yes_in_a_script(self) -> None:
        self.add_playlist("Jazz", ["One"])
        self.add_mount("/jazz.mp3", "Jazz")
        self.add_mount("/relay.mp3", fallback=["/jazz.mp3"])
        command = self.cluster.radioctl_command("edit-mount", "/jazz.mp3", "--clear", "playlist")
        consequences = ["/relay.mp3 goes off air.", "/jazz.mp3 goes off air."]
        dry_run = self.cluster.radioctl_json("edit-mount", "/jazz.mp3", "--clear", "playlist", "--dry-run")
        self.assertEqual(dry_run, {"dry_run": True, "consequences": consequences, "needs_yes": True})
        script = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        self.assertEqual((script.returncode, "add --yes" in script.stderr), (2, True), script.stderr)

        for answer, code, playlists in ((b"n\n", 1, ["Jazz"]), (b"y\n", 0, [])):
            person, terminal = pty.openpty()
            self.addCleanup(os.close, person)
            self.addCleanup(os.close, terminal)
            os.write(person, answer)
            asked = subprocess.run(command, stdin=terminal, stderr=terminal, stdout=subprocess.DEVNULL, check=False)
            self.assertIn(consequences[1], os.read(person, 4096).decode())
            self.assertEqual(asked.returncode, code)
            self.assertEqual(self.api("mounts/jazz.mp3")["settings"]["playlist"], playlists)
