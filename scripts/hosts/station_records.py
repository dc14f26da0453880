"""Compares the play log, the spots' report, the timeline and the previews with what the listeners heard."""

from collections import Counter
from collections.abc import Sequence
from typing import Any

from soak_evidence import FAULTS, Evidence, Period
from station_listening import SHORTEST_SONG_S, Heard, excuse

# The error of a listener's clock, and the way through the cluster.
START_ERROR_S = 2.5
# A track may be drowned by the end of the previous one, or by the next one, for as long as they may overlap.
OVERLAP_S = 6
INSERTS = ("IDs", "Bakery", "Garage", "News")
# docs/reference/programme.md: an on-time insert starts within a second.
ON_TIME_S = 1
# docs/streaming/downloads.md: the URL is checked five minutes before an air time.
FETCH_LEAD_S = 5 * 60
# The minutes of station.sh.
DUE_MINUTES = {"news": (1, 21, 41), "bakery": (5, 11, 17, 27, 38, 52), "garage": (5, 11, 17, 27, 38, 52)}
PREVIEW_S = 10 * 60


def is_near(evidence: Evidence, when: float, *kinds: str) -> bool:
    return any(fault.covers(when, 6, 20) for fault in evidence.during(*kinds))


def is_inside_run(evidence: Evidence, period: Period) -> bool:
    return evidence.run.start + 10 < period.start and period.end < evidence.run.end - 15


def began(heard: Heard) -> float:
    return heard.start - heard.from_s


def check_log(
    evidence: Evidence, name: str, log: list[Period], heard: list[Heard], included: Sequence[Heard] = ()
) -> None:
    """Each entry was heard, at its time and for its length, and each passage has an entry.

    An entry's length includes the passages of `included` that follow it.
    """
    log, errors_s = [it for it in log if evidence.run.covers(it.start, before_s=600)], []
    for entry in (it for it in log if is_inside_run(evidence, it) and it.length_s >= SHORTEST_SONG_S):
        parts = [it for it in heard if it.text == entry.text and it.start < entry.end and entry.start < it.end]
        if not parts:
            evidence.violation(entry.start, f"{name}: nobody heard {entry.text}")
        elif not any(excuse(evidence, when, it.subject) for when in (entry.start, entry.end) for it in parts):
            errors_s.append(min(min(abs(it.start - entry.start), abs(began(it) - entry.start)) for it in parts))
            following = [it for it in included if entry.covers(it.start, after_s=-1)]
            end_error_s = min(abs(it.end - entry.end) for it in parts + following)
            if errors_s[-1] > START_ERROR_S or end_error_s > OVERLAP_S:
                errors = f"its start is off by {errors_s[-1]:.1f} s, and its end by {end_error_s:.1f} s"
                evidence.violation(entry.start, f"{name}: {entry.text}: {errors}")
    for it in (it for it in heard if is_inside_run(evidence, it) and it.length_s >= SHORTEST_SONG_S):
        if not any(entry.text == it.text and entry.covers((it.start + it.end) / 2, 1, 1) for entry in log):
            evidence.violation(it.start, f"{name} lacks {it.length_s:.0f} s of {it.text}, heard by {it.subject}")
    print(f"{name}: {len(errors_s)} entries compared; their starts are off by at most {max(errors_s, default=0):.1f} s")


def complete(evidence: Evidence, name: str) -> dict[str, list[dict[str, Any]]]:
    document: dict[str, list[dict[str, Any]]] = evidence.document(name)
    if not document["complete"]:
        evidence.violation(evidence.run.end, f"{name} is incomplete: {document['warnings']}")
    return document


