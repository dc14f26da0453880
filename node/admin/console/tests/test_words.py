"""Keeps the terms of the cluster, second names for one thing, and raw keys off the station's pages."""

import re
import unittest
from collections.abc import Iterator

import support
import test_day
from playwright.sync_api import Page, expect
from test_day import label, rows
from test_library import press

# Each banned term, and the word to use instead.
BANNED = {
    r"nodes?": "server",
    r"clusters?": "station, or servers",
    r"voters?|learners?|quorum|majority|leader|leases?|epochs?": "what the station notices",
    r"drain\w*": "out of service",
    r"playout": "playlists",
    r"slots?": "show, or times",
    r"songs?": "track",
    r"streams?": "mount",
    r"radioctl|put-file|--[a-z][a-z-]+": "the console's own page or label",
    r"IANA|number \d+|priority \d+": "plain words",
}
# Other programs' labels, and "stream" as the name of a technical format.
ALLOWED = re.compile(
    r"Stream Key|then Stream,|(HLS|chained|continuous|SHOUTcast) stream|[Ss]tream id|(Pull the|Relay this) stream"
)
# These pages are for the person who runs the machines. The login page names the command that gets an owner back in.
TECHNICAL_SCRIPTS = ("pages/servers", "pages/domain", "shell/login.js")
# The stored texts that the console translates.
STORED_TEXT = re.compile(r"source lease (created|changed|deleted)")
# The buttons that only open a dialog.
OPENERS = re.compile(r"^(Add|New|Edit|Create|Invite|Import|Upload|Pin|Put on|Move or|Require|Change|Reset|Delete)\b")
STATION_ROUTES = """
    on-air mounts new-mount music music/playlists music/playlist music/playlist/hits music/downloads music/missing
    schedule episodes recordings timeline files bin statistics statistics/plays statistics/spots statistics/reports
    mounts/live.mp3 mounts/live.mp3/listeners mounts/live.mp3/encoder mounts/live.mp3/djs mounts/live.mp3/playlists
    mounts/live.mp3/programme mounts/live.mp3/fallback mounts/live.mp3/share mounts/live.mp3/settings mounts/idle.mp3
    bans people people/tokens people/audit
    settings/station settings/domain settings/history settings/cluster settings/alerts settings/hooks
""".split()
# Everything that a person can read or hear, apart from text that is meant to be copied into another program.
READ_TEXTS = """root => {
  const texts = [], walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  while (walker.nextNode())
    if (!walker.currentNode.parentElement.closest("code, pre, textarea, .mono")) texts.push(walker.currentNode.data);
  for (const name of ["aria-label", "title", "placeholder"])
    texts.push(...[...root.querySelectorAll(`[${name}]`)].map(element => element.getAttribute(name)));
  return texts;
}"""


def banned_terms(text: str) -> Iterator[str]:
    # A path, an address or a file name is not a word.
    words = re.sub(r"\S*(/|\w\.\w)\S*", "", ALLOWED.sub("", text))
    for pattern, instead in BANNED.items():
        if found := re.search(rf"(?<![\w-])({pattern})(?![\w-])", words, re.IGNORECASE):
            yield f"{found[0]!r} (write: {instead}) in {text!r}"


def phrases(script: str) -> Iterator[str]:
    """The strings of a script that are meant for people. The others are single words in lower case, or class names."""
    code = re.sub(r"/\*.*?\*/|(?<![:\w\"'`/])//[^\n]*|class: [\"`][^\"`]*[\"`]", "", script, flags=re.DOTALL)
    while (shorter := re.sub(r"\$\{[^{}\"`]*\}", "…", code)) != code:
        code = shorter
    for line in code.splitlines():
        for quoted in re.findall(r'"[^"]*"', line) + re.findall(r"`[^`$]*`", line):
            if re.search(r"[A-Z][a-z]|\w \w", quoted) and f"{quoted}.split(" not in line:
                yield quoted[1:-1]


