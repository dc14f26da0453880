"""The delay from an encoder's input to a player's output.

The input is a tone whose pitch rises with each second of the wall clock. A player's delay is the time between a change
of the pitch at the input and the same change at its output.
"""

import array
import itertools
import json
import math
import os
import re
import statistics
import subprocess
import threading
import time
from argparse import Namespace
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from cluster import CLIENT, Cluster, hosts, namespace, run, wait_until
from mount_cost import ICECAST_PASSWORD, start_icecast
from tables import goal, header, row
from video_players import chromium_command

RATE_HZ = 8000
# The pitches repeat after this many seconds, which is more than any delay.
PITCHES, LOWEST_HZ, STEP_HZ = 40, 400, 80
BLOCKS_PER_S = 20
BLOCK_BYTES = 2 * RATE_HZ // BLOCKS_PER_S
LATENCIES = ("low", "normal", "safe")
PLAYERS = {"plain": "plain stream in mpv", "web": "web player", "hls": "HLS in hls.js"}
LOW_GOALS_S = {"plain": 3, "web": 4, "hls": 8}
ICECAST_HOST = 3
# The host of each MediaMTX, and its settings beyond the defaults.
MEDIAMTX = {
    "MediaMTX, segments of 2 s": (3, "hlsVariant: fmp4\nhlsSegmentDuration: 2s"),
    "MediaMTX, Low-Latency HLS": (4, ""),
}
# Long enough for three standard video segments.
WARM_UP_S = 26
# delay.html starts its players within this time.
JOIN_SPREAD_S = 7

PCM = f"ffmpeg -v warning -probesize 32 -analyzeduration 0 -f s16le -ar {RATE_HZ} -ac 1 -i -"
SOUND = "-map 0 -ar 48000 -ac 2 -b:a 128k"
AAC = f"{SOUND} -c:a aac -aac_coder fast"
VIDEO = f"-f lavfi -i testsrc2=s=160x90:r=25 -map 1 -c:v libx264 -preset ultrafast -tune zerolatency -g 50 {AAC}"
# The encoder's options, and those of each of its outputs.
ICECAST_OUTPUTS = {
    "audio": (f"{SOUND} -c:a libmp3lame -compression_level 9", "f=mp3:content_type=audio/mpeg"),
    "video": (VIDEO, "f=mpegts:max_delay=0:content_type=video/mp2t"),
}
RTMP_OUTPUTS = {
    "audio": (f"{AAC} -flags +global_header", "f=flv"),
    "video": (f"{VIDEO} -flags +global_header", "f=flv"),
}
# mpv writes a file in blocks of 65,536 samples. At this rate, they are as short as a sound card's buffer.
MPV_RATE_HZ = 384_000


@dataclass(frozen=True)
class Stream:
    server: str
    player: str
    url: str


def pitch_hz(second: int) -> int:
    return LOWEST_HZ + second % PITCHES * STEP_HZ


def feed(encoders: list[IO[bytes]]) -> None:
    """Writes each block of the tone when its time has passed, as a sound card does."""
    waves = [
        array.array("h", (round(9000 * math.sin(2 * math.pi * pitch_hz(second) * n / RATE_HZ)) for n in range(RATE_HZ)))
        for second in range(PITCHES)
    ]
    tone = b"".join(wave.tobytes() for wave in waves)
    for block in itertools.count(int(time.time() * BLOCKS_PER_S)):
        time.sleep(max(0, (block + 1) / BLOCKS_PER_S - time.time()))
        start = block * BLOCK_BYTES % len(tone)
        try:
            for encoder in encoders:
                os.write(encoder.fileno(), tone[start : start + BLOCK_BYTES])
        except BrokenPipeError:
            return


def start_servers(cluster: Cluster) -> None:
    cluster.hosts = [1, 2]
    cluster.options[1]["rtmp-listen"] = "0.0.0.0:1935"
    cluster.form()
    start_icecast(cluster, len(ICECAST_OUTPUTS), host=ICECAST_HOST)
    for host, settings in MEDIAMTX.values():
        config = cluster.folder / f"mediamtx{host}.yml"
        config.write_text(f"logLevel: warn\nhlsAlwaysRemux: true\n{settings}\npaths:\n  all_others:\n")
        cluster.spawn(f"mediamtx{host}", "mediamtx", config, host=host)
    sockets = [("ss", "-N", namespace(host), "-ltn") for host, _ in MEDIAMTX.values()]
    wait_until("MediaMTX listens", lambda: all(":1935" in run(*command) for command in sockets))