def check_plays(evidence: Evidence, heard: list[Heard]) -> None:
    plays = [
        Period("play", it["playlist"] or "", it["start_ms"] / 1000, it["start_ms"] / 1000 + it["length_s"], it["title"])
        for it in complete(evidence, "plays.json")["plays"]
    ]
    songs = [it for it in heard if not it.text.startswith((*INSERTS, "anna"))]
    # docs/reference/records.md: a song's play includes the inserts that follow it.
    check_log(evidence, "the play log", plays, songs, [it for it in heard if it.text.startswith(INSERTS)])
    for play in (it for it in plays if it.subject and is_inside_run(evidence, it)):
        periods = [it for it in evidence.during("daypart", "show") if it.subject in ("daypart", "Mix")]
        due = {"jazz" if it.kind == "daypart" else "mix" for it in periods if it.covers(play.start, -1, -1)}
        is_at_edge = any(abs(play.start - edge) <= 1 for it in periods for edge in (it.start, it.end))
        if not is_at_edge and play.subject not in (due or {"hits", "oldies", "real"}):
            evidence.violation(play.start, f"{play.text} of the playlist {play.subject} was not due")
    for request in evidence.during("request"):
        if not any(it.text == request.text and it.start > request.start for it in heard):
            evidence.violation(request.start, f"the request for {request.text} was not played")
    print(f"{len(evidence.during('request'))} requests")


def previewed_as_missed(evidence: Evidence) -> set[float]:
    """The ordered times about which the last preview before them warned, such as when a long song runs into a show."""
    made = sorted(int(file.name) for file in (evidence.folder / "previews").iterdir())
    warned: set[float] = set()
    for time, next_time in zip(made, [*made[1:], evidence.run.end], strict=True):
        problems = evidence.document(f"previews/{time}")["problems"]
        missed = (it["time_ms"] / 1000 for it in problems if it["kind"] == "missed")
        warned.update(due for due in missed if time < due <= next_time)
    return warned


def check_spots(evidence: Evidence, heard: list[Heard]) -> None:
    rows = complete(evidence, "spots.json")["airings"]
    aired = [it for it in rows if it["state"] != "missed"]
    log = [Period("spot", "", it["time_ms"] / 1000, it["time_ms"] / 1000 + it["length_s"], it["title"]) for it in aired]
    check_log(evidence, "the spots' report", log, [it for it in heard if it.text.startswith(INSERTS)])
    live = [show for show in evidence.during("show") if show.subject != "Mix"]
    warned = previewed_as_missed(evidence)
    for playlist, minutes in DUE_MINUTES.items():
        for due in range(int(evidence.run.start), int(evidence.run.end) - 300, 60):
            if (due - int(evidence.run.start)) // 60 % 60 not in minutes:
                continue
            found = [it for it in rows if (it["playlist"], it["due_ms"]) == (playlist, due * 1000)]
            states, is_live = [it["state"] for it in found], any(show.covers(due, after_s=-1) for show in live)
            if states == ["missed"] and due in warned and playlist != "news":
                continue
            # A side of a partition that lacks the DJ plays the insert, and may leave it when the partition ends.
            is_split = any(it.covers(due, 300, 20) for it in evidence.during("partition")) and len(states) == 1
            # A spot may begin while a DJ reconnects after a fault. It then airs again after the show.
            is_repeated = states == ["cut", "aired"] and is_near(evidence, found[0]["time_ms"] / 1000, *FAULTS)
            if states != ["missed" if is_live else "aired"] and not (is_live and (is_split or is_repeated)):
                evidence.violation(due, f"the spots' report has {states} for {playlist}")
            elif playlist == "news" and abs(found[0]["time_ms"] / 1000 - due) > ON_TIME_S:
                evidence.violation(due, f"the news was {found[0]['time_ms'] / 1000 - due:.1f} s late")
    for it in (it for it in heard if it.text == "News"):
        first, *later = evidence.during("bulletin")
        fetched = [first.subject, *(news.subject for news in later if news.start < it.start - FETCH_LEAD_S)]
        if not it.file.match(fetched[-1]):
            evidence.violation(it.start, f"the bulletin {it.file.name} played instead of {fetched[-1]}")
    print("spots:", dict(Counter(it["state"] for it in rows)))


