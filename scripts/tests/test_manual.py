"""Builds the manual with scripts/build-manual, and checks the pages as a browser gets them."""

import subprocess
import tempfile
import unittest
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

from test_docs import ROOT, anchors


def build(folder):
    return subprocess.run([ROOT / "scripts/build-manual", folder], capture_output=True, text=True)


class Page(HTMLParser):
    def __init__(self, file):
        super().__init__()
        self.ids, self.links, self.resources, self.inline_scripts = set(), [], [], 0
        self.feed(file.read_text())

    def handle_starttag(self, tag, pairs):
        attributes = dict(pairs)
        self.ids.add(attributes.get("id"))
        addresses = [attributes[name] for name in ("href", "src") if name in attributes]
        (self.links if tag == "a" else self.resources).extend(addresses)
        self.inline_scripts += (tag == "script" and not addresses) or any(name.startswith("on") for name in attributes)


class Manual(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.book = Path(cls.enterClassContext(tempfile.TemporaryDirectory())).resolve()
        result = build(cls.book)
        assert result.returncode == 0, result.stderr
        cls.pages = {file: Page(file) for file in cls.book.rglob("*.html")}

    def resolves(self, file, address):
        parts = urlsplit(address)
        target = (file.parent / unquote(parts.path)).resolve() if parts.path else file
        is_in_book = not parts.netloc and target.is_relative_to(self.book) and target.is_file()
        return is_in_book and (not parts.fragment or unquote(parts.fragment) in self.pages[target].ids)

    def test_links_stay_in_the_book_and_nothing_loads_from_other_hosts(self):
        broken = [
            f"{file.relative_to(self.book)}: {address}"
            for file, page in self.pages.items()
            for address in page.resources + [link for link in page.links if not urlsplit(link).scheme]
            if not self.resolves(file, address)
        ]
        self.assertEqual(broken, [])

    def test_every_page_has_the_anchors_of_its_markdown(self):
        """The console's links are checked against the Markdown."""
        docs = ROOT / "docs"
        for source in set(docs.rglob("*.md")) - {docs / "SUMMARY.md"}:
            page = self.pages[self.book / source.relative_to(docs).with_suffix(".html")]
            self.assertEqual(anchors(source) - page.ids, set(), source)

    def test_no_page_has_a_script_that_the_daemons_policy_blocks(self):
        self.assertEqual([file for file, page in self.pages.items() if page.inline_scripts], [])

    def test_only_an_earlier_book_is_replaced(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        own = folder / "index.html"
        own.write_text("my website")
        self.assertIn("has other files than a manual", build(folder).stderr)
        self.assertEqual(own.read_text(), "my website")

        own.unlink()
        self.assertEqual(build(folder).returncode, 0)
        (folder / "removed-page.html").touch()
        self.assertEqual(build(folder).returncode, 0)
        self.assertFalse((folder / "removed-page.html").exists())
