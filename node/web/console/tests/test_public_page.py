"""The listeners' page and /player.html."""

import base64
import urllib.parse

import support
from playwright.sync_api import expect
from support import MARKUP

# Defines `isAudible()`, which checks whether the output of the player is louder than silence.
ATTACH_METER = """(player) => {
  const context = new AudioContext(), analyser = context.createAnalyser(), samples = new Float32Array(2048);
  context.createMediaElementSource(player.audio).connect(analyser).connect(context.destination);
  window.isAudible = () => (analyser.getFloatTimeDomainData(samples), Math.max(...samples) > 0.02);
}"""


class PublicPageTest(support.BrowserTest):
    def set_title(self, password, title):
        query = urllib.parse.urlencode({"mode": "updinfo", "mount": "/live.mp3", "song": title})
        login = {"Authorization": "Basic " + base64.b64encode(f"source:{password}".encode()).decode()}
        request, path = self.cluster.request, f"/admin/metadata?{query}"
        support.eventually("the title is set", lambda: b"successful" in request(path, headers=login)[2])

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
            self.set_title(password, f"{MARKUP} - {title} {MARKUP}")
            self.wait_for_text(page, ".now .title", f"{title} {MARKUP}")
        self.wait_for_text(page, ".songs .title", f"One {MARKUP}")
        expect(page.get_by_role("heading", level=1)).to_have_text(f"Harbour {MARKUP}")
        expect(page.locator(".card h3")).to_have_text([f"Jazz {MARKUP}", f"Talk {MARKUP}"])
        expect(page.locator("b")).to_have_count(0)
        self.assertTrue(page.evaluate("document.documentElement.scrollWidth <= innerWidth"))

        page.locator("autoradio-player").evaluate(ATTACH_METER)
        page.get_by_role("button", name="Play", exact=True).press("Enter")
        self.assert_accessible(page)
        page.emulate_media(color_scheme="light")
        self.assert_accessible(page)
        support.eventually("the stream is audible", lambda: page.evaluate("isAudible()"))

        page.get_by_role("link", name="Talk").press("Enter")
        expect(page.get_by_role("heading", name="Talk", level=2)).to_be_focused()
        expect(page.locator(".hero > .cover")).to_have_attribute("src", "/static/public/cover.png")
        expect(page.get_by_role("region", name="Embed the player")).to_contain_text("/player.html?mount=/talk.mp3")
        page.go_back()
        expect(page.locator("autoradio-player")).to_have_attribute("mount", "/live.mp3")
        expect(page.get_by_role("button", name="Stop")).to_be_visible()

        page.goto(cluster.url() + "/player.html")
        expect(page.locator("autoradio-player .name")).to_have_text(f"Jazz {MARKUP}")
        page.locator("autoradio-player").evaluate(ATTACH_METER)
        page.get_by_role("button", name="Play").click()
        support.eventually("the main mount is audible", lambda: page.evaluate("isAudible()"))