def check_timeline(evidence: Evidence, heard: list[Heard], silences: list[Heard]) -> None:
    """The timeline names whoever was heard, and has an outage only where there was silence."""
    entries = [
        Period(it["kind"], it["name"] or "", it["from_ms"] / 1000, it["until_ms"] / 1000)
        for it in complete(evidence, "timeline.json")["entries"]
    ]
    for entry in (it for it in entries if it.kind not in ("playlist", "dj") and is_inside_run(evidence, it)):
        if not any(silence.covers(entry.start, 3, 3) for silence in silences):
            evidence.violation(entry.start, f"the timeline has {entry.length_s:.1f} s of {entry.kind}")
    desks = [show for show in evidence.during("show") if show.subject == "Desk"]
    for it in (it for it in heard if is_inside_run(evidence, it)):
        for when in range(int(it.start) + OVERLAP_S, int(it.end) - OVERLAP_S, 5):
            is_dora = any(show.covers(when) for show in desks) and it.file.parent.name == "00"
            source = "anna" if it.text == "anna" else "dora" if is_dora else ""
            is_listed = any(entry.subject == source and entry.covers(when) for entry in entries)
            if not is_listed and not is_near(evidence, when, "partition"):
                evidence.violation(when, f"the timeline does not show {source or 'the playlists'}")
                break
    print("timeline:", dict(Counter(it.kind for it in entries)))


def check_previews(evidence: Evidence, heard: list[Heard]) -> None:
    """A preview holds until a listener makes a request, a source sends, or a partition ends."""
    changes = [it.start for it in evidence.during("request")]
    changes += [show.start for show in evidence.during("show") if show.subject != "Mix"]
    # The preview cannot know how long the next bulletin will be.
    changes += [it.end for it in heard if it.text == "News"]
    # A node that is cut off passes over the tracks that it lacks, and its side may keep the mount.
    changes += [it.end for it in evidence.during("partition")]
    errors_s = []
    for file in sorted((evidence.folder / "previews").iterdir()):
        made = float(file.name)
        if any(show.subject != "Mix" and show.covers(made, 0, 5) for show in evidence.during("show")):
            continue
        until = min(made + PREVIEW_S, evidence.run.end - 15, *(when - 1 for when in changes if when > made - 5))
        for entry in evidence.document(f"previews/{file.name}")["entries"]:
            start = entry["start_ms"] / 1000
            if made < start < until and entry["length_ms"] > 1000 * SHORTEST_SONG_S:
                error_s = min((abs(began(it) - start) for it in heard if it.text == entry["title"]), default=PREVIEW_S)
                if error_s > START_ERROR_S:
                    evidence.violation(start, f"{entry['title']} did not play as previewed {start - made:.0f} s before")
                    break
                errors_s.append(error_s)
    print(f"previews: {len(errors_s)} entries played, off by at most {max(errors_s, default=0):.1f} s")


def check_episodes(evidence: Evidence) -> None:
    episodes = evidence.document("episodes.json")["episodes"]
    for show in evidence.during("show"):
        found = [it for it in episodes if (it["show_name"], it["start_ms"]) == (show.subject, show.start * 1000)]
        # The episode of a live show lacks what was on air while its DJ was not.
        faults = [it for it in evidence.during(*FAULTS) if show.covers(it.start, before_s=it.length_s)]
        lost_s = sum(it.length_s + 10 for it in faults) if show.subject != "Mix" else 0
        facts = [(it["state"], -lost_s - 3 < it["length_ms"] / 1000 - show.length_s < 3) for it in found]
        if facts != [("public", True)]:
            evidence.violation(show.start, f"the episodes of {show.subject} are {found}")
    print(f"{len(episodes)} episodes of {len(evidence.during('show'))} broadcasts")
