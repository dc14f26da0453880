"""Decodes what the station's long-lived listeners received, and checks it for silences, jumps and fragments."""

from dataclasses import dataclass
from itertools import zip_longest
from pathlib import Path

from soak_audio import read_player
from soak_evidence import FAULTS, Evidence, Period
from soak_streams import FRAME_S
from station_passages import RATE_HZ, decode, passages, samples_of

# Longer than the burst, whose frames arrive late.
CLOCK_FRAMES = 400
# A listener of the transcoded mount is behind, and the two sides of a partition differ.
CANDIDATE_RANGE_S = 45
# Playout plays no shorter part of a song, and pauses instead.
SHORTEST_SONG_S = 3
# In a segue, neither track may dominate for a moment.
LONGEST_S = {"silence": 1.5, "unknown": 3}


@dataclass(frozen=True)
class Heard(Period):
    """A passage in real time. `kind` is "file", "silence" or "unknown", `subject` the player, and `text` the title."""

    file: Path = Path()
    # The positions in the file.
    from_s: float = 0
    until_s: float = 0


def files_by_title(evidence: Evidence) -> dict[str, Path]:
    library = evidence.folder / "music" / "library"
    tracks = evidence.document("tracks.json")["tracks"]
    return {track["title"]: library / track["paths"][0] for track in tracks if track["title"] != "News"}


def candidates(evidence: Evidence) -> list[tuple[Period, Path]]:
    """Everything that any record, or the test itself, expects at some time."""
    files, music = files_by_title(evidence), evidence.folder / "music"
    titled = [(it["title"], it["start_ms"] / 1000, it["length_s"]) for it in evidence.document("plays.json")["plays"]]
    titled += [(it["title"], it["time_ms"] / 1000, it["length_s"]) for it in evidence.document("spots.json")["airings"]]
    for preview in (evidence.folder / "previews").iterdir():
        entries = evidence.document(f"previews/{preview.name}")["entries"][:8]
        titled += [(it["title"], it["start_ms"] / 1000, it["length_ms"] / 1000) for it in entries]
    found = []
    for title, start, length_s in set(titled):
        period = Period("candidate", title, start, start + (length_s or 0))
        if title == "News":
            found += [(period, music / it.subject) for it in evidence.during("bulletin") if it.start < start][-2:]
        elif title in files:
            found.append((period, files[title]))
    return found + [(show, music / "anna.mp3") for show in evidence.during("show") if show.subject == "Live"]


def listen(evidence: Evidence, player: str) -> list[Heard]:
    arrivals, _ = read_player(evidence.folder / "players" / player)
    expected, titles = candidates(evidence), {file: title for title, file in files_by_title(evidence).items()}

    def time_of(position_s: float) -> float:
        """When the audio was at the stream's live edge. A frame can arrive late, but not early."""
        first = min(int(position_s / FRAME_S), len(arrivals) - 1)
        return min(when - n * FRAME_S for n, when in enumerate(arrivals[first : first + CLOCK_FRAMES]))

    def candidates_at(position_s: float) -> list[Path]:
        when = time_of(position_s)
        near = [it for it in expected if it[0].covers(when, CANDIDATE_RANGE_S, CANDIDATE_RANGE_S)]
        return list(dict.fromkeys(file for _, file in sorted(near, key=lambda it: abs(it[0].start - when))))

    heard = []
    for it in passages(decode(evidence.folder / "audio" / player, "-f", "mp3"), candidates_at):
        start = time_of(it.start_s)
        end = start + it.end_s - it.start_s
        if isinstance(it.source, Path):
            title = titles.get(it.source, "News" if it.source.parent.name == "news" else "anna")
            from_s, until_s = it.start_s - it.origin_s, it.end_s - it.origin_s
            heard.append(Heard("file", player, start, end, title, it.source, from_s, until_s))
        else:
            heard.append(Heard(it.source, player, start, end))
    return heard


def listen_to_all(evidence: Evidence, mount: str) -> list[Heard]:
    """The sessions of the plain listeners who stay. HLS has the same frames, which the soak's check compares."""
    files = sorted((evidence.folder / "audio").glob(f"*,plain,{mount},*"))
    return [it for file in files if file.stat().st_size for it in listen(evidence, file.name)]


def excuse(evidence: Evidence, when: float, player: str) -> str | None:
    """The row of the manual's table that explains a flaw at this time. See docs/operating/failover.md."""
    host, _, mount, _ = player.split(",")
    is_live = any(show.subject != "Mix" and show.covers(when, 2, 2) for show in evidence.during("show"))
    for fault in (fault for fault in evidence.during(*FAULTS) if fault.covers(when, 6, 15)):
        if fault.kind == "partition":
            return "each side of a partition plays its own audio"
        if is_live:
            return "a DJ's node has failed"
        if fault.kind == "pause" and fault.subject == host:
            return "a listener's node was paused"
        if mount == "low.mp3":
            return "another node takes over the transcoding"
    return None


def is_pause_before_news(gap: Heard, after: Heard | None) -> bool:
    """A pause replaces the fragment of a song. The quiet end of the previous track may add to it."""
    return gap.kind == "silence" and gap.length_s < SHORTEST_SONG_S + 0.5 and after is not None and after.text == "News"


def flaws(heard: list[Heard]) -> list[tuple[Heard, str]]:
    unexpected = [it for it, after in zip_longest(heard, heard[1:]) if not is_pause_before_news(it, after)]
    gaps = [it for it in unexpected if it.kind != "file" and it.length_s > LONGEST_S[it.kind]]
    found = [(it, f"{it.kind} for {it.length_s:.1f} s") for it in gaps]
    files = [it for it in heard if it.kind == "file"]
    for before, it, after in zip(files, files[1:], files[2:], strict=False):
        if len({before.subject, it.subject, after.subject}) > 1:
            continue
        if it.file == before.file:
            jump_s = it.from_s - before.until_s - (it.start - before.end)
            found.append((it, f"{it.text} jumps by {jump_s:+.2f} s at {before.until_s:.1f} s"))
        elif it.file != after.file and it.length_s < min(SHORTEST_SONG_S, len(samples_of(it.file)) / RATE_HZ / 2):
            found.append((it, f"only {it.length_s:.1f} s of {it.text}"))
    return found
