"""The console on one node: logins, roles, and the life of a mount."""

import base64
import re
import socket
import subprocess
from urllib.parse import urlencode

import support
from playwright.sync_api import expect
from support import MARKUP, eventually


def copy(page, label):
    """Presses a copy button, and returns what arrives in the clipboard."""
    page.get_by_role("button", name=f"Copy {label}").click()
    return eventually("the clipboard has text", lambda: page.evaluate("navigator.clipboard.readText()"))


def press(scope, name):
    scope.get_by_role("button", name=name, exact=True).click()


def open_tab(page, name):
    tab = page.get_by_role("navigation", name="Mount").get_by_role("link", name=name)
    tab.click()
    expect(tab).to_have_attribute("aria-current", "page")
    expect(tab).to_be_focused()


class ConsoleTest(support.BrowserTest):
    def log_in(self, page, name, password):
        page.get_by_label("User name").fill(name)
        page.get_by_label("Password").fill(password)
        press(page, "Log in")

    def mount_page(self, mount, tab="", **options):
        page = self.owner_page(**options)
        page.goto(f"{self.cluster.url()}/admin/#/mounts/{mount[1:]}/{tab}")
        expect(page.get_by_role("heading", level=1)).to_have_text(mount)
        return page

    def shown_mount(self, mount):
        return self.cluster.radioctl("show-mount", mount)

    def test_from_first_login_to_hearing_a_new_mount(self):
        # The shell and the URL must both quote this path.
        mount = "/bob's&$(show)é.mp3"
        page = self.new_page(permissions=["clipboard-read", "clipboard-write"])
        page.goto(self.cluster.login_link())
        expect(page.get_by_role("heading", name="On air")).to_be_focused()
        self.assertNotIn("link=", page.url)

        page.get_by_role("link", name="New mount").click()
        page.get_by_label("Path").fill("/live.m3u")
        page.get_by_label("Name (optional)").fill(MARKUP)
        press(page, "Create mount")
        expect(page.get_by_role("alert")).to_contain_text("must not end in .m3u")
        self.assert_accessible(page)
        page.get_by_label("Path").fill(mount)
        press(page, "Create mount")

        press(page, "ffmpeg")
        command = copy(page, "ffmpeg command")
        self.assert_accessible(page)
        tone = "ffmpeg -v error -f lavfi -i sine=440:d=120:r=22050 show.flac"
        subprocess.run(tone.split(), cwd=self.cluster.folder, check=True)
        self.addCleanup(self.cluster.stop, self.cluster.spawn("copied", "sh", "-c", command))
        page.get_by_role("link", name="Listen to it").click()
        expect(page.get_by_role("heading", level=1)).to_have_text(MARKUP)

        login = base64.b64encode(re.search("icecast://(.*?)@", command)[1].encode()).decode()
        update = urlencode({"mode": "updinfo", "mount": mount, "song": f"Song {MARKUP}"})
        status, _, _ = self.cluster.request(f"/admin/metadata?{update}", headers={"Authorization": f"Basic {login}"})
        self.assertEqual(status, 200)
        player = page.locator("autoradio-player")
        press(player, "Play")
        player.evaluate("""({ audio }) => {
            const context = new AudioContext();
            window.analyser = new AnalyserNode(context, { fftSize: 8192 });
            context.createMediaElementSource(audio).connect(analyser).connect(context.destination);
        }""")
        loudest_hz = """() => {
            const levels = new Uint8Array(analyser.frequencyBinCount);
            analyser.getByteFrequencyData(levels);
            return levels.indexOf(Math.max(...levels)) * analyser.context.sampleRate / analyser.fftSize;
        }"""
        self.assert_accessible(page)
        eventually("the tone is heard", lambda: abs(page.evaluate(loudest_hz) - 440) < 25)

        page.get_by_role("link", name="On air").click()
        deck = page.get_by_role("region", name="Now playing")
        expect(deck).to_contain_text("Encoder is live")
        expect(deck.get_by_role("link")).to_have_text(MARKUP)
        expect(deck).to_contain_text(f"Song {MARKUP}")
        self.assert_accessible(page)

    def test_concurrent_edit_is_explained_and_loses_nothing(self):
        self.cluster.create_mount("/edit.mp3", "--hold", "45s", "--genre", "Pop")
        page = self.mount_page("/edit.mp3", "settings", color_scheme="dark")
        page.get_by_label("Description").fill(MARKUP)
        expect(page.locator(".field:visible")).to_have_count(11)
        for section in ("Silence and outages", "Listener limits", "Delay"):
            page.locator("summary", has_text=section).click()
        page.get_by_label("Hold").fill("2 years")
        page.get_by_label("Maximum listeners").fill("many")
        page.get_by_label("Burst").fill("soon")
        page.locator("summary", has_text="Delay").click()
        press(page, "Save settings")
        mistakes = ["Maximum listeners must be a whole number", "Burst must be a duration", "Hold must be a duration"]
        expect(page.get_by_role("alert").get_by_role("listitem")).to_contain_text(mistakes)
        self.assertNotIn(MARKUP, self.shown_mount("/edit.mp3"))
        self.assert_accessible(page)
        page.get_by_label("Hold").fill("")
        page.get_by_label("Maximum listeners").fill("")
        page.get_by_label("Burst").fill("2.5s")

        self.cluster.radioctl("edit-mount", "/edit.mp3", "--genre", "Jazz")
        press(page, "Save settings")
        expect(page.get_by_role("alert")).to_contain_text("Genre is now “Jazz”")
        self.assertNotIn(MARKUP, self.shown_mount("/edit.mp3"))
        self.assert_accessible(page)
        page.get_by_role("link", name="On air").click()
        press(page.get_by_role("dialog", name="Leave this page?"), "Cancel")
        press(page, "Save settings")
        expect(page.locator("form[data-unsaved]")).to_have_count(0)
        shown = self.shown_mount("/edit.mp3")
        for expected in (re.escape(MARKUP), "genre +Jazz", "hold +default", r"burst +(2\.5 ?s|2500 ?ms|2s ?500ms)"):
            self.assertRegex(shown, expected)

        press(page, "Delete mount")
        page.get_by_label("Type the mount's path").fill("/edit.mp3")
        press(page.get_by_role("dialog"), "Delete mount")
        expect(page.get_by_role("heading", level=1)).to_have_text("Mounts")
        self.assertNotIn("/edit.mp3", self.cluster.radioctl("list-mounts"))

    def test_fallback_dj_and_ban_on_a_phone(self):
        self.cluster.create_mount("/phone.mp3")
        page = self.mount_page("/phone.mp3", "fallback", viewport=support.PHONE)
        file = self.cluster.folder / "<b>night & day.mp3"
        subprocess.run([*"ffmpeg -v error -f lavfi -i sine=440:d=2".split(), file], check=True)
        press(page, "Upload file")
        page.get_by_label("File", exact=True).set_input_files(file)
        press(page, "Upload")
        expect(page.get_by_role("table", name="Fallbacks")).to_contain_text(file.name)
        self.assert_accessible(page)

        open_tab(page, "DJs")
        press(page, "Add DJ")
        page.get_by_label("Name").fill("anna")
        page.get_by_label("Times", exact=True).fill("Tue 20:00-22:00")
        press(page.get_by_role("dialog"), "Add DJ")
        press(page.get_by_role("dialog", name="Settings for anna"), "Done")
        expect(page.get_by_role("row").filter(has_text="anna")).to_contain_text("Tue 20:00-22:00")
        self.cluster.radioctl("dj", "create", "/phone.mp3", "ben")
        self.cluster.radioctl("dj", "create", "/phone.mp3", "cleo", "--from", "2100-01-01")
        expect(page.get_by_role("row").filter(has_text="cleo")).not_to_contain_text("Put on air")
        expect(page.get_by_role("button", name="Put on air: ben")).to_be_visible()
        press(page, "Reset password of ben")
        press(page.get_by_role("dialog"), "Reset password")
        press(page.get_by_role("dialog", name="Settings for ben"), "Done")
        self.assert_accessible(page)

        open_tab(page, "Share")
        expect(page.get_by_role("group", name="Embed code")).to_contain_text('<autoradio-player mount="/phone.mp3">')
        expect(page.get_by_role("group", name="For sites that allow no scripts")).to_contain_text("max-width: 100%")
        expect(page.get_by_role("region", name="Links for members")).to_contain_text("make the mount private")
        self.assert_accessible(page)

        eventually("the fallback plays", lambda: "is heard by listeners" in self.shown_mount("/phone.mp3"))
        listener = self.enterContext(socket.create_connection((self.cluster.address(), 80), support.TIMEOUT_S))
        listener.sendall(f"GET /phone.mp3 HTTP/1.0\r\nUser-Agent: {MARKUP}\r\n\r\n".encode())
        self.assertIn(b" 200 ", listener.recv(100))
        open_tab(page, "Listeners")
        row = page.get_by_role("row").filter(has_text=MARKUP)
        row.get_by_role("button", name="Ban").click()
        page.get_by_label("Ban by").select_option("user_agent")
        self.assert_accessible(page)
        press(page.get_by_role("dialog"), "Ban")
        eventually("the listener is disconnected", lambda: not listener.recv(1 << 20))
        self.assertLessEqual(page.evaluate("document.documentElement.scrollWidth"), support.PHONE["width"])

        for link, text in (("Files", file.name), ("Bans", MARKUP)):
            press(page, "Menu")
            page.get_by_role("link", name=link, exact=True).click()
            expect(page.get_by_role("table", name=link)).to_contain_text(text)
            self.assert_accessible(page)

    def test_transcoded_mount_follows_its_extension_and_picks_from_lists(self):
        self.cluster.create_mount("/master.flac", "--title", "Master")
        page = self.owner_page()
        page.goto(f"{self.cluster.url()}/admin/#/new-mount")
        page.get_by_label("Path").fill("/mobile.aac")
        page.get_by_label("The audio comes from").select_option("transcode")
        expect(page.get_by_label("Codec")).to_have_value("aac")
        page.get_by_label("Mount to transcode").select_option(label="Master (/master.flac)")
        page.get_by_label("Codec").select_option("opus")
        page.get_by_label("Path").fill("/mobile.ogg")
        press(page, "Create mount")
        open_tab(page, "Settings")
        expect(page.get_by_role("region", name="Transcoding").get_by_label("Codec")).to_have_value("opus")
        expect(page.get_by_label("Mount to transcode")).to_have_value("/master.flac")

    def test_roles_see_only_their_controls(self):
        for mount in ("/dj/own.mp3", "/other.mp3"):
            self.cluster.create_mount(mount)
        operator = self.cluster.radioctl_json("user", "add", "olga", "--role", "operator", "--prefix", "/dj/")["user"]
        viewer = self.cluster.radioctl_json("user", "add", "vera", "--role", "viewer")["user"]
        page = self.new_page()
        page.goto(f"{self.cluster.url()}/admin/#/mounts/dj%2Fown.mp3/settings")
        self.log_in(page, "olga", "wrong")
        expect(page.get_by_role("alert")).to_contain_text("password")
        self.assert_accessible(page)
        self.log_in(page, "olga", operator["password"])
        expect(page.get_by_label("Genre")).to_be_enabled()
        expect(page.get_by_label("Auth URL", exact=True)).to_be_disabled()
        expect(page.get_by_role("link", name=re.compile("People|Bans"))).to_have_count(0)
        page.goto(f"{self.cluster.url()}/admin/#/mounts/other.mp3/settings")
        expect(page.get_by_role("main")).to_contain_text("Your role does not permit this")

        press(page, "Log out")
        self.log_in(page, "vera", viewer["password"])
        expect(page.get_by_label("Genre")).to_be_disabled()
        expect(page.get_by_role("button", name=re.compile("Save|Delete"))).to_have_count(0)
        page.get_by_role("link", name="On air").click()
        expect(page.get_by_role("main")).to_contain_text("/other.mp3")
        expect(page.get_by_role("link", name="New mount")).to_have_count(0)
        page.goto(f"{self.cluster.url()}/admin/#/bans")
        expect(page.get_by_role("heading", name="No access")).to_be_visible()

        self.cluster.radioctl("user", "delete", "vera", "--yes")
        # The menu may be gone already, if a poll has noticed the deletion.
        page.goto(f"{self.cluster.url()}/admin/#/files")
        expect(page.get_by_text("Your session has ended.")).to_be_visible()

        page.goto(f"http://{support.REMOTE_ADDRESS}/admin/")
        expect(page.get_by_role("main")).to_contain_text("not accepted over plain HTTP")
        expect(page.get_by_label("Password")).to_have_count(0)
