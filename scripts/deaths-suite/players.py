"""Players, each with a loudspeaker of PulseAudio's that is listened to."""

import array
import cmath
import os
import subprocess
import time
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from hosts import HZ, MOUNT, NOBODY
from process import Process, background, output, require, succeeds

# A block has whole waves of the tone: its phase is the same in each, unless sound was lost or doubled.
RATE_HZ, BLOCK = 8000, 400
BLOCK_S = BLOCK / RATE_HZ
WAVE = [cmath.exp(2j * cmath.pi * HZ * n / RATE_HZ) * 2 / BLOCK for n in range(BLOCK)]
# The tone's peak is 1,400 or more; one frame more or less turns its phase by over a radian in AAC and MP3.
AUDIBLE, TURN_MAX = 300, 0.5
USER = f"{NOBODY} env -i PATH=/usr/bin:/bin HOME={os.getcwd()} XDG_RUNTIME_DIR={os.getcwd()}"
HLS, ICECASTS = f"http://radio.test{MOUNT}.m3u8", " ".join(f"http://host{n}:8000{MOUNT}" for n in (1, 2, 3))
MPV = "mpv --no-config --no-ytdl --load-scripts=no --ao=pulse --quiet"
# Given a folder, and a page.
BROWSERS = {
    "Chromium": "chromium --headless --no-sandbox --disable-gpu --disable-background-networking --remote-debugging-port=0"
    # With buffers of 10 ms its sound breaks whenever this machine is busy, also where nothing dies.
    " --audio-buffer-size=8192 --disable-features=AsyncDns,AudioServiceSandbox --autoplay-policy=no-user-gesture-required --user-data-dir={} {}",
    "Firefox": "firefox-esr --headless --no-remote --profile {} {}",
    "WebKit": "WEBKIT_DISABLE_SANDBOX_THIS_IS_DANGEROUS=1 XDG_DATA_HOME={} xvfb-run -a /usr/lib/*/webkit2gtk-4.*/MiniBrowser --autoplay-policy=allow {}",
}
FIREFOX_PREFERENCES = {"media.autoplay.default": 0, "media.block-autoplay-until-in-foreground": "false", "media.cubeb.sandbox": "false"}
# Name: a command, or a browser and what page.html does in it.
PROGRAMS = {
    "the page's player in Chromium": ("Chromium", "player"),
    "the page's player in Firefox": ("Firefox", "player"),
    "the page's player in WebKit": ("WebKit", "player"),
    "hls.js in Chromium": ("Chromium", "hlsjs"),
    "hls.js in Firefox": ("Firefox", "hlsjs"),
    "Chromium's own HLS": ("Chromium", "native"),
    "ffmpeg": f"ffmpeg -nostdin -v warning -i {HLS} -f pulse -buffer_duration 4000 out",
    "mpv": f"{MPV} {HLS}",
    "GStreamer": f"gst-launch-1.0 -q uridecodebin uri={HLS} ! audioconvert ! audioresample ! pulsesink buffer-time=2000000",
    "VLC": f"vlc -I dummy --no-dbus --aout pulse --play-and-exit {HLS}",
    "Icecast: mpv with a list of all": f"{MPV} --network-timeout=4 --loop-playlist=force {ICECASTS}",
    "Icecast: a page that tries the next": ("Chromium", "icecast"),
}
players = []


class Player:
    """A program that hears the mount."""

    def __init__(self, name):
        self.name, self.sink, self.heard, self.round = name, f"sink{len(players)}", [], 0
        players.append(self)
        output(f"{USER} pactl load-module module-null-sink sink_name={self.sink} rate={RATE_HZ} channels=1 norewinds=1")
        background(self.listen)
        self.command = PROGRAMS[name]
        self.is_page = isinstance(self.command, tuple)
        # Those of HLS come to the first address with each request; the others stay where they went.
        self.stays = name.startswith(("the page's", "Icecast"))
        if self.is_page:
            browser, kind = self.command
            output(f"{USER} mkdir {self.sink}")
            Path(self.sink, "user.js").write_text("".join(f'user_pref("{k}", {v});\n' for k, v in FIREFOX_PREFERENCES.items()))
            self.command = BROWSERS[browser].format(Path(self.sink).resolve(), f"http://client:7000/page.html#{kind}/{len(players) - 1}")
        self.start()

    def start(self):
        self.process = Process(self.sink, f"{USER} PULSE_SINK={self.sink} {self.command}")

    def begin_anew(self):
        self.round += 1
        if not self.is_page:
            self.process.kill()
            self.start()

    def listen(self):
        """Notes each block's time, and the tone in it."""
        command = f"{USER} parec -d {self.sink}.monitor --format=s16ne --rate={RATE_HZ} --channels=1 --latency-msec=200"
        recording = subprocess.Popen(command.split(), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL).stdout
        while block := recording.read(2 * BLOCK):
            self.heard.append((time.monotonic(), sum(map(complex.__mul__, WAVE, array.array("h", block)))))

    def plays(self):
        """Whether the last second was the tone, and nothing else."""
        return len(self.heard) > 20 and self.since(self.heard[-20][0]) == (0, 0)

    def since(self, then):
        """Seconds of silence, and places where the tone does not go on as it was."""
        tones = [tone for at, tone in self.heard[-4000:] if at >= then]
        # VLC plays a little faster and slower all the time: its phase says nothing.
        pairs = [] if self.name == "VLC" else [(one, other) for one, other in zip(tones, tones[1:]) if min(abs(one), abs(other)) > AUDIBLE]
        return BLOCK_S * sum(abs(tone) <= AUDIBLE for tone in tones), sum(abs(cmath.phase(b / a)) > TURN_MAX for a, b in pairs)


class Pages(SimpleHTTPRequestHandler):
    """The files of this folder; and `/round/PLAYER`, which grows when a page is to begin anew."""

    def do_GET(self):
        if not self.path.startswith("/round/"):
            return super().do_GET()
        self.send_response(200)
        self.end_headers()
        self.wfile.write(str(players[int(self.path.split("/")[2])].round).encode())

    def log_message(self, *_):
        pass


def start(wanted):
    Process("pulseaudio", f"{USER} pulseaudio -n --exit-idle-time=-1 --disable-shm --resample-method=speex-float-0 -L module-native-protocol-unix")
    require("PulseAudio answers", lambda: succeeds(f"{USER} pactl info"))
    background(ThreadingHTTPServer(("", 7000), Pages).serve_forever)
    return [Player(name) for name in PROGRAMS if name.startswith(wanted or "")]