class ScriptsTest(unittest.TestCase):
    """Also finds the texts of states that the pages' test does not reach."""

    def test_check_tells_phrases_from_code(self) -> None:
        script = 'h("p", { class: "stack node" }, `${node.name} is a voter`, "Node", kind === "playout"); // a node'
        self.assertEqual([len(list(banned_terms(it))) for it in phrases(script)], [1, 1])
        self.assertEqual(list(banned_terms("Open https://example.org/stream.mp3 with autoradio-node")), [])

    def test_scripts_use_the_stations_words(self) -> None:
        web, found = support.WEB_FOLDERS["console"], []
        for script in web.rglob("*.js"):
            if not (name := str(script.relative_to(web))).startswith(TECHNICAL_SCRIPTS):
                shown = [phrase for phrase in phrases(script.read_text()) if not STORED_TEXT.fullmatch(phrase)]
                found += [f"{name}: {term}" for phrase in shown for term in banned_terms(phrase)]
        self.assertFalse(found, "\n" + "\n".join(found))


class PagesTest(test_day.DayCase):
    """Reads the pages with the labels, help and messages that the server supplies."""

    def raw_keys(self) -> re.Pattern[str]:
        tables = ["settings", "mount-settings"]
        tables += [f"resources/{name}/settings" for name in ("show", "playlist", "dj", "alert", "download")]
        settings = [setting for table in tables for setting in self.api(f"{table}?limit=1000")["items"]]
        settings += [member for setting in settings for member in setting.get("members") or []]
        keys = {setting.get(field) or "" for setting in settings for field in ("name", "field")}
        # A key of one word, such as "genre", is also plain English.
        return re.compile(rf"(?<![\w/-])({'|'.join(key for key in keys if re.search('[-_]', key))})(?![\w-])")

    def fill_station(self) -> None:
        self.add_playlist("hits", ["One", "Two"], seconds=60)
        self.add_playlist("empty", [])
        self.add_mount("/live.mp3", "hits", record_s="1h")
        self.add_mount("/idle.mp3", "empty")
        self.api("mounts/live.mp3/djs", "POST", {"name": "anna", "priority": 10, "slots": ["Tue 20:00-22:00"]})
        self.cluster.radioctl("show", "create", "/live.mp3", "Talk", "--slot", "Wed 20:00-21:00", "--dj", "anna")
        self.api("alerts", "POST", {"channel": "json", "url": "http://127.0.0.1:9/alert"})
        self.api("hooks", "POST", {"event": "node-down", "url": "http://127.0.0.1:9/hook"})
        self.api("settings/station-color", "PUT", {"value": "#112233"})
        self.cluster.send_tone("/studio.mp3", self.cluster.create_mount("/studio.mp3"))
        support.eventually("the encoder plays", lambda: self.api("mounts/studio.mp3")["playing"]["kind"] == "source")
        self.cluster.radioctl("source", "kick", "/studio.mp3", "--yes")

    def texts_of(self, page: Page, route: str) -> list[str]:
        """The texts of a page, and of each dialog that its buttons open."""
        page.goto("about:blank")
        page.goto(f"{self.cluster.url()}/admin/#/{route}")
        expect(page.get_by_role("heading", level=1)).to_be_visible()
        expect(page.locator("[aria-busy]")).to_have_count(0)
        self.assertNotRegex(page.get_by_role("heading", level=1).inner_text(), "not found|could not|cannot", route)
        texts, dialog = page.locator("body").evaluate(READ_TEXTS), page.get_by_role("dialog")
        openers = page.locator("main button[type=button]:enabled").and_(page.get_by_role("button", name=OPENERS))
        for opener in openers.all():
            opener.click()
            expect(dialog.or_(page.locator("main:not(:has([aria-busy]))")).last).to_be_visible()
            if dialog.count():
                texts += dialog.evaluate(READ_TEXTS)
                page.keyboard.press("Escape")
                expect(page.locator("dialog, [aria-busy]")).to_have_count(0)
        return texts

    def test_pages_and_dialogs_have_no_banned_word_and_no_raw_key(self) -> None:
        self.fill_station()
        page, keys, found = self.open("mounts"), self.raw_keys(), set()
        for route in STATION_ROUTES:
            for text in self.texts_of(page, route):
                found.update(f"{route}: {term}" for term in banned_terms(text))
                found.update(f"{route}: the key {key!r} in {text!r}" for key in keys.findall(text))
        self.assertFalse(found, "\n" + "\n".join(sorted(found)))


