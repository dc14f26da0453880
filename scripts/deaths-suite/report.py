"""What was heard, as a table and as a picture. `heard[kind][player]` has (seconds of silence, breaks) for each death."""

import time
from html import escape

LABEL, CELL, ROW, GAP, TOP = 250, 7, 22, 22, 84
GOOD, BREAK, SILENT = "#2e9e5b", "#e0a100", "#d23c32"


def table(heard, names, versions):
    def cell(deaths):
        silent, broken = [s for s, _ in deaths if s], sum(bool(breaks and not s) for s, breaks in deaths)
        said = f"{len(silent)} of {len(deaths)}" + (f", up to {max(silent):.1f} s" if silent else "")
        return said + (f"; {broken} with a break" if broken else "")

    rows = [["silent in", *heard], ["---"] * (len(heard) + 1), *([name, *(cell(by[name]) for by in heard.values())] for name in names)]
    return f"\nRun on {time.strftime('%F')} with {versions}.\n\n" + "".join(f"| {' | '.join(row)} |\n" for row in rows)


def picture(heard, names):
    def text(x, y, words, more=""):
        return f'<text x="{x}" y="{y}" {more}>{escape(words)}</text>'

    def bar(x, y, colour):
        return f'<rect x="{x}" y="{y}" width="{CELL - 1}" height="{ROW - 6}" fill="{colour}"/>'

    column = max(CELL * max(len(by[names[0]]) for by in heard.values()), 130) + GAP
    tops = {name: TOP + ROW * row + GAP // 2 * name.startswith("Icecast") for row, name in enumerate(names)}
    parts = [text(12, 26, "The machine dies that has the source, and that every player uses. Who hears it?", 'font-size="16" font-weight="600"')]
    for x, colour, words in (12, GOOD, "nothing to hear"), (140, BREAK, "a break in the tone"), (290, SILENT, "silence"):
        parts += [bar(x, 37, colour), text(x + 12, 49, words)]
    parts += [text(12, top + 12, name) for name, top in tops.items()]
    for index, (kind, by) in enumerate(heard.items()):
        left = LABEL + index * column
        parts.append(text(left, TOP - 8, f"{kind}, {len(by[names[0]])} times", 'font-weight="600"'))
        for name, top in tops.items():
            parts += [bar(left + CELL * n, top, SILENT if s else BREAK if breaks else GOOD) for n, (s, breaks) in enumerate(by[name])]
    size = f'width="{LABEL + len(heard) * column}" height="{max(tops.values()) + ROW + 6}"'
    head = f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="13" fill="#1c1c1a">'
    return "\n".join([head, f'<rect {size} rx="6" fill="#fff"/>', *parts, "</svg>\n"])
