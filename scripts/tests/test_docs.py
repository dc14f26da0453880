"""Checks that the manual's links and the labels that it quotes exist, and so do the pages that other files cite."""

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
# Bold text of up to five words that starts like a sentence, but does not end like one, or start a list item.
LABEL = re.compile(r"(?<!^- )(?<!^\d\. )\*\*([A-Z][a-z]+(?:\s[\w'()-]+){0,4})\*\*", re.MULTILINE)
# Bold text that has this form, but is no label.
EMPHASIS = {"Read its notes", "To keep etcd's data"}
TASK_PAGES = ["getting-started.md", "security.md", "privacy.md", "streaming/*.md", "operating/*.md", "migrating/*.md"]
LABEL_SOURCES = ["admin/console/web/**/*.js", "cluster/settings/src/tables/*.rs", "web/public/web/languages/en.json"]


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

    def test_book_lists_every_page_once(self):
        docs = ROOT / "docs"
        pages = [str(page.relative_to(docs)) for page in docs.rglob("*.md") if page.name != "SUMMARY.md"]
        self.assertCountEqual(RELATIVE_LINK.findall((docs / "SUMMARY.md").read_text()), [*pages, "../CHANGELOG.md"])

    def test_labels_in_task_pages_exist_in_the_console(self):
        sources = "".join(file.read_text() for pattern in LABEL_SOURCES for file in (ROOT / "node").glob(pattern))
        unknown = [
            f"{page.relative_to(ROOT)}: {label}"
            for pattern in TASK_PAGES
            for page in (ROOT / "docs").glob(pattern)
            for label in (" ".join(text.split()) for text in LABEL.findall(prose(page)))
            if label not in EMPHASIS and not re.search(rf'["`]{re.escape(label)}(?!\w)', sources)
        ]
        self.assertEqual(unknown, [])

    def test_cited_pages_exist(self):
        missing = [
            f"{file.relative_to(ROOT)}: {page}"
            for file in tracked_files()
            for page in CITED_PAGE.findall(file.read_text(errors="replace"))
            if not (ROOT / page).is_file()
        ]
        self.assertEqual(missing, [])
