"""The listeners' page, /player.html, the schedule, and AzuraCast's WebSocket."""

import base64
import json
import subprocess
import urllib.parse
from datetime import UTC, datetime, timedelta

import support
from playwright.sync_api import expect
from support import MARKUP

# Defines `isAudible()`, which checks whether the output of the player is louder than silence.
ATTACH_METER = """(player) => {
  const context = new AudioContext(), analyser = context.createAnalyser(), samples = new Float32Array(2048);
  context.createMediaElementSource(player.audio).connect(analyser).connect(context.destination);
  window.isAudible = () => (analyser.getFloatTimeDomainData(samples), Math.max(...samples) > 0.02);
}"""
TEXT_LEFT = """(element) => {
  const range = document.createRange();
  range.selectNodeContents(element);
  return range.getBoundingClientRect().left;
}"""
# Collects the WebSocket's messages, and finally its close code, in `received`.
SUBSCRIBE = """(station) => {
  const socket = new WebSocket(`ws://${location.host}/api/live/nowplaying/websocket`), list = [];
  Object.assign(window, { socket, received: list });
  socket.onopen = () => socket.send(JSON.stringify({ subs: { [`station:${station}`]: { recover: true } } }));
  socket.onmessage = ({ data }) => list.push(JSON.parse(data));
  socket.onclose = ({ code }) => list.push(code);
}"""
# The loop keeps a short episode playing for the rest of a test.
SEEK = """(audio, seconds) => new Promise((resolve) => {
  Object.assign(audio, { loop: true, onseeked: () => resolve(audio.currentTime), currentTime: seconds });
})"""
# Runs in Debian's Python, which has the package python3-icalendar.
READ_CALENDAR = """import icalendar, json, sys
events = icalendar.Calendar.from_ical(sys.stdin.buffer.read()).walk("VEVENT")
assert not any(it.errors for it in events)
times = lambda it: [it[name].dt.timestamp() for name in ("DTSTART", "DTEND")]
print(json.dumps([[it["SUMMARY"], it.get("DESCRIPTION"), *times(it)] for it in events]))
"""


def set_title(cluster: support.ConsoleCluster, password: str, title: str) -> None:
    query = urllib.parse.urlencode({"mode": "updinfo", "mount": "/live.mp3", "song": title})
    login = {"Authorization": "Basic " + base64.b64encode(f"source:{password}".encode()).decode()}
    request, path = cluster.request, f"/admin/metadata?{query}"
    support.eventually("the title is set", lambda: b"successful" in request(path, headers=login)[2])


class PublicPageTest(support.BrowserTest):
    def wait_for_text(self, page, selector, text):
        """Makes the page refresh itself, as it does when the listener returns to its tab, until the text appears."""

        def is_shown():
            page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
            return text in page.locator(selector).all_inner_texts()

        support.eventually(f"{selector} shows {text}", is_shown)

    def test_listener_sees_text_as_text_and_hears_the_stream(self):
        cluster, page = self.cluster, self.new_page(support.PHONE, color_scheme="dark")
        page.goto(cluster.url())
        expect(page.get_by_role("heading", name="Nothing is on air yet")).to_be_visible()
        self.assert_accessible(page)

        password = cluster.create_mount("/live.mp3", "--title", f"Jazz {MARKUP}", "--description", MARKUP)
        cluster.send_tone("/live.mp3", password)
        cluster.radioctl("cluster", "set", "station-name", f"Harbour {MARKUP}")
        cluster.radioctl("cluster", "set", "history", "false")
        missing_cover = cluster.url() + "/static/public/none.png"
        cluster.create_mount("/talk.mp3", "--title", f"Talk {MARKUP}", "--cover", missing_cover)
        cluster.create_mount("/studio.mp3", "--hidden")
        for title in ("One", "Two"):
            set_title(cluster, password, f"{MARKUP} - {title} {MARKUP}")
            self.wait_for_text(page, ".now .title", f"{title} {MARKUP}")
        self.wait_for_text(page, ".songs .title", f"One {MARKUP}")
        expect(page.get_by_role("heading", level=1)).to_have_text(f"Harbour {MARKUP}")
        expect(page.locator(".card h3")).to_have_text([f"Jazz {MARKUP}", f"Talk {MARKUP}"])
        expect(page.locator("b")).to_have_count(0)
        self.assertTrue(page.evaluate("document.documentElement.scrollWidth <= innerWidth"))

        set_title(cluster, password, "فيروز - Three")
        self.wait_for_text(page, ".now .artist", "فيروز")
        starts = [page.locator(f".now .{line}").evaluate(TEXT_LEFT) for line in ("title", "artist")]
        self.assertAlmostEqual(*starts, delta=2, msg="a right-to-left artist stays below the title")

        page.locator("autoradio-player").evaluate(ATTACH_METER)
        page.get_by_role("button", name="Play", exact=True).press("Enter")
        self.assert_accessible(page)
        page.emulate_media(color_scheme="light")
        self.assert_accessible(page)
        support.eventually("the stream is audible", lambda: page.evaluate("isAudible()"))

        page.get_by_role("link", name="Talk").press("Enter")
        expect(page.get_by_role("heading", name="Talk", level=2)).to_be_focused()
        expect(page.locator(".hero > .cover")).to_have_attribute("src", "/static/public/cover.png")
        expect(page.locator("code:visible")).to_have_count(0)
        page.get_by_text("Apps, addresses and embed codes").press("Enter")
        expect(page.get_by_role("region", name="Embed the player")).to_contain_text("/player.html?mount=/talk.mp3")
        page.go_back()
        expect(page.locator("autoradio-player")).to_have_attribute("mount", "/live.mp3")
        expect(page.get_by_role("button", name="Stop")).to_be_visible()

        page.goto(cluster.url() + "/player.html")
        expect(page.locator("autoradio-player .name")).to_have_text(f"Jazz {MARKUP}")
        page.locator("autoradio-player").evaluate(ATTACH_METER)
        page.get_by_role("button", name="Play").click()
        support.eventually("the main mount is audible", lambda: page.evaluate("isAudible()"))


