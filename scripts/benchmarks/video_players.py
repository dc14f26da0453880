"""HLS players on the client host. Each counts how often its buffer has run empty."""

import os
import threading
import time
from collections.abc import Callable
from pathlib import Path

from cluster import CLIENT, Cluster

FRAME_RATE = 30
# A picture shows its number as this many black or white bars.
NUMBER_BITS = 20
SAMPLE_RATE = 8000
# A player that has not reported progress for this long has stopped.
PROGRESS_TIMEOUT_S = 5

PAGE = """<video autoplay></video><script src="HLS_JS"></script><script>
const video = document.querySelector("video"), hls = new Hls({ enableWorker: false });
video.onwaiting = () => video.played.length && console.log("STALLED");
video.ontimeupdate = () => console.log("PLAYING");
hls.on(Hls.Events.ERROR, (_, { details }) => console.log(`ERROR ${details}`));
hls.on(Hls.Events.FRAG_LOADED, (_, { frag: { stats: { loading } } }) =>
  console.log(`DOWNLOADED in ${Math.round(loading.end - loading.first)} ms`));
hls.loadSource(location.hash.slice(1));
hls.attachMedia(video);
</script>"""
MPV_SCRIPT = """
mp.observe_property("paused-for-cache", "bool", function(_, paused) if paused then print("STALLED") end end)
mp.observe_property("time-pos", "number", function(_, time) if time then print("PLAYING") end end)
"""


class Player:
    """Polls a player's progress. `stalls` grows for as long as the player is not playing."""

    def __init__(self, name: str, is_stalled: Callable[[], bool]) -> None:
        self.name, self.stalls = name, 0
        threading.Thread(target=self._poll, args=[is_stalled], daemon=True).start()

    def _poll(self, is_stalled: Callable[[], bool]) -> None:
        while True:
            self.stalls += is_stalled()
            time.sleep(0.2)


def logging_player(cluster: Cluster, name: str, *command: object) -> Player:
    """A player that writes PLAYING and STALLED to its log."""
    cluster.spawn(name, *command, host=CLIENT)
    log, deadline = cluster.log(name).open(), 0.0

    def is_stalled() -> bool:
        nonlocal deadline
        text = log.read()
        if "PLAYING" in text:
            deadline = time.monotonic() + PROGRESS_TIMEOUT_S
        return "STALLED" in text or time.monotonic() > deadline

    return Player(name, is_stalled)


def chromium_command(cluster: Cluster, page: str, fragment: str = "") -> list[str]:
    """Opens the HTML `page`, in which HLS_JS stands for that library's URL. Chromium prints the page's console."""
    library = Path(os.environ["AUTORADIO_HLS_JS"])
    (cluster.folder / "page.html").write_text(page.replace("HLS_JS", library.as_uri()))
    options = (
        "--headless --no-sandbox --disable-gpu --disable-background-networking --no-proxy-server --mute-audio"
        " --disable-features=AsyncDns --autoplay-policy=no-user-gesture-required --enable-logging=stderr"
        f" --remote-debugging-port=0 --user-data-dir={cluster.folder}/chromium"
    )
    return ["chromium", *options.split(), f"file://{cluster.folder}/page.html#{fragment}"]


def hls_js(cluster: Cluster, url: str) -> Player:
    return logging_player(cluster, "hls.js", *chromium_command(cluster, PAGE, url))


def mpv(cluster: Cluster, url: str) -> Player:
    script = cluster.folder / "progress.lua"
    script.write_text(MPV_SCRIPT)
    options = f"--no-config --no-ytdl --ao=null --vo=null --quiet --script={script}"
    return logging_player(cluster, "mpv", "mpv", *options.split(), url)


def ffmpeg(cluster: Cluster, url: str, recording: Path) -> Player:
    """Decodes into `recording`. It stalls when it has decoded fewer pictures than a screen would have shown."""
    progress = cluster.folder / "progress"
    pictures = f"-vf scale={NUMBER_BITS}:1:flags=area -pix_fmt gray -vsync passthrough -flush_packets 1"
    sound = f"-ac 1 -ar {SAMPLE_RATE} -c:a pcm_u8"
    outputs = f"{pictures} -enc_time_base:v -1 -c:v rawvideo {sound} {recording} {pictures} -f rawvideo {progress}"
    progress.touch()
    file, start = progress.open("rb"), 0.0
    cluster.spawn("ffmpeg", *f"ffmpeg -v warning -y -i {url} {outputs}".split(), host=CLIENT)

    def is_stalled() -> bool:
        nonlocal start
        # A stall delays all later pictures.
        before, start = start, max(start, time.monotonic() - file.seek(0, os.SEEK_END) / NUMBER_BITS / FRAME_RATE)
        return start > before

    return Player("ffmpeg", is_stalled)
