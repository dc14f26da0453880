"""Checks that links in the manual, and manual pages cited in other files, exist."""

import re
import subprocess
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

CODE_BLOCK = re.compile(r"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)
CODE_SPAN = re.compile(r"`[^`\n]*`")
HEADING = re.compile(r"^#+ (.*)", re.MULTILINE)
RELATIVE_LINK = re.compile(r"\]\((?![a-z]+:)([^)\s]+)\)")
# The look-behind skips paths inside other projects' URLs.
CITED_PAGE = re.compile(r"(?:(?<![\w/])|\.\./|autoradio-server/)(docs/[\w/-]+\.md)")


def tracked_files():
    names = subprocess.run(["git", "ls-files", "-z"], cwd=ROOT, check=True, capture_output=True, text=True).stdout
    return [ROOT / name for name in names.split("\0") if (ROOT / name).is_file()]


def prose(page):
    return CODE_BLOCK.sub("", page.read_text())


def anchors(page):
    """The anchors that GitHub generates for a page's headings."""
    found = set()
    for heading in HEADING.findall(prose(page)):
        anchor = base = re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
        repeats = 0
        while anchor in found:
            repeats += 1
            anchor = f"{base}-{repeats}"
        found.add(anchor)
    return found


def resolves(page, link):
    path, _, anchor = link.partition("#")
    target = page.parent / path if path else page
    return target.exists() and (not anchor or anchor in anchors(target))


class Docs(unittest.TestCase):
    maxDiff = None

    def test_relative_links_and_anchors_resolve(self):
        pages = [ROOT / "README.md", ROOT / "CHANGELOG.md", *sorted(ROOT.glob("docs/**/*.md"))]
        broken = [
            f"{page.relative_to(ROOT)}: {link}"
            for page in pages
            for link in RELATIVE_LINK.findall(CODE_SPAN.sub("", prose(page)))
            if not resolves(page, link)
        ]
        self.assertEqual(broken, [])

    def test_cited_pages_exist(self):
        missing = [
            f"{file.relative_to(ROOT)}: {page}"
            for file in tracked_files()
            for page in CITED_PAGE.findall(file.read_text(errors="replace"))
            if not (ROOT / page).is_file()
        ]
        self.assertEqual(missing, [])