def start_encoders(cluster: Cluster, content: str) -> tuple[list[subprocess.Popen[bytes]], list[Stream]]:
    """autoradio's encoders connect to the first node, and its players to the second."""
    icecast_urls, rtmp_urls, streams = [], [], []
    for latency in LATENCIES:
        mount = f"/{content}-{latency}"
        password, url = cluster.create_mount(mount, "--latency", latency), cluster.url(2) + mount
        if content == "video":
            rtmp_urls.append(f"rtmp://{cluster.address(1)}/live{mount}?pass={password}")
        else:
            icecast_urls.append(f"icecast://source:{password}@{cluster.address(1)}:80{mount}")
        urls = {"plain": url, "web": mount, "hls": f"{url}.m3u8"}
        streams += [Stream(f"autoradio, `{latency}`", player, urls[player]) for player in PLAYERS]
    icecast = f"{cluster.address(ICECAST_HOST)}:80/{content}"
    icecast_urls.append(f"icecast://source:{ICECAST_PASSWORD}@{icecast}")
    streams.append(Stream("Icecast", "plain", f"http://{icecast}"))
    for name, (host, _) in MEDIAMTX.items():
        rtmp_urls.append(f"rtmp://{cluster.address(host)}/{content}")
        streams.append(Stream(name, "hls", f"{cluster.url(host)}:8888/{content}/index.m3u8"))
    commands = [
        [*f"{PCM} {codecs} -f tee".split(), "|".join(f"[{muxer}:flush_packets=1]{url}" for url in targets)]
        for (codecs, muxer), targets in [(ICECAST_OUTPUTS[content], icecast_urls), (RTMP_OUTPUTS[content], rtmp_urls)]
    ]
    encoders = [cluster.spawn("encoders", *command, host=CLIENT, stdin=subprocess.PIPE) for command in commands]
    threading.Thread(target=feed, args=[[it.stdin for it in encoders]], daemon=True).start()
    return encoders, streams


def play_pipe(path: Path, pitches: list[tuple[float, float]]) -> None:
    """Takes mpv's output at the pace of a sound card, and notes the time and the pitch of each block."""
    with path.open("rb") as pipe:
        due, step = 0.0, MPV_RATE_HZ // RATE_HZ
        while len(block := pipe.read(step * BLOCK_BYTES)) == step * BLOCK_BYTES:
            # A sound card's buffer covers this much lateness.
            due = max(due, time.time() - 0.1)
            signs = [sample < 0 for sample in array.array("h", block)[::step]]
            pitches.append((due, sum(one != other for one, other in itertools.pairwise(signs)) * BLOCKS_PER_S / 2))
            due += 1 / BLOCKS_PER_S
            time.sleep(max(0, due - time.time()))


def last_delay_s(pitches: list[tuple[float, float]]) -> float | None:
    """The delay at the last change from one pitch to the next."""
    steps = [(at, round((hz - LOWEST_HZ) / STEP_HZ)) for at, hz in pitches]
    changes = [(at, step) for (_, before), (at, step) in itertools.pairwise(steps) if step == (before + 1) % PITCHES]
    return (changes[-1][0] - changes[-1][1]) % PITCHES if changes else None


def listen(cluster: Cluster, streams: list[Stream], name: str, seconds: float) -> dict[Stream, float | None]:
    """Starts a player for each stream, and returns its delay after `seconds`."""
    pitches: dict[Stream, list[tuple[float, float]]] = {stream: [] for stream in streams}
    players = []
    for number, stream in enumerate(streams):
        if stream.player == "plain":
            os.mkfifo(pipe := cluster.folder / f"{name}-{number}.pcm")
            threading.Thread(target=play_pipe, args=[pipe, pitches[stream]], daemon=True).start()
            output = f"--ao=pcm --ao-pcm-waveheader=no --ao-pcm-file={pipe} --quiet --vo=null --audio-format=s16"
            command = f"mpv --no-config --no-ytdl {output} --audio-samplerate={MPV_RATE_HZ} --audio-channels=mono"
            players.append(cluster.spawn("mpv", *command.split(), stream.url, host=CLIENT))
    page = Path(__file__).with_name("delay.html").read_text().replace("NODE", cluster.url(2))
    page = page.replace("STREAMS", json.dumps([[stream.player, stream.url] for stream in streams]))
    players.append(cluster.spawn(name, *chromium_command(cluster, page), host=CLIENT))
    wait_until("Chromium plays", lambda: "PITCH" in cluster.log(name).read_text())
    time.sleep(JOIN_SPREAD_S + seconds)
    for player in players:
        cluster.stop(player)
    for index, at_ms, hz in re.findall(r"PITCH (\d+) (\d+) (\d+)", cluster.log(name).read_text()):
        pitches[streams[int(index)]].append((int(at_ms) / 1000, int(hz)))
    return {stream: last_delay_s(heard) for stream, heard in pitches.items()}


def delay(options: Namespace) -> None:
    delays: dict[tuple[str, str, str], list[float]] = defaultdict(list)
    with hosts(4) as cluster:
        start_servers(cluster)
        for content in options.contents:
            encoders, streams = start_encoders(cluster, content)
            time.sleep(WARM_UP_S)
            for number in range(options.rounds):
                for stream, delay_s in listen(cluster, streams, f"{content}{number}", options.seconds).items():
                    if delay_s is None:
                        raise RuntimeError(f"the player did not play the tone: {stream}")
                    delays[content, stream.server, stream.player].append(delay_s)
            for encoder in encoders:
                cluster.stop(encoder)

    def cell(values: list[float]) -> str:
        return f"{statistics.median(values):.1f} ({max(values):.1f})" if values else ""

    header("delay in s: median (longest)", *PLAYERS.values())
    for content, server in dict.fromkeys(key[:2] for key in delays):
        row(f"{content}: {server}", *(cell(delays[content, server, player]) for player in PLAYERS))
    for content, (player, goal_s) in itertools.product(options.contents, LOW_GOALS_S.items()):
        median_s = statistics.median(delays[content, "autoradio, `low`", player])
        goal(options, median_s <= goal_s, f"{content}, {PLAYERS[player]}: {median_s:.2f} s (at most {goal_s})")
