"""The rows of docs/reference/compatibility.md; scripts/compatibility gives it a folder and a network."""

import sys
import time
from dataclasses import dataclass
from pathlib import Path

import players
from encoders import FFMPEG, FORMATS, ROWS, tone
from fallbacks import TIMES, come_and_go
from players import CONTROL, PROGRAMS, Player
from process import Process, output, require, within
from servers import Cluster, Icecast

PACKAGES = "icecast2 ffmpeg ezstream ices2 liquidsoap gstreamer1.0-tools butt curl mpv vlc-bin mplayer chromium"
WORSE = "**worse:** "
TITLES = ["SongOne", "SongTwo", "SongThree"]
UNPAGED = ("audio/mpeg", "audio/aac", "audio/flac")
# By so much the same player's start differs from one time to the next.
NOISE_S = 1.0
# What an encoder comes back with: the format before, the one after, and its options.
CHANGES = {
    "MP3 44.1 to 48 kHz": ("MP3", "MP3", "-ar 48000 -id3v2_version 0"),
    "MP3 stereo to mono": ("MP3", "MP3", "-ac 1 -id3v2_version 0"),
    "AAC 44.1 to 22.05 kHz": ("AAC", "AAC", "-ar 22050"),
    "AAC stereo to mono": ("AAC", "AAC", "-ac 1"),
    "Vorbis, another quality": ("Vorbis", "Vorbis", "-q:a 7"),
    "Vorbis to Opus": ("Vorbis", "Opus", ""),
    "Opus stereo to mono": ("Opus", "Opus", "-ac 1"),
    "WebM Opus to Vorbis": ("WebM Opus", "WebM Opus", "-c:a libvorbis"),
}


@dataclass
class Cell:
    """What one player made of one server's stream."""

    sound_s: float | None
    titles: int
    warnings: int
    plays: bool
    # While the titles came.
    dropout_s: float
    # In the failover; None where the sound did not come back.
    silence_s: float | None = None

    def __str__(self):
        if self.sound_s is None:
            return "no sound"
        failover = "lost" if self.silence_s is None else f"gap {self.silence_s:.1f}"
        parts = [f"{self.sound_s:.1f} s", f"T{self.titles}", *[f"W{self.warnings}"] * bool(self.warnings)]
        parts += [f"D{self.dropout_s:.1f}"] * (self.plays and self.dropout_s > NOISE_S / 2)
        return " · ".join([*parts, failover if self.plays else "stops"])

    def verdict(self, other):
        """What is written before it where it falls short of Icecast's."""
        if None in (self.sound_s, other.sound_s):
            return WORSE * (other.sound_s is not None)
        is_lost = self.plays < other.plays or (self.silence_s is None and other.silence_s is not None)
        if is_lost or self.sound_s > other.sound_s + NOISE_S or self.titles < other.titles:
            return WORSE
        if self.dropout_s > other.dropout_s + NOISE_S or self.warnings > other.warnings == 0:
            return "**mixed:** " if self.titles > other.titles else WORSE
        return ""


def start_playing(pairs, urls):
    """One program after the other, at both servers at once: so they have the same share of the processor."""
    for pair in pairs:
        for player, url in zip(pair, urls):
            player.play(url)
        within(1.5, lambda: all(player.first_sound_s() for player in pair))
    return [player for pair in pairs for player in pair]


def compare(servers, pairs, mount, encoder, format):
    """Three titles and a failover; gives the row's cells."""
    # What a burst plays, by which listeners are behind.
    burst_s = {"MP3 32 kbit/s": 19, "Vorbis 24 kbit/s": 30}.get(format, 8 if FORMATS[format][2] in UNPAGED else 11)
    sources = []
    for server in servers:
        server.prepare(mount)
        command = encoder(format, server.line.port, server.password, mount)
        sources.append(Process(f"{mount[1:]}-{server.name}", f"while true; do {command}; sleep 0.5; done"))
    require(f"{encoder.__name__} is on air", lambda: all(server.is_on_air(mount) for server in servers))
    time.sleep(burst_s)
    playing = start_playing(pairs, [server.url + mount for server in servers])
    for title in TITLES:
        for server in servers:
            server.set_title(mount, title)
        time.sleep(5 if "kbit" in format else 3)
    time.sleep(burst_s)
    cells = [Cell(it.first_sound_s(), 0, it.warnings(), it.pitch_hz() > 0, it.silence_s(0)) for it in playing]
    failed_at = time.monotonic()
    for server in servers:
        server.fail()
    time.sleep(burst_s + 6)
    within(15, lambda: all(ours.pitch_hz() or ours.has_ended() for ours, _ in pairs))
    for player, cell in zip(playing, cells):
        cell.titles = sum(title in player.said() for title in TITLES)
        cell.silence_s = player.silence_s(failed_at) if player.pitch_hz() else None
        player.stop()
    for source in sources:
        source.kill()
    return [f"{ours.verdict(its)}{ours}<br>*{its}*" for ours, its in zip(cells[::2], cells[1::2])]


