"""The content of the stations of `scripts/bench everything`: tracks, playlists, shows, episodes and mounts."""

import hashlib
import json
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cached_property
from typing import Any

from playout import index_entries
from preview import FOLDERS_MAX, GENRES, YEARS, genre_and_year

SHAPES = {
    "spread": "deep folders, small playlists, and shows of 3 slots with their episodes on all playing mounts",
    "dense": "one folder, huge playlists, and shows of 28 slots on one mount, one of which has all episodes",
}
# fill-history gives the mounts these names.
MAIN = "/m0.mp3"
# A DJ is on air here, and the mount is recorded.
LIVE = "/live.mp3"
# Each mount's generated shows share a block of the day. The first block starts after the benchmark has ended.
FIRST_BLOCK = timedelta(hours=1)
BLOCK = timedelta(minutes=200)
# A time after the first block, and before the second.
FREE_TIME = timedelta(hours=5)

Settings = dict[str, Any]
# The tables of a TOML file, by their path.
Tables = dict[tuple[str, ...], Settings]


def toml(tables: Tables) -> str:
    """A file for `radioctl apply`. JSON's strings, numbers and arrays are also valid TOML."""
    lines = []
    for path, settings in tables.items():
        lines.append(f"[{'.'.join(map(json.dumps, path))}]")
        lines += (f"{name} = {json.dumps(value, ensure_ascii=False)}" for name, value in settings.items())
    return "\n".join(lines) + "\n"


def times(start: datetime, length: timedelta = timedelta(minutes=10)) -> str:
    return f"{start:%H:%M}-{start + length:%H:%M}"


