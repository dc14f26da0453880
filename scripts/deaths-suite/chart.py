"""Draws docs/deaths.svg: the longest gap that each player had, for each kind of server failure."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from html import escape

# Pixels.
MARGIN, LABEL_WIDTH, COLUMN_WIDTH, BAR_WIDTH, ROW_HEIGHT, HEADER_HEIGHT = 16, 215, 240, 84, 22, 92
INK, GREY, GREEN, RED, RULE = "#1c1c1a", "#5f5f5a", "#1d7a43", "#c4352b", "#d9d9d4"
BOLD = 'font-weight="600"'

ICECAST_PREFIX = "Icecast: "
# Readable labels for the names in main.py and players.py.
LABELS = {
    "kill -9": "Process killed",
    "power off": "Power cut",
    "drain and stop": "Drained and stopped",
    "the page's player in Chromium": "Web player in Chromium",
    "the page's player in Firefox": "Web player in Firefox",
    "the page's player in WebKit": "Web player in WebKit",
    "Chromium's own HLS": "Native HLS in Chromium",
    "ffmpeg": "ffmpeg (HLS)",
    "mpv": "mpv (HLS)",
    "GStreamer": "GStreamer (HLS)",
    "VLC": "VLC (HLS)",
    "Icecast: mpv with a list of all": "mpv with all three URLs",
    "Icecast: a page that tries the next": "Web page that tries the next URL",
}


@dataclass(frozen=True)
class Outcome:
    """What one player did over all trials of one kind of failure."""

    trials: int
    gaps: int
    longest_gap_s: float
    # Trials with a lost or repeated frame, but no silence.
    breaks: int


# Indexed by the kind of failure, then by the player.
Outcomes = Mapping[str, Mapping[str, Outcome]]


def summarize(trials: Mapping[str, Mapping[str, Sequence[tuple[float, int]]]]) -> Outcomes:
    """`trials[kind][player]` has the seconds of silence and the number of breaks in each trial."""

    def outcome(results: Sequence[tuple[float, int]]) -> Outcome:
        gaps = [silence_s for silence_s, _ in results if silence_s]
        breaks = sum(1 for silence_s, count in results if count and not silence_s)
        return Outcome(len(results), len(gaps), max(gaps, default=0), breaks)

    return {kind: {name: outcome(results) for name, results in players.items()} for kind, players in trials.items()}


def text(x: float, y: float, words: str, colour: str = INK, style: str = "") -> str:
    return f'<text x="{x:g}" y="{y:g}" fill="{colour}" {style}>{escape(words)}</text>'


def cell(x: int, y: int, outcome: Outcome, pixels_per_s: float) -> list[str]:
    breaks = f"; {outcome.breaks} had a skip" if outcome.breaks else ""
    if not outcome.gaps:
        return [text(x, y, f"no gap{breaks}", RED if breaks else GREEN)]
    width = round(max(1, outcome.longest_gap_s * pixels_per_s), 1)
    return [
        f'<rect x="{x}" y="{y - 12}" width="{width:g}" height="15" fill="{RED}"/>',
        text(x + width + 6, y, f"{outcome.longest_gap_s:.1f} s", RED, BOLD),
        text(x + width + 54, y, f"{outcome.gaps} of {outcome.trials}{breaks}", GREY),
    ]


def draw(outcomes: Outcomes) -> str:
    """Returns the SVG document. All bars share one linear scale."""
    columns = {kind: MARGIN + LABEL_WIDTH + index * COLUMN_WIDTH for index, kind in enumerate(outcomes)}
    width = MARGIN + LABEL_WIDTH + len(outcomes) * COLUMN_WIDTH
    cells = [outcome for players in outcomes.values() for outcome in players.values()]
    pixels_per_s = BAR_WIDTH / max(1, *(outcome.longest_gap_s for outcome in cells))
    names = list(next(iter(outcomes.values())))
    groups = {
        "autoradio, three nodes": [name for name in names if not name.startswith(ICECAST_PREFIX)],
        "Icecast, three servers": [name for name in names if name.startswith(ICECAST_PREFIX)],
    }
    legend = f"Bars show the longest gap in {cells[0].trials} trials. Grey figures count the trials that had a gap."
    parts = [
        text(MARGIN, 28, "Gaps in the audio when the listener's server dies", style=f'font-size="17" {BOLD}'),
        text(MARGIN, 49, legend, GREY),
        *(text(x, HEADER_HEIGHT - 10, LABELS.get(kind, kind), style=BOLD) for kind, x in columns.items()),
    ]
    y = HEADER_HEIGHT
    for heading, members in groups.items():
        if not members:
            continue
        parts.append(f'<path d="M{MARGIN} {y}H{width - MARGIN}" stroke="{RULE}"/>')
        y += ROW_HEIGHT
        parts.append(text(MARGIN, y, heading, style=BOLD))
        for name in members:
            y += ROW_HEIGHT
            parts.append(text(MARGIN, y, LABELS.get(name, name)))
            for kind, x in columns.items():
                parts += cell(x, y, outcomes[kind][name], pixels_per_s)
        y += MARGIN
    size = f'width="{width}" height="{y}"'
    head = f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12">'
    return "\n".join([head, f'<rect {size} rx="6" fill="#fff"/>', *parts, "</svg>\n"])
