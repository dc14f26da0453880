"""Prints Markdown tables, and copies them into the docs."""

import re
from pathlib import Path

DOCS = Path(__file__).resolve().parents[2] / "docs"
PAGES = [DOCS / "benchmarks.md", DOCS / "operating/sizing.md"]

# The lines of each table that this run has printed.
printed: list[list[str]] = []


def add_line(line: str) -> None:
    printed[-1].append(line + "\n")
    print(line)


def row(*cells: object) -> None:
    add_line(f"| {' | '.join(map(str, cells))} |")


def header(*names: object) -> None:
    print()
    printed.append([])
    row(*names)
    add_line("|---" * len(names) + "|")


def write(scenario: str) -> None:
    """Puts the nth table below the line `<!-- generated: SCENARIO n -->`, in place of the table that is there."""
    for number, lines in enumerate(printed, 1):
        marker = f"<!-- generated: {scenario} {number} -->\n"
        page = next((page for page in PAGES if marker in page.read_text()), None)
        if not page:
            raise SystemExit(f"cannot write table {number}: no page has the line {marker}")
        before, _, after = page.read_text().partition(marker)
        page.write_text("".join([before, marker, "\n", *lines, re.sub(r"\A\n(\|.*\n)+", "", after)]))
