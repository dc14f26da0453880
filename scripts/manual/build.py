"""Runs mdBook on a copy of docs/, and prepares its output for the daemon: build.py MDBOOK FOLDER"""

import gzip
import hashlib
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
# Marks a folder as a book, which a later run may replace.
NOTICE = "NOTICE.txt"
# The daemon sends FILE.gz if it exists. Smaller files load quickly enough without it.
COMPRESSED_BYTES_MIN = 100_000
INLINE_SCRIPT = re.compile(r"<script>(.*?)</script>", re.DOTALL)


def copy_sources(work: Path) -> None:
    """The changelog lies outside docs/, so it becomes a page here, and the links in both directions follow."""
    docs = shutil.copytree(ROOT / "docs", work / "docs")
    for page in docs.rglob("*.md"):
        page.write_text(page.read_text("utf-8").replace("../CHANGELOG.md", "changelog.md"), "utf-8")
    (docs / "changelog.md").write_text((ROOT / "CHANGELOG.md").read_text("utf-8").replace("](docs/", "]("), "utf-8")
    for name in ("book.toml", "manual.css", "manual.js"):
        shutil.copy(HERE / name, work)
    (work / "theme/fonts").mkdir(parents=True)
    (work / "theme/fonts/fonts.css").write_text("/* This replaces mdBook's fonts with the reader's own. */\n")


def run_mdbook(mdbook: str, work: Path) -> None:
    """A warning is an error, because it usually means that text such as <name> is missing from a page."""
    result = subprocess.run([mdbook, "build", work], stderr=subprocess.PIPE, text=True)
    if result.returncode != 0 or "WARN" in result.stderr:
        sys.exit(f"{result.stderr}scripts/build-manual: correct the pages that mdBook names above")


def move_inline_scripts(book: Path, page: Path) -> None:
    """The daemon's content security policy allows only scripts in files."""

    def to_file(script: re.Match[str]) -> str:
        name = f"inline-{hashlib.sha256(script[1].encode()).hexdigest()[:8]}.js"
        (book / name).write_text(script[1], "utf-8")
        return f'<script src="{"../" * (len(page.relative_to(book).parts) - 1)}{name}"></script>'

    page.write_text(INLINE_SCRIPT.sub(to_file, page.read_text("utf-8")), "utf-8")


def finish(book: Path) -> None:
    # These two serve only static hosts, and the first assumes that the book is the whole site.
    for name in ("404.html", ".nojekyll"):
        (book / name).unlink()
    for page in list(book.rglob("*.html")):
        move_inline_scripts(book, page)
    for file in list(book.rglob("*")):
        if file.suffix in (".html", ".js") and file.stat().st_size >= COMPRESSED_BYTES_MIN:
            Path(f"{file}.gz").write_bytes(gzip.compress(file.read_bytes(), mtime=0))
    shutil.copy(HERE / NOTICE, book)


def is_replaceable(folder: Path) -> bool:
    if not folder.is_dir():
        return not folder.exists()
    notice = folder / NOTICE
    is_book = notice.is_file() and notice.read_bytes().startswith(b"The autoradio manual")
    return is_book or not any(folder.iterdir())


def main(mdbook: str, out: Path) -> None:
    if not is_replaceable(out):
        sys.exit(f"scripts/build-manual: {out} has other files than a manual: name a new or empty folder")
    with tempfile.TemporaryDirectory(prefix="autoradio-manual-") as name:
        work = Path(name)
        copy_sources(work)
        run_mdbook(mdbook, work)
        finish(work / "book")
        if out.exists():
            shutil.rmtree(out)
        shutil.copytree(work / "book", out, copy_function=shutil.copyfile)
    print(f"The manual is in {out}")


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]))
