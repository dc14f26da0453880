"""The time that a day's preview takes with a large library, and whether it delays the air."""

import json
import socket
import time
from argparse import Namespace
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from cluster import Cluster, run, wait_until
from playout import ALBUM_TRACKS, MOUNT, is_on_air, link_audio
from tables import goal, header, row

PREVIEW_S_MAX = 2
# A node writes to its listeners in turns, so their longest gap varies by about one turn.
ADDED_GAP_MS_MAX = 200
PLAYLISTS = 50
# The limit of one playlist.
FOLDERS_MAX = 32
ROUNDS = 5
DAYS = {"today": 0, "tomorrow": 1, "the seventh day": 7}
# A whole day of songs has more.
DAY_ENTRIES_MIN = 400
GENRES = "Pop Rock Jazz Soul Funk Blues Folk Country Reggae Metal Punk House Techno Ambient Latin Classical".split()
YEARS = range(1950, 2020)
# The folders of inserts, with the length of their file in seconds.
INSERTS_S = {"ids": 4, "jingles": 6, "news": 90, "bakery": 20, "garage": 25, "cinema": 30}
# The genre and the slot of each daypart. Together they cover most of each day.
DAYPARTS = {
    "morning": ("Pop", "Mon-Fri 06:00-10:00"),
    "noon": ("Soul", "daily 12:00-14:00"),
    "afternoon": ("Rock", "daily 16:00-18:00"),
    "evening": ("Jazz", "daily 20:00-22:00"),
    "night": ("Ambient", "daily 23:00-05:00"),
    "weekend": ("Folk", "Sat-Sun 08:00-12:00"),
}


@dataclass(frozen=True)
class Previews:
    # By the day's name.
    slowest_s: dict[str, float]
    # A listener's longest time without data.
    quiet_gap_ms: float
    busy_gap_ms: float


def genre_and_year(number: int) -> dict[str, object]:
    """The tags by which the playlists select the track with this number."""
    album = number // ALBUM_TRACKS
    return {"genre": GENRES[album % len(GENRES)], "year": YEARS[album % len(YEARS)]}


def playlists(artists: list[str]) -> tuple[dict[str, list[str]], list[str]]:
    """Returns the options of each playlist, and the names of those that the mount lists itself."""
    genres = {genre.lower(): ["--shuffle", f"--genre={genre}"] for genre in GENRES}
    decades = {f"{year}s": ["--shuffle", f"--year={year}s"] for year in YEARS[::10]}
    steps = {name: [f"--folder={name}", "--insert-in-clocks"] for name in ("ids", "bakery", "garage")}
    own = {
        "hour": [f"--clock=ids,{','.join(genres)},ids,{','.join(decades)}"],
        "jingles": ["--folder=jingles", "--jingle-every=4"],
        "news": ["--folder=news", "--insert-at-minutes=0", "--on-time"],
        "cinema": ["--folder=cinema", "--insert-every=45m", "--slot=daily 14:00-22:00"],
        "break": ["--clock=bakery,garage", "--insert-at-minutes=20,50"],
        "library": ["--shuffle"],
    }
    for name, (genre, slot) in DAYPARTS.items():
        own[name] = ["--shuffle", f"--genre={genre}", "--year=1970-", f"--slot={slot}"]
    own["night"].append("--exclusive")
    others = genres | decades | steps | own
    # One more playlist is the clock that plays these.
    folders = {
        f"artists{n}": ["--shuffle", *(f"--folder=Music/{artist}" for artist in artists[n::PLAYLISTS][:FOLDERS_MAX])]
        for n in range(PLAYLISTS - len(others) - 1)
    }
    return others | folders | {"artists": [f"--clock={','.join(folders)}"]}, [*own, "artists"]


