"""Players, each with a loudspeaker of PulseAudio's that is listened to."""

import array
import contextlib
import itertools
import re
import subprocess
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from process import Process, background, output, require, succeeds

CONTROL = "http://127.0.0.1:7000"
RATE_HZ, BLOCK_S = 8000, 0.05
# The tone's peak is 1,400 or more.
AUDIBLE = 300
# Name: command, and what it says where something is wrong with the stream.
PROGRAMS = {
    "mpv": ("mpv --no-config --no-ytdl --load-scripts=no --ao=pulse --quiet {}", r"^\[(ffmpeg|ad|lavf|mkv).*|^Error.*"),
    "VLC": ("vlc -vv -I cli --no-dbus --aout pulse --play-and-exit {} < <(while sleep 1; do echo info; done)", r"(?:demux|decoder|packetizer) error: .*"),
    "mplayer": ("mplayer -quiet -nolirc -noconsolecontrols -ao pulse {}", r"^\[\w+ @.*|^Note: .*|^.*\] error: .*"),
    "ffmpeg": ("ffmpeg -nostdin -nostats -v level+verbose -i {} -f pulse -buffer_duration 500 out", r"\[(?:warning|error)\].*"),
    "Chromium": (None, r"error:.*"),
}
players, streams = {}, {}


class Player:
    """A program that is at one server in all rows."""

    def __init__(self, program, side):
        self.program, self.name, self.wanted, self.heard, self.told = program, f"{program}-{side}", "", [], ""
        players[self.name] = self
        output(f"pactl load-module module-null-sink sink_name={self.name} rate={RATE_HZ} channels=1 norewinds=1")
        background(self.listen)
        self.is_ready = program != "Chromium"
        if not self.is_ready:
            options = "--headless --no-sandbox --disable-gpu --disable-background-networking --remote-debugging-port=0"
            options += f" --autoplay-policy=no-user-gesture-required --user-data-dir={self.name}"
            Process(self.name, f"PULSE_SINK={self.name} chromium {options} {CONTROL}/page/{self.name}")
            require("Chromium shows its page", lambda: self.is_ready)

    def listen(self):
        """Notes each block's time and pitch, which is 0 for silence."""
        command = f"parec -d {self.name}.monitor --format=s16ne --rate={RATE_HZ} --channels=1 --latency-msec=100"
        recording = subprocess.Popen(command.split(), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL).stdout
        while block := recording.read(int(2 * RATE_HZ * BLOCK_S)):
            signs = [sample > 0 for sample in array.array("h", block) if abs(sample) > AUDIBLE]
            self.heard.append((time.monotonic(), len(list(itertools.groupby(signs))) / 2 / BLOCK_S))

    def play(self, url):
        """By way of a redirect, which tells when the program has started and asks."""
        self.url, self.asked_at, self.heard, self.told = url, None, [], ""
        mount = url.rsplit("/", 1)[1]
        self.wanted, command = f"{CONTROL}/play/{self.name}/{mount}", PROGRAMS[self.program][0]
        self.process = command and Process(f"{mount}-{self.name}", f"PULSE_SINK={self.name} {command.format(self.wanted)}")

    def stop(self):
        self.wanted = ""
        if self.process:
            self.process.kill()

    def said(self):
        return self.process.said() if self.process else self.told

    def warnings(self):
        return len(re.findall(PROGRAMS[self.program][1], self.said(), re.MULTILINE))

    def has_ended(self):
        return self.process.has_ended() if self.process else bool(self.told)

    def first_sound_s(self):
        return self.asked_at and next((at - self.asked_at for at, hz in self.heard if hz and at > self.asked_at), None)

    def silence_s(self, since):
        playing = itertools.dropwhile(lambda block: not block[1], self.heard)
        return BLOCK_S * sum(not hz for at, hz in playing if at > since)

    def pitch_hz(self):
        """The median of the last two seconds."""
        last = sorted(hz for _, hz in self.heard[-int(2 / BLOCK_S) :])
        return last[len(last) // 2]


class Control(BaseHTTPRequestHandler):
    """What players ask first; also a server that sends `streams` as they are, whatever changes in them."""

    def do_GET(self):
        _, verb, name, rest, *_ = self.path.split("/") + ["", ""]
        player = players.get(name)
        if verb == "play":
            player.asked_at = player.asked_at or time.monotonic()
            self.answer(302, "Location", player.url)
        elif verb == "page":
            self.answer(200, "Content-Type", "text/html", [Path("player.html").read_bytes()])
        elif verb == "wanted":
            player.is_ready = True
            self.answer(200, "Content-Type", "text/plain", [player.wanted.encode()])
        elif verb == "say":
            player.told += rest + "\n"
            self.answer(200, "Content-Type", "text/plain")
        elif verb == "stream":
            mime, pieces = streams[name]
            self.answer(200, "Content-Type", mime, pieces())
        else:
            self.send_error(404)

    def answer(self, status, header, value, pieces=()):
        with contextlib.suppress(ConnectionError):
            self.send_response(status)
            self.send_header(header, value)
            self.end_headers()
            for piece in pieces:
                self.wfile.write(piece)

    def log_message(self, *_):
        pass


def start():
    # A sound card for butt. From module-sine-source it would get less than a second each second.
    card = "-L 'module-null-sink sink_name=tone rate=48000 norewinds=1' -L 'module-sine sink=tone'"
    modules = f"-L module-native-protocol-unix {card}"
    Process("pulseaudio", f"pulseaudio -n --exit-idle-time=-1 --disable-shm --resample-method=trivial {modules}")
    require("PulseAudio answers", lambda: succeeds("pactl info"))
    background(ThreadingHTTPServer(("127.0.0.1", 7000), Control).serve_forever)