@dataclass(frozen=True)
class Plan:
    # 1 for the usual station, and 10 for the large one.
    scale: int
    shape: str
    start: datetime

    @property
    def is_dense(self) -> bool:
        return self.shape == "dense"

    @property
    def playing(self) -> list[str]:
        return [f"/m{number}.mp3" for number in range(self.scale)]

    @property
    def playlist_count(self) -> int:
        return 20 * self.scale

    @property
    def show_count(self) -> int:
        return 20 * self.scale

    @property
    def session_count(self) -> int:
        return 10_000 * self.scale

    @cached_property
    def tracks(self) -> dict[str, Settings]:
        """The library's index, by id."""
        tracks: dict[str, Settings] = dict(index_entries(5000 * self.scale))
        for number, track in enumerate(tracks.values()):
            track["tags"] |= genre_and_year(number)
            # The node would read a track without a checksum again.
            track |= {"has_cover": False, "sha256": hashlib.sha256(b"%d" % number).hexdigest()}
            path = track["paths"][0].removeprefix("Music/")
            if self.is_dense:
                track["paths"] = [f"Music/{number:05} {path.replace('/', ' - ')}"]
            else:
                track["paths"] = [f"Music/{number * 10 // len(tracks)}/{path}"]
        return tracks

    @cached_property
    def paths(self) -> list[str]:
        return [track["paths"][0] for track in self.tracks.values()]

    def playlist(self, number: int) -> Settings:
        """Of each ten playlists, three have folders, three are selections, and two list tracks.

        The others are a daypart and an insert.
        """
        genre, decade = GENRES[number % len(GENRES)], f"{YEARS[::10][number % 7]}s"
        match number % 10:
            case 0 | 1 | 2 if self.is_dense:
                return {"folder": ["Music"], "shuffle": True, "requests": True}
            case 0 | 1 | 2:
                artists = {path.rsplit("/", 2)[0] for path in self.paths[36 * number :: 36 * self.playlist_count]}
                return {"folder": sorted(artists)[:FOLDERS_MAX], "shuffle": True, "requests": True}
            case 3 | 4 | 5 if self.is_dense:
                return {"genre": [it for it in GENRES if it != genre], "shuffle": True}
            case 3 | 4 | 5:
                return {"genre": [genre], "year": decade, "shuffle": True}
            case 6 if self.is_dense:
                # Their paths would exceed the size limit of a file for `radioctl apply`.
                return {"track": list(self.tracks)[number::10]}
            case 6 | 7:
                return {"track": self.paths[number :: len(self.paths) // 100]}
            case 8:
                slot = f"daily {times(self.start + FIRST_BLOCK, BLOCK)}"
                return {"genre": [genre], "shuffle": True, "slot": [slot]}
            case _:
                minute = (self.start + timedelta(minutes=50)).minute
                return {"track": self.paths[number : number + 5], "insert-at-minutes": [minute]}

    def show(self, number: int, per_mount: int) -> Settings:
        """The numbers of one mount's shows are below `per_mount`. Their slots do not overlap."""
        length = timedelta(minutes=BLOCK // timedelta(minutes=per_mount))
        start = self.start + FIRST_BLOCK + number * length
        offsets_h = range(0, 7 * 24, 6) if self.is_dense else (0, 48, 96)
        starts = (start + timedelta(hours=hours) for hours in offsets_h)
        slots = [f"{it:%a} {times(it, length)}" for it in starts]
        return {"slot": slots, "podcast": True, "playlist": f"p{number % 8}"}

    def shows(self) -> Tables:
        mounts = [MAIN] if self.is_dense else self.playing
        per_mount = self.show_count // len(mounts)
        shows: Tables = {}
        # Talk and Jazz are the remaining two.
        for number in range(self.show_count - 2):
            shows[mounts[number // per_mount], "shows", f"Show {number}"] = self.show(number % per_mount, per_mount)
        daily = {"slot": [f"daily {times(self.start + FREE_TIME)}"], "podcast": True, "listen-again": True}
        daily["from"] = f"{self.start - timedelta(days=30):%F}"
        # A DJ who has a show may send only during it.
        now = {"slot": [f"daily {times(self.start, timedelta(hours=3))}"], "dj": ["anna"]}
        return shows | {(MAIN, "shows", "Talk"): daily, (LIVE, "shows", "Jazz"): daily | now}

    def mounts(self) -> Tables:
        idle = range(100 * self.scale - len(self.playing) - 1)
        tables: Tables = {(it,): {} for it in self.playing}
        tables |= {(f"/idle{number}.mp3",): {"title": f"Stream {number}"} for number in idle}
        tables[(LIVE,)] = {"record": "1d", "rewind": "1h", "sid": 1, "variants": [MAIN]}
        tables[LIVE, "djs", "anna"] = {"library": True}
        tables |= {(LIVE, "djs", f"dj{number}"): {} for number in range(2 * self.scale)}
        return tables

    def configuration_without_music(self) -> str:
        """It can be applied while the library is empty."""
        shows = {key: {k: v for k, v in show.items() if k != "playlist"} for key, show in self.shows().items()}
        return toml(self.mounts() | shows)

    def configuration(self) -> str:
        tables = self.mounts() | self.shows()
        for number, mount in enumerate(self.playing):
            # This format is cheap to encode, so that the encoders leave the CPU to the calls.
            playlists = [f"p{it}" for it in range(20 * number, 20 * number + 20)]
            tables[(mount,)] = {"playlist": playlists, "playout-format": "mp3,16000,mono", "playout-bitrate": 32}
        tables |= {("playlists", f"p{number}"): self.playlist(number) for number in range(self.playlist_count)}
        tables |= {("aliases", f"/old{number}.mp3"): {"mount": MAIN} for number in range(10 * self.scale)}
        return toml(tables)

    def new_schedule(self) -> str:
        """A further mount with as many shows as the station has."""
        count = self.show_count
        tables: Tables = {("/new.mp3",): {}}
        tables |= {("/new.mp3", "shows", f"Show {number}"): self.show(number, count) for number in range(count)}
        return toml(tables)

    def episodes(self) -> Iterator[tuple[str, str, str, Settings]]:
        """The mount, the show's name, the id and the index entry of each episode. They were uploaded, one a day."""
        shows = [(MAIN, "shows", "Talk")] if self.is_dense else list(self.shows())
        for number in range(100 * self.scale):
            mount, _, show = shows[number % len(shows)]
            published = self.start.astimezone(UTC) - timedelta(days=5 + number // len(shows))
            name, time_ms = f"{published:%Y%m%d-%H%M%S}", int(published.timestamp()) * 1000
            track = self.tracks[next(iter(self.tracks))] | {"mount": mount, "paths": [f"{name}.mp3"]}
            audio = {"id": f"{number + 1:016x}", "track": track}
            entry = {"aired_ms": {"start": time_ms, "end": time_ms}, "available_ms": time_ms, "source": "upload"}
            entry |= {"title": f"Episode {number}", "format": "mp3", "untrimmed": audio, "upload_id": audio["id"]}
            yield mount, show, name, entry