def go_on_air(cluster: Cluster, tracks: int) -> None:
    for name, seconds in INSERTS_S.items():
        folder = cluster.folder / name
        folder.mkdir()
        run("ffmpeg", "-v", "error", "-f", "lavfi", "-i", f"sine=duration={seconds}", folder / f"{name}.mp3")
        cluster.radioctl("library", "add", folder)
    link_audio(cluster, tracks)
    options, listed = playlists(sorted(folder.name for folder in (cluster.folder / "Music").iterdir()))
    for name, words in options.items():
        cluster.radioctl("playlist", "create", name, *words)
    cluster.create_mount(MOUNT, "--playlist", ",".join(listed))
    wait_until("the playlists are on air", lambda: is_on_air(cluster, MOUNT))


def preview_s(cluster: Cluster, days: int) -> float:
    """Today's preview covers only the rest of the day. A later one also plans all days before it."""
    today = datetime.now(UTC).date()
    start = time.monotonic()
    output = cluster.radioctl("-o", "json", "programme", MOUNT, "--date", today + timedelta(days))
    seconds, day = time.monotonic() - start, json.loads(output)
    if len(day["entries"]) < (DAY_ENTRIES_MIN if days else 1):
        raise RuntimeError(f"the preview of {day['date']} has only {len(day['entries'])} entries")
    if wrong := [problem for problem in day["problems"] if problem["kind"] in ("empty", "incomplete")]:
        raise RuntimeError(f"the preview of {day['date']} has problems: {wrong}")
    return seconds


def read_stream(connection: socket.socket, seconds: float) -> float:
    """Returns the longest time without data, in milliseconds."""
    start = last = time.monotonic()
    longest_s = 0.0
    while last < start + seconds:
        if not connection.recv(1 << 16):
            raise ConnectionError("the listener was disconnected")
        now = time.monotonic()
        longest_s, last = max(longest_s, now - last), now
    return 1000 * longest_s


def longest_gap_ms(cluster: Cluster, seconds: float, load: Callable[[], object]) -> float:
    """Listens to the mount, and calls `load` again and again meanwhile."""
    connection, status, _ = cluster.open_stream(1, 1, f"GET /_stream{MOUNT} HTTP/1.0")
    with connection, ThreadPoolExecutor(1) as pool:
        if status != 200:
            raise RuntimeError(f"the listener got status {status}")
        gap_ms = pool.submit(read_stream, connection, seconds)
        while not gap_ms.done():
            load()
        return gap_ms.result()


def measure(cluster: Cluster, options: Namespace) -> Previews:
    """The cluster's library must have the tracks of `playout.index_entries`, with the tags of `genre_and_year`."""
    go_on_air(cluster, options.tracks)
    slowest_s = {name: max(preview_s(cluster, days) for _ in range(ROUNDS)) for name, days in DAYS.items()}
    quiet_gap_ms = longest_gap_ms(cluster, options.seconds, lambda: time.sleep(1))
    busy_gap_ms = longest_gap_ms(cluster, options.seconds, lambda: preview_s(cluster, max(DAYS.values())))
    if cluster.metric(1, "autoradio_playout_failures_total"):
        raise RuntimeError("playout could not read a track")
    return Previews(slowest_s, quiet_gap_ms, busy_gap_ms)


def report(previews: Previews, options: Namespace) -> None:
    header(f"with {options.tracks:,} tracks and {PLAYLISTS} playlists", "time")
    for name, seconds in previews.slowest_s.items():
        row(f"the preview of {name}", f"{seconds:.2f} s")
    row("a listener's longest gap without previews", f"{previews.quiet_gap_ms:.0f} ms")
    row("the same during previews", f"{previews.busy_gap_ms:.0f} ms")
    goal(options, max(previews.slowest_s.values()) < PREVIEW_S_MAX, f"a day's preview takes under {PREVIEW_S_MAX} s")
    added_ms = previews.busy_gap_ms - previews.quiet_gap_ms
    goal(options, added_ms < ADDED_GAP_MS_MAX, f"previews add under {ADDED_GAP_MS_MAX} ms to a listener's longest gap")
