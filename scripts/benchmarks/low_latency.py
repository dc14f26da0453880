"""Players of mounts with `--latency low` while the mounts' origins die on a LAN."""

import json
import re
import subprocess
import time
from argparse import Namespace
from collections import Counter
from pathlib import Path

from audio import Audio, Listener, Source, bytes_per_s
from cluster import CLIENT, Cluster, TestbedCluster, hosts, namespace, program, run, wait_until
from tables import goal, header, row
from video_players import chromium_command

KBIT_PER_S = 128
SENT, PLAYED = "/send.mp3", "/playout.mp3"
SOURCES = {SENT: "`radioctl send`", PLAYED: "playout"}
# Longer than any player's buffer, except that of hls.js.
DOWN_S = 5
# A listener's first bytes arrive in several reads.
BURST_S = 0.5


def start_sources(cluster: Cluster, audio: Audio) -> None:
    password = cluster.folder / "password"
    password.write_text(cluster.create_mount(SENT, "--latency", "low"))
    command = [program("radioctl"), "send", SENT, "--to", "host1", "--password-file", password]
    sender = cluster.spawn("send", *command, host=CLIENT, stdin=subprocess.PIPE)
    assert sender.stdin
    audio.add_source(Source(sender.stdin, KBIT_PER_S, 0.1))
    (songs := cluster.folder / "songs").mkdir()
    for hz in (300, 400, 500):
        run(*f"ffmpeg -v error -f lavfi -i sine={hz}:d=50 {songs}/{hz}.flac".split())
    cluster.radioctl("library", "add", songs)
    cluster.radioctl("playlist", "create", "songs", "--folder", "songs")
    cluster.create_mount(PLAYED, "--latency", "low", "--playlist", "songs")


def origins(cluster: Cluster) -> dict[str, int]:
    """The origin of each mount; empty unless both mounts have one."""
    names = {mount["name"]: mount["origin"] for mount in cluster.status(1)["mounts"] if mount["origin"]}
    return {mount: int(name.removeprefix("host")) for mount, name in names.items()} if len(names) == 2 else {}


def least_buffer_s(listener: Listener, since: float, until: float) -> float:
    """The least audio that a player had left in this time, if it started with its first bytes."""
    first = listener.arrivals[0][0]
    arrivals = [*listener.arrivals, (until, listener.received_bytes)]
    return min(
        size / bytes_per_s(KBIT_PER_S) - (at - first) for at, size in arrivals if at >= max(since, first + BURST_S)
    )


def wait_for_players(cluster: Cluster, frames: list[int]) -> None:
    """Waits until the frames of these hosts have been reloaded, and all their players play."""
    start, log = cluster.log("chromium").stat().st_size, cluster.log("chromium")
    wait_until("the players play", lambda: all(f"READY {host}".encode() in log.read_bytes()[start:] for host in frames))


def fail(cluster: TestbedCluster, host: int, is_power_cut: bool) -> None:
    (cluster.cut_power if is_power_cut else cluster.kill)(host)
    time.sleep(DOWN_S)
    cluster.restore_power(host)
    wait_for_players(cluster, [host])
    wait_until("the cluster has healed", lambda: cluster.is_whole() and origins(cluster))


def low_latency(options: Namespace) -> None:
    counts: Counter[tuple[str, str]] = Counter()
    least_s = dict.fromkeys(SOURCES, float("inf"))
    with hosts(3) as cluster, Audio(cluster) as audio:
        cluster.form()
        with Path("/etc/netns", namespace(CLIENT), "hosts").open("a") as names:
            names.writelines(f"{cluster.address(host)} host{host}.radio.test\n" for host in cluster.hosts)
        start_sources(cluster, audio)
        wait_until("both mounts have three segments", lambda: cluster.get(1, f"{PLAYED}.m3u8").count("#EXTINF") >= 3)
        page = Path(__file__).with_name("low_latency.html").read_text().replace("MOUNTS", json.dumps(list(SOURCES)))
        cluster.spawn("chromium", *chromium_command(cluster, page), host=CLIENT)
        wait_for_players(cluster, cluster.hosts)
        listeners: dict[tuple[str, int], Listener] = {}
        with cluster.log("chromium").open() as log:
            for number in range(options.deaths):
                for place in {(mount, host) for mount in SOURCES for host in cluster.hosts} - set(listeners):
                    listeners[place] = audio.listen(*place, checks_frames=True)
                time.sleep(2 * BURST_S)
                before, began = origins(cluster), time.monotonic()
                victim = before[list(SOURCES)[number % 2]]
                fail(cluster, victim, is_power_cut=number // 2 % 2 == 1)
                stalls = set(re.findall(r"STALLED (\w+) (\S+) (\d)", log.read()))
                # An hls.js player knows only its own host.
                stalled = {(mount, kind) for kind, mount, host in stalls if kind == "web" or int(host) != victim}
                for mount in SOURCES:
                    del listeners[mount, victim]
                    others = [listener for (own, _), listener in listeners.items() if own == mount]
                    buffer_s = min(least_buffer_s(listener, began, time.monotonic()) for listener in others)
                    least_s[mount] = min(least_s[mount], buffer_s)
                    if buffer_s <= 0 or any(listener.lost or listener.repeated for listener in others):
                        stalled.add((mount, "plain"))
                    counts[mount, "origin"] += before[mount] == victim
                    print(f"death {number + 1} at host{victim}: {mount} had {buffer_s:.1f} s left")
                counts.update(stalled)
                print(*(f"dropout: {mount}, {kind}\n" for mount, kind in sorted(stalled)), sep="", end="")
    dropouts = {"plain": "dropouts: plain stream", "web": "web player", "hls": "hls.js"}
    header("source", "deaths", "of its origin", *dropouts.values(), "least buffer of a plain stream, s")
    for mount, name in SOURCES.items():
        row(name, options.deaths, *(counts[mount, key] for key in ("origin", *dropouts)), f"{least_s[mount]:.1f}")
    goal(options, not any(counts[mount, key] for mount in SOURCES for key in dropouts), "no player had a dropout")
