"""The manual at /static/manual/, from a daemon that is installed below a prefix as the package installs it."""

import os
import re
import shutil
import tempfile
from pathlib import Path
from unittest import mock

from cluster import program, run
from playwright.sync_api import expect
from support import PHONE, BrowserTest

BUILD = Path(__file__).resolve().parents[4] / "scripts/build-manual"


class ManualTest(BrowserTest):
    @classmethod
    def start_cluster(cls):
        prefix = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (prefix / "bin").mkdir()
        for name in ("autoradio-node", "radioctl"):
            shutil.copy(program(name), prefix / "bin")
        cls.enterClassContext(mock.patch.dict(os.environ, AUTORADIO_BIN_DIR=str(prefix / "bin")))
        cls.book = prefix / "share/autoradio/manual"
        return super().start_cluster()

    def install_book(self):
        run(BUILD, self.book)
        self.addCleanup(shutil.rmtree, self.book)

    def test_daemon_without_the_book_explains_it_and_needs_no_restart(self):
        page = self.new_page()
        page.goto(self.cluster.url() + "/static/manual/streaming/fallbacks.html#play-a-file")
        expect(page.locator("body")).to_contain_text(re.compile("docs/streaming/fallbacks.md.*scripts/build-manual"))
        self.install_book()
        page.reload()
        expect(page.get_by_role("heading", name="Play a file")).to_be_visible()

    def test_search_works_under_the_policy_without_other_hosts(self):
        self.install_book()
        page, responses, failed = self.new_page(), [], []
        page.on("response", lambda response: responses.append(response))
        page.on("requestfailed", lambda request: failed.append(request.url))
        start = self.cluster.url() + "/static/manual/"
        self.assertIn("script-src 'self';", page.goto(start).headers["content-security-policy"])
        # The second and third searches start in a subfolder, with scripts from the browser's cache.
        for words, heading in [
            ("no sound", "There is no sound"),
            ("buffering", "Listeners hear buffering"),
            ("rent", "What to rent for 100 listeners"),
        ]:
            page.get_by_role("button", name="Toggle Searchbar").click()
            page.get_by_role("searchbox").press_sequentially(words)
            page.locator("#mdbook-searchresults li:nth-child(-n+3)").get_by_role("link", name=heading).click()
            expect(page.get_by_role("heading", name=heading)).to_be_in_viewport()
            page.reload()
        self.assertEqual([url for url in failed if not url.startswith(start)], [])
        self.assertEqual([it.url for it in responses if it.status >= 400 or not it.url.startswith(start)], [])
        index = next(response for response in responses if "searchindex" in response.url)
        self.assertEqual(index.headers["content-encoding"], "gzip")

    def test_pages_are_readable_on_a_phone_in_both_themes(self):
        self.install_book()
        for scheme in ("light", "dark"):
            page = self.new_page(PHONE, color_scheme=scheme)
            page.goto(self.cluster.url() + "/static/manual/operating/console.html")
            self.assertGreater(page.locator("main img").first.evaluate("image => image.naturalWidth"), 0)
            self.assertLessEqual(page.evaluate("document.documentElement.scrollWidth"), PHONE["width"])
            self.assert_accessible(page)

    def test_wrong_address_leads_to_the_contents(self):
        self.install_book()
        page = self.new_page()
        self.assertEqual(page.goto(self.cluster.url() + "/static/manual/streaming/").status, 404)
        page.get_by_role("link", name="Open its contents").click()
        expect(page.get_by_role("heading", name="The autoradio manual")).to_be_visible()