def change(cluster, pairs, mount, before, after, options):
    """An encoder comes back with other settings and a higher tone; gives the row's cells."""
    second, mime = tone(after, options, hz=1000, seconds=60), FORMATS[before][2]
    parts = [(tone(before, seconds=15).read_bytes(), 15), (second.read_bytes(), 60)]

    def as_they_are():
        seconds = [data[len(data) * n // count : len(data) * (n + 1) // count] for data, count in parts for n in range(count)]
        for number, piece in enumerate(seconds):
            time.sleep(number > 7)
            yield piece

    def send(file):
        url = f"http://source:{cluster.password}@127.0.0.1:{cluster.line.port}{mount}"
        return Process(mount[1:], f"{FFMPEG} -re -i {file} -c copy -f {file.suffix[1:]} -method PUT -auth_type basic {url}")

    def outcome(player):
        hz = player.pitch_hz()
        if not player.first_sound_s():
            return "no sound"
        return "goes on" if abs(hz - 1000) < 45 else "ends" if player.has_ended() else "wrong sound" if hz else "silent"

    players.streams[mount[1:]] = (mime, as_they_are)
    cluster.prepare(mount)
    source = send(tone(before))
    time.sleep(8)
    playing = start_playing(pairs, [cluster.url + mount, f"{CONTROL}/stream{mount}"])
    source.kill()
    source = send(second)
    time.sleep(22)
    cells = [(outcome(ours), outcome(plain)) for ours, plain in pairs]
    for player in playing:
        player.stop()
    source.kill()
    return [f"{WORSE * (ours not in ('goes on', 'ends'))}{ours}<br>*{plain}*" for ours, plain in cells]


def main():
    lines = []

    def write(line):
        lines.append(line)
        print(line, flush=True)

    def table(title):
        write(f"\n## {title}\n\n| | {' | '.join(PROGRAMS)} |\n|---|{'---|' * len(PROGRAMS)}")

    def is_wanted(name):
        return name.startswith(tuple(sys.argv[1:]) or "")

    players.start()
    servers = [Cluster(), Icecast()]
    pairs = [[Player(program, server.name) for server in servers] for program in PROGRAMS]
    versions = output(f"dpkg-query --show --showformat='${{Package}} ${{source:Upstream-Version}}, ' {PACKAGES}")
    write(f"\nRun on {time.strftime('%F')} with {versions}{output('./autoradio-node --version').strip()}.")
    table("Encoders, formats and players")
    for number, (encoder, format) in enumerate(ROWS):
        if is_wanted(name := f"{encoder.__name__} {format}"):
            write(f"| {name} | {' | '.join(compare(servers, pairs, f'/row{number}', encoder, format))} |")
    table("An encoder comes back with other settings")
    for number, (name, settings) in enumerate(CHANGES.items()):
        if is_wanted(f"change {name}"):
            write(f"| {name} | {' | '.join(change(servers[0], pairs, f'/change{number}', *settings))} |")
    table(f"A fallback comes and goes {TIMES} times")
    for format in "MP3", "Vorbis":
        if is_wanted(f"fallback {format}"):
            write(f"| {format} | {' | '.join(come_and_go(servers[0], [ours for ours, _ in pairs], format))} |")
    Path("tables.md").write_text("\n".join(lines) + "\n")
    return any(WORSE in line for line in lines)


sys.exit(main())
