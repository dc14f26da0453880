"""A source that goes and comes back under players, with another mount as its fallback."""

import itertools
import time

from encoders import FFMPEG, FORMATS, tone
from players import BLOCK_S
from process import Process, output, require

TIMES = 20
# --fallback-after and half a second.
SILENCE_MAX_S = 2.5
# Longer than the row takes: where ffmpeg begins a file of Vorbis anew its own granules step back, of which players warn.
OTHER_S = 400


def come_and_go(cluster, playing, format):
    """Gives the row's cells."""
    _, ending, mime = FORMATS[format]
    live, other = f"/live.{ending}", f"/other.{ending}"

    def encoder(mount, file):
        cluster.prepare(mount)
        url = f"icecast://source:{cluster.password}@127.0.0.1:{cluster.line.port}{mount}"
        return f"{FFMPEG} -re -stream_loop -1 -i {file} -c copy -f {ending} -content_type {mime} {url}"

    def wait_for(fallback):
        show = f"./radioctl --socket admin3 show-mount {live}"
        require("the other one is on air", lambda: (f"{other} is heard" in output(show)) == fallback)
        time.sleep(3)

    stays, command = Process("other", encoder(other, tone(format, hz=1000, seconds=OTHER_S))), encoder(live, tone(format))
    output(f"./radioctl --socket admin3 edit-mount {live} --fallback {other}")
    source = Process("live", command)
    time.sleep(8)
    for player in playing:
        player.play(cluster.url + live)
        require(f"{player.program} plays", player.first_sound_s)
    began, warned = time.monotonic(), [player.warnings() for player in playing]
    for _ in range(TIMES):
        source.kill()
        wait_for(True)
        source = Process("live", command)
        wait_for(False)
    time.sleep(10)
    cells = [cell(player, began, player.warnings() - before) for player, before in zip(playing, warned)]
    for player in playing:
        player.stop()
    source.kill()
    stays.kill()
    return cells


def cell(player, began, warnings):
    kinds = ("fallback" if hz > 720 else "source" if hz else "silence" for at, hz in player.heard if at > began)
    runs = [(kind, len(list(blocks)) * BLOCK_S) for kind, blocks in itertools.groupby(kinds)]
    silence_s = max((length for kind, length in runs if kind == "silence"), default=0)
    heard = [kind for kind, _ in itertools.groupby(kind for kind, length in runs if kind != "silence" and length > 0.5)]
    is_right = not player.has_ended() and not warnings and silence_s <= SILENCE_MAX_S and heard.count("fallback") >= TIMES
    return f"{'**worse:** ' * (not is_right)}heard {heard.count('fallback')} · gap {silence_s:.1f} · W{warnings}"