class ScheduleTest(support.BrowserTest):
    """A station with a show that is on air and was also on air a week ago, and one that starts in two hours."""

    JAZZ = f"Jazz {MARKUP}"
    DESCRIPTION = f"Cool; hot, {MARKUP}\nEND:VEVENT " + "ö" * 60

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cluster, cls.start = cls.cluster, datetime.now(UTC).replace(minute=0, second=0, microsecond=0)

        def add_show(mount: str, name: str, hours: range, *options: str) -> None:
            start, end = (cls.start + timedelta(hours=it) for it in (hours.start, hours.stop))
            times = ["--slot", f"{start:%a %H:%M}-{end:%H:%M}", "--from", f"{start - timedelta(days=7):%F}"]
            cluster.radioctl("show", "create", mount, name, *times, *options)

        cluster.radioctl("put-file", support.WEB_FOLDERS["public"] / "cover.png")
        cls.password = cluster.create_mount("/live.mp3", "--title", "Harbour", "--shortcode", "harbour")
        cluster.send_tone("/live.mp3", cls.password)
        cluster.radioctl("dj", "add", "/live.mp3", "secret-login")
        details = ["--dj", "secret-login", "--description", cls.DESCRIPTION, "--cover", "file:cover.png"]
        add_show("/live.mp3", cls.JAZZ, range(2), *details, "--listen-again", "--podcast")
        add_show("/live.mp3", "News", range(2, 3))
        for mount, option in [("/hidden.mp3", "--hidden"), ("/private.mp3", "--private")]:
            cluster.create_mount(mount, option)
            add_show(mount, "secret show", range(2))
        cluster.radioctl("cluster", "set", "station-color", "#ff0")
        support.eventually("the colour is public", lambda: "color-ffff00" in cluster.get(1, "/"))

    def test_programs_read_the_schedule_and_follow_the_station(self) -> None:
        cluster, start_s = self.cluster, self.start.timestamp()
        calendar = cluster.request("/api/schedule.ics?mount=/live.mp3")[2]
        events = json.loads(subprocess.check_output(["/usr/bin/python3", "-c", READ_CALENDAR], input=calendar))
        self.assertIn([self.JAZZ, self.DESCRIPTION, start_s, start_s + 7200], events)
        rows = json.loads(cluster.get(1, "/api/station/harbour/schedule?rows=2"))
        self.assertEqual([(it["name"], it["is_now"]) for it in rows], [(self.JAZZ, True), ("News", False)])
        self.assertEqual(cluster.request("/api/station/harbour/schedule?start=soon")[0], 400)
        self.assertLess(cluster.request("/api/station/harbour/art/0")[0], 400)
        stations = json.loads(cluster.get(1, "/api/stations"))
        self.assertEqual([it["shortcode"] for it in stations], ["harbour"])
        self.assertEqual(json.loads(cluster.get(1, "/api/station/1"))["id"], stations[0]["id"])
        for path in ["/", "/api/schedule.html", "/api/schedule.ics", "/api/schedule.json", "/api/station/1/schedule"]:
            self.assertNotIn("secret", cluster.get(1, path))
            for name in ["hidden", "private"]:
                status, _, body = cluster.request(path.replace("/1/", f"/{name}_mp3/") + f"?mount=/{name}.mp3")
                self.assertEqual((status, b"secret" in body), (200 if path.endswith("json") else 404, False), path)

        page = self.new_page()
        page.goto(cluster.url())
        page.evaluate(SUBSCRIBE, "harbour")
        first = support.eventually("the WebSocket is subscribed", lambda: page.evaluate("received[0]"))
        [publication] = first["connect"]["subs"]["station:harbour"]["publications"]
        self.assertEqual(publication["data"]["np"]["station"]["name"], "Harbour")
        set_title(cluster, self.password, "Ann - One")
        songs = "received.map((it) => it.pub?.data.np.now_playing.song.text)"
        support.eventually("the WebSocket has the new song", lambda: "Ann - One" in page.evaluate(songs))
        self.assertEqual(cluster.get(1, "/api/nowplaying_static/harbour.txt"), "Ann - One")
        page.evaluate("() => { for (let count = 0; count < 100; count++) socket.send('{}'); }")
        support.eventually("a client that sends too much is closed", lambda: 1006 in page.evaluate("received"))
        page.evaluate(SUBSCRIBE, "hidden_mp3")
        self.assertEqual(support.eventually("the WebSocket closes", lambda: page.evaluate("received")), [1008])

    def test_listener_sees_the_shows_in_their_language_and_time_zone(self) -> None:
        cluster, page = self.cluster, self.new_page(support.PHONE, locale="de-DE", timezone_id="Asia/Tokyo")
        clock = [f"{(self.start.hour + 9 + hours) % 24}:00" for hours in (0, 2)]
        page.goto(cluster.url())
        expect(page.locator(".hero .shows .title")).to_have_text([self.JAZZ, "News"])
        expect(page.get_by_role("button", name="Abspielen")).to_be_visible()
        expect(page.locator("footer")).to_contain_text("Maschinell übersetzt")
        expect(page.locator(".week li[aria-current] time")).to_have_text(clock)
        cover = page.locator(".hero > .cover[src*=shows]")
        support.eventually("the show's cover is loaded", lambda: cover.evaluate("it => it.naturalWidth > 0"))
        expect(page.locator("b")).to_have_count(0)
        self.assertTrue(page.evaluate("document.documentElement.scrollWidth <= innerWidth"))
        for scheme in ("dark", "light"):
            page.emulate_media(color_scheme=scheme)
            self.assert_accessible(page)

        page.locator(".technical summary").click()
        codes = "".join(page.locator("code", has_text="<iframe").all_inner_texts())
        page.route("**/website", lambda route: route.fulfill(content_type="text/html", body=codes))
        page.goto(cluster.url() + "/website")
        player, schedule = (page.frame_locator(f"iframe[src*={name}]") for name in ("player", "schedule"))
        expect(player.locator(".show-now")).to_have_text(f"Jetzt: {self.JAZZ}")
        expect(player.locator(".show-next")).to_contain_text(f"{clock[1]} News")
        expect(schedule.locator("li[aria-current] time")).to_have_text(clock)
        self.assertTrue(page.evaluate("document.documentElement.scrollWidth <= innerWidth"))
        page.goto(cluster.url() + "/api/schedule.html?lang=fr")
        expect(page.get_by_role("heading")).to_have_text("Programme de Harbour")
        self.assert_accessible(page)

    def test_listener_seeks_in_an_episode(self) -> None:
        cluster, page, audio = self.cluster, self.new_page(), self.cluster.folder / "episode.wav"
        audio.write_bytes(support.noise_wav(20))
        date = f"{self.start - timedelta(days=7):%F}"
        cluster.radioctl("episode", "replace", "/live.mp3", self.JAZZ, date, audio)
        support.eventually("the episode is listed", lambda: "chip listen" in cluster.get(1, "/"))
        page.goto(cluster.url())
        feed = page.get_by_role("link", name="Podcast feed").get_attribute("href")
        self.assertIn("<enclosure", cluster.get(1, feed))
        page.get_by_role("button", name="Play", exact=True).click()
        page.get_by_role("link", name=f"Listen: {self.JAZZ}, {date}").click()
        expect(page.get_by_role("button", name="Play", exact=True)).to_be_visible()
        episode = page.locator("#episode audio")
        support.eventually("the episode plays", lambda: episode.evaluate("it => it.currentTime > 0"))
        self.assertGreaterEqual(episode.evaluate(SEEK, 12), 12)

        page.locator(".series").get_by_role("link", name=self.JAZZ, exact=True).click()
        expect(page.get_by_role("heading", name="Listen again")).to_be_focused()
        self.assertFalse(episode.evaluate("it => it.paused"))
        self.assert_accessible(page)
        page.get_by_role("button", name="Play", exact=True).click()
        support.eventually("the live stream pauses the episode", lambda: episode.evaluate("it => it.paused"))