class MessagesTest(test_day.DayCase):
    def test_refused_relay_names_the_checkbox_of_its_form(self) -> None:
        page = self.open("new-mount")
        label(page, "Path").fill("/relay.mp3")
        label(page, "The audio comes from").select_option("relay")
        label(page, "URL to relay").fill("http://127.0.0.1:9/partner.mp3")
        press(page, "Create mount")
        expect(page.get_by_role("alert")).to_contain_text("an owner can allow private addresses.")
        label(page, "Allow private addresses").check()
        press(page, "Create mount")
        expect(page.get_by_text("Created /relay.mp3.")).to_be_visible()

    def test_silent_playlists_give_a_cause_and_a_remedy(self) -> None:
        self.add_playlist("empty", [])
        self.add_mount("/empty.mp3", "empty")
        row = rows(self.open("mounts"), "Mounts").filter(has_text="/empty.mp3")
        expect(row).to_contain_text("the playlists have no tracks; add music to them")

    def test_folder_that_a_playlist_cannot_play_is_refused(self) -> None:
        self.add_mount("/jazz.mp3")
        self.add("Music/Jazz/1.flac", "Blue")
        self.api("track-folders/move", "POST", {"folder": "Music/Jazz", "mount": "/jazz.mp3"})
        page = self.open("music/playlist")
        dialog = page.get_by_role("dialog")
        label(page, "Play").select_option("some")
        press(page, "Add a folder")
        for folder, problem in (("Jazz", "The library has no folder Jazz."), ("Music/Jazz", "belong to one mount")):
            label(dialog, "Folder").fill(folder)
            press(dialog, "Add folder")
            expect(dialog.get_by_role("alert")).to_contain_text(problem)
        press(dialog, "Cancel")
        label(page, "Belongs to").select_option("/jazz.mp3")
        press(page, "Add a folder")
        press(dialog, "Music 1")
        press(dialog, "Jazz 1")
        press(dialog, "Add folder")
        expect(rows(page, "Chosen folders")).to_contain_text("Music/Jazz")
        press(page, "Remove the folder Music/Jazz")
        expect(rows(page, "Chosen folders")).to_have_count(0)

    def test_single_server_is_not_warned_about_a_majority(self) -> None:
        expect(self.open("servers/checks").get_by_text("The station has one server")).to_be_visible()

    def test_lost_source_needs_attention_until_it_is_dismissed(self) -> None:
        encoder = self.cluster.send_tone("/lost.mp3", self.cluster.create_mount("/lost.mp3"))
        support.eventually("the mount plays", lambda: self.api("mounts/lost.mp3")["playing"]["kind"] == "source")
        page = self.open("")
        self.cluster.stop(encoder)
        dismiss = page.get_by_role("button", name="Dismiss: /lost.mp3")
        expect(dismiss).to_be_visible(timeout=30_000)
        page.reload()
        dismiss.click()
        expect(dismiss).to_have_count(0)

    def test_erasing_sessions_names_the_losses_first(self) -> None:
        page = self.open("settings/history")
        press(page, "Erase listener sessions")
        dialog = page.get_by_role("dialog")
        expect(dialog).to_contain_text("royalty reports")
        self.assert_accessible(page)
        press(dialog, "Erase sessions")
        expect(page.get_by_text("Erased the listener sessions.")).to_be_visible()

    def test_rejected_setting_is_named_by_its_label(self) -> None:
        page = self.open("settings/history")
        press(page, "Edit Keep sessions for")
        dialog = page.get_by_role("dialog", name="Keep sessions for")
        dialog.get_by_role("textbox").fill("a while")
        press(dialog, "Save")
        expect(dialog.get_by_role("alert")).to_contain_text('Keep sessions for "a while": give whole days')
        expect(dialog).not_to_contain_text("history-retention")

        page = self.open("music/playlist")
        label(page, "Name").fill("varied")
        page.locator("summary", has_text="Select by genre").click()
        label(page, "Newer than").fill("1m")
        press(page, "Create playlist")
        expect(page.get_by_role("alert")).to_contain_text("Newer than must be a duration")

    def test_statistics_cover_a_calendar_month_on_every_tab(self) -> None:
        self.add_mount("/month.mp3")
        page = self.open("statistics?mount=/month.mp3")
        label(page, "Period").select_option("month")
        [month] = label(page, "Month").select_option(index=1)
        with page.expect_response(re.compile("/plays.*from_ms")) as plays:
            page.get_by_role("link", name="Play log").click()
        expect(label(page, "Month")).to_have_value(month)
        first_ms = page.evaluate("month => Date.parse(`${month}-01`)", month)
        self.assertEqual((plays.value.status, f"from_ms={first_ms}&" in plays.value.url), (200, True))
