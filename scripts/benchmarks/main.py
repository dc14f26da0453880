"""Runs one benchmark. Most need root. docs/benchmarks.md has the methods and the figures.

Without a name, `listeners` runs. `scripts/bench NAME --help` lists a benchmark's options and goals. The exit code is 0
if all goals are met. AUTORADIO_BIN_DIR names a folder with ready programs, laid out like target/release; otherwise they
are built. AUTORADIO_TESTBED_LOGS names a folder for the nodes' logs.
"""

import argparse
import os
import sys
from collections.abc import Callable, Sequence

import audience
import azuracast
import backup
import calls
import delay
import dns
import episodes
import everything
import external
import files
import growth
import history
import library
import low_latency
import mount_cost
import nowplaying
import off_air
import playout
import prepare
import preview
import recording
import silence
import sizing
import station_plan
import tables
import tls
import unequal
import video
import video_failover
import wide_area
from cluster import program
from prepare import NODE

# Benchmarks that parse their own arguments: the summary, and the command.
SCRIPTS = {
    "timing": ("the promised times of failover, restarts and fallbacks", ["scripts/test", "--release", "timing"]),
    "build": ("the time that a release build takes", ["scripts/bench-build"]),
}
# The summary, the programs, of which the first is run, and the Debian packages.
PROGRAMS = {
    "etcd": ("the etcd API beside etcd, with three members each", ["etcd-bench", "autoradio-node"], "etcd-server"),
    "state-size": ("the cost of a change among 64, 1,000 and 20,000 of its kind", ["examples/growth"], ""),
    "views": ("what 50 nodes and 1,000 mounts cost each node, beside the audio", ["examples/fifty-nodes"], ""),
}
# What `--help` shows. The benchmarks check these goals themselves.
GOALS = {
    "listeners": "per listener, at most 0.13 times Icecast's CPU time and 1.5 KiB, or 200 MB for 100,000; HLS costs at "
    "most twice as much CPU time, an access rule 1.1 times, and the history 1.05 times; a short response costs at most "
    "nginx's CPU time for a file; no disconnect and no gap over 2 s; a crowd's first byte within 0.5 s (p99)",
    "dns": f"over UDP, at most {dns.KNOT_RATIO_GOAL} times Knot's CPU time, and faster than PowerDNS and BIND",
    "tls": "at most 1.6 times the CPU time of a plain listener, and half that of nginx as a TLS proxy",
    "nowplaying": "the node serves over 95 % of the keep-alive clients' request rate",
    "history": "a year by day in under 1 s and within 100 ppm; a monthly report in under 10 s; under 100 MB of memory",
    "video-failover": "at most one stall in 30 deaths; no lost or repeated picture; "
    f"sound within {video_failover.SYNC_MS_MAX} ms of the picture",
    "mounts": f"at most {mount_cost.CPU_RATIO_GOAL} times Icecast's CPU time plus "
    f"{mount_cost.CPU_PERCENT_ALLOWANCE} % of a core, and {mount_cost.MOUNT_MEMORY_MB_GOAL} MB per mount",
    "delay": "with low latency, medians of at most {plain} s for a plain stream, {web} s in the web player, "
    "and {hls} s by HLS".format_map(delay.LOW_GOALS_S),
    "low-latency": "no dropout, except for plain and HLS listeners of the dead node",
    "audience": "all listeners play, and only the dead node's have a gap",
    "playout": "per mount, at most 0.5 times Liquidsoap's CPU time and 0.25 times its mean memory; "
    "the library adds under 100 MB, and a search takes under 200 ms",
    "library": f"a search, a sorted page and a folder each take under {library.REQUEST_MS_MAX} ms, "
    f"and a sync without changes under {library.SYNC_S_MAX} s; a day's preview takes under {preview.PREVIEW_S_MAX} s, "
    f"and adds under {preview.ADDED_GAP_MS_MAX} ms to a listener's longest gap",
    "everything": "no call fails; in the large station, the node's CPU time is at most "
    + "; ".join(f"{it.target_ms} ms for {it.description}" for it in calls.KINDS.values() if it.target_ms),
    "silence": f"at most {silence.PERCENT_PER_MOUNT_MAX} % of a core more per mount",
    "azuracast": f"a plan takes under {azuracast.SECONDS_MAX} s and {azuracast.MEMORY_MB_MAX} MB",
    "backup": f"no audio is written again, and the node stays under {backup.MEMORY_MB_MAX} MB",
    "episodes": f"a download costs at most {episodes.CPU_RATIO_MAX} times nginx's CPU time and "
    f"{episodes.DOWNLOAD_KB_MAX} KB; a seek costs at most {episodes.SEEK_RATIO_MAX} times as much in the long episode",
    "video": "per viewer, at most {MediaMTX} times MediaMTX's CPU time and {nginx-rtmp} times nginx-rtmp's; "
    "at most {mb} MB".format(**video.CPU_RATIO_GOALS, mb=video.MEMORY_MB_GOAL),
    "video-link": "no player runs out of audio, no audio frame is lost, and video returns",
}


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="scripts/bench", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    benchmarks = parser.add_subparsers(required=True, dest="name", metavar="NAME")

    def benchmark(
        run: Callable[[argparse.Namespace], None],
        summary: str,
        seconds: int = 0,
        packages: str = "",
        programs: Sequence[str] = NODE,
        is_isolated: bool = True,
    ) -> Callable[..., object]:
        name, formatter = run.__name__.replace("_", "-"), argparse.ArgumentDefaultsHelpFormatter
        options = benchmarks.add_parser(name, help=summary, description=summary, formatter_class=formatter)
        if name in GOALS:
            options.epilog = f"Goals: {GOALS[name]}."
        options.set_defaults(run=run, packages=packages, programs=programs, is_isolated=is_isolated)
        options.set_defaults(has_failed=False, write=False)
        if tables.page_with(name, 1):
            options.add_argument("--write", action="store_true", help="replace this benchmark's tables in docs/")
        if seconds:
            options.add_argument("--seconds", type=float, default=seconds, help="length of each measurement")
        return options.add_argument

    summary = "listeners, short responses and DNS, beside Icecast, nginx and Knot; nine minutes"
    programs = [*NODE, "fanout-bench", "raw-source"]
    option = benchmark(external.listeners, summary, 0, "icecast2 nginx ffmpeg procps", programs)
    option("--against", metavar="REV|FOLDER", help="also measure this revision, or the programs in this folder")
    option("--only", choices=external.PARTS, help="run one part")
    option("--listeners", type=int, help="of the part `cost`")
    option("--seconds", type=int, help="of the part `cost`")

    benchmark(dns.dns, "DNS beside Knot, NSD, PowerDNS and BIND", 4, dns.PACKAGES, ["autoradio-node"])

    option = benchmark(tls.tls, "TLS listeners, beside plain ones and nginx", 7, "nginx icecast2 openssl ffmpeg")
    option("--listeners", type=int, default=1500, help="of 128 kbit/s")

    option = benchmark(nowplaying.nowplaying, "polling the now-playing API, beside nginx", 30, "nginx openssl")
    option("--clients", type=int, default=5000, help=f"each polls every {nowplaying.INTERVAL_S} s")

    summary = "queries of a year of history; ten minutes and 3 GB in TMPDIR"
    option = benchmark(history.history, summary, 0, "sqlite3 tzdata", [*NODE, "examples/fill-history"])
    option("--sessions", type=int, default=10_000_000, help="of listeners")
    option("--mounts", type=int, default=10, help="among which the sessions are spread")

    option = benchmark(files.files, "memory that sound files add; three minutes and 4 GB in TMPDIR", 0, "ffmpeg")
    option("--megabytes", type=int, default=250, help="of all files together")

    option = benchmark(external.console, "size and render time of the console's overview", is_isolated=False)
    option("--mounts", type=int, default=1000, help="on one node")
    option("--playing", type=int, help="if not all; one has an encoder, and is the fallback of the others")

    option = benchmark(wide_area.election, "time until a new leader is elected, by round trip")
    option("--rtt", type=float, nargs="+", default=[0, 150, 260, 400], help="round trips in ms")
    option("--rounds", type=int, default=2, help="elections per round trip")
    option("--far-one", action="store_true", help="only host3 is distant")

    option = benchmark(wide_area.loss, "mounts that are heard across distant, lossy links", seconds=20)
    option("--mounts", type=int, default=100, help="of 32 kbit/s")
    option("--rtt", type=float, default=150, help="round trip in ms")
    option("--loss", type=float, default=1, help="per cent in each direction")

    option = benchmark(wide_area.send, "frames that radioctl send loses or repeats while nodes die", seconds=16)
    option("--rtt", type=float, default=150, help="round trip in ms, between the nodes and to the studio")
    option("--loss", type=float, default=1, help="per cent in each direction")
    option("--stall", type=float, default=0, help="seconds for which the studio's line stalls, every 15 s")
    roles = ["follower", "leader"]
    option("--deaths", nargs="*", choices=roles, default=roles, help="nodes that lose power, in order")

    option = benchmark(video_failover.video_failover, "video players while nodes die", 0, "ffmpeg mpv chromium")
    option("--deaths", type=int, default=30, help="of the origin, and as many of the viewers' node")
    option("--nodes", type=int, default=3, help="cluster size")
    option("--kbits", type=int, default=2500, help="video bit rate in kbit/s")
    option("--key-interval", type=int, default=60, help="pictures between key frames, at 30 per second")
    option("--rtt", type=float, default=0, help="round trip between the nodes in ms")
    option("--loss", type=float, default=0, help="per cent in each direction, with --rtt")

    option = benchmark(unequal.unequal, "listeners of a small node among large ones", seconds=15)
    option("--listeners", type=int, default=600, help="of 128 kbit/s; they arrive within --seconds")

    summary = "copies per node and traffic by cluster size, beside the simulation"
    option = benchmark(growth.growth, summary, seconds=8, programs=[*NODE, "examples/sizing"])
    option("--sizes", type=int, nargs="+", choices=range(3, 51), metavar="N", default=[3, 12, 25], help="3 to 50")
    option("--mounts", type=int, default=24, help="of the second workload")

    option = benchmark(off_air.no_source, "traffic between nodes for mounts that have lost their source", seconds=8)
    option("--nodes", type=int, default=6, help="cluster size")
    option("--mounts", type=int, default=50, help="each with a listener at every node")

    option = benchmark(mount_cost.mounts, "CPU and memory of mounts on air, beside Icecast", 10, "icecast2")
    option("--mounts", type=int, nargs="+", default=[1, 10, 100, 1000], help="of 128 kbit/s")
    writes = list(mount_cost.WRITE_INTERVALS_S)
    option("--writes", nargs="+", choices=writes, default=writes, help="how often a source writes")
    option("--warm-up", type=float, default=28, help="seconds before the nodes are measured, for their logs to fill")

    summary = "delay from the encoder to players, beside Icecast and MediaMTX; five minutes"
    option = benchmark(delay.delay, summary, 4, "ffmpeg mpv chromium icecast2")
    option("--rounds", type=int, default=7, help="how often each player joins")
    contents = list(delay.ICECAST_OUTPUTS)
    option("--contents", nargs="+", choices=contents, default=contents, help="measured in this order")

    summary = "players of mounts with low latency while nodes die; seven minutes"
    option = benchmark(low_latency.low_latency, summary, 0, "ffmpeg chromium")
    option("--deaths", type=int, default=30, help="of the origins of the two mounts, in turn")

    option = benchmark(audience.audience, "100,000 listeners while one of their nodes dies; three minutes", 15)
    option("--listeners", type=int, default=100_000, help=f"of {audience.KBIT_PER_S} kbit/s")
    option("--nodes", type=int, default=10, help="cluster size")
    option("--write-interval", type=float, default=1.8, help="seconds between the source's writes, and so the nodes'")
    option("--ramp", type=float, default=60, help="seconds within which the listeners connect")

    option = benchmark(recording.recording, "CPU that recording adds, beside Icecast's dump-file", 30, "icecast2")
    option("--mounts", type=int, default=100, help="of 128 kbit/s")
    option("--nodes", type=int, default=2, help="cluster size; with two nodes, each records every mount")
    option("--warm-up", type=float, default=20, help="seconds before each measurement of the nodes")

    summary = "CPU and memory of playout, beside Liquidsoap, and a large library; 15 minutes"
    option = benchmark(playout.playout, summary, 400, "ffmpeg liquidsoap asc-music etcd-server etcd-client")
    option("--only", choices=playout.PARTS, help="run one part")
    option("--mounts", type=int, default=2, help="of 128 kbit/s")
    option("--warm-up", type=float, default=30, help="seconds before each measurement")
    option("--tracks", type=int, default=50_000, help="of the part `library`")

    summary = "searching, sorting, browsing, synchronizing and previewing a large library; twelve minutes"
    option = benchmark(library.library, summary, playout.TRACK_S, "ffmpeg asc-music etcd-server etcd-client")
    option("--tracks", type=int, default=50_000, help="in the library")

    summary = "the node's CPU time for every command, API route and public page, at two sizes; five minutes"
    programs = [*NODE, "examples/fill-history"]
    option = benchmark(everything.everything, summary, 0, "ffmpeg etcd-server etcd-client", programs)
    shapes = "; ".join(f"{name}: {text}" for name, text in station_plan.SHAPES.items())
    option("--shape", choices=station_plan.SHAPES, default="spread", help=shapes)
    stations = list(everything.SCALES)
    option("--stations", nargs="+", choices=stations, default=stations, help="measured in this order")
    option("--only", metavar="PATTERN", default="", help="a regular expression for the requests in calls.txt")
    option("--repeats", type=int, default=3, help="the most attempts per call, of which the lowest counts")
    option("--all", action="store_true", help="list all calls, instead of the slowest")
    option("--keep", action="store_true", help="only set up the last station, and keep it running until Ctrl-C")

    summary = "planning the import of a large AzuraCast backup; four minutes and 3 GB in TMPDIR"
    option = benchmark(azuracast.azuracast, summary, 0, "zstd time")
    option("--tracks", type=int, default=50_000, help="each with a cover")
    option("--plays", type=int, default=5_000_000, help="rows of the song history")

    summary = "a nightly backup of a large library that has not changed; three minutes"
    option = benchmark(backup.backup, summary, 0, "etcd-server etcd-client")
    option("--tracks", type=int, default=50_000, help="in the library")

    summary = "CPU and memory for downloads of episodes, beside nginx, and the cost of a seek; one minute"
    option = benchmark(episodes.episodes, summary, 2, "nginx openssl ffmpeg")
    option("--minutes", type=int, default=60, help="of the long episode, at 320 kbit/s")

    summary = "CPU and memory for HLS viewers, beside MediaMTX and nginx-rtmp; five minutes"
    option = benchmark(video.video, summary, 60, "ffmpeg nginx libnginx-mod-rtmp")
    option("--viewers", type=int, default=500, help="of 2.5 Mbit/s")
    option("--servers", nargs="+", choices=video.SERVERS, default=list(video.SERVERS), help="measured in this order")

    option = benchmark(video.video_link, "audio beside video on a link that is too slow for the video", 60, "ffmpeg")
    option("--link", type=int, default=4, help="host3's link in Mbit/s")
    option("--video", type=int, default=6000, help="the video's kbit/s")
    option("--mounts", type=int, default=20, help="of 128 kbit/s")
    option("--rtt", type=float, default=0, help="round trip in ms")
    option("--loss", type=float, default=1, help="per cent in each direction, with --rtt")

    option = benchmark(silence.silence, "CPU time of watching sources for silence", 9, "ffmpeg")
    option("--mounts", type=int, default=100, help="of 128 kbit/s")
    benchmark(mount_cost.single, "CPU of one node with one source and no listeners", seconds=10)

    option = benchmark(off_air.off_air, "the cost of mounts that are only configured", 20, "icecast2 curl ffmpeg")
    option("--mounts", type=int, default=10_000, help="of each kind")
    option("--nodes", type=int, default=1, help="cluster size")
    option("--kinds", nargs="+", choices=off_air.KINDS, default=off_air.KINDS[:-1], help="file mounts go on air")
    option("--icecast", action="store_true", help="each node runs its Icecast")
    option("--commands", action="store_true", help="also measure radioctl's commands and the HTTP pages")

    summary = "the simulated tables of docs/operating/sizing.md; starts no nodes"
    benchmark(sizing.sizing, summary, programs=["examples/sizing"], is_isolated=False)

    for name, entry in (PROGRAMS | SCRIPTS).items():
        benchmarks.add_parser(name, help=entry[0])
    return parser


def main() -> None:
    words = sys.argv[1:]
    if not words or (words[0].startswith("-") and words[0] not in ("-h", "--help")):
        words.insert(0, "listeners")
    name, *arguments = words
    prepare.raise_open_files_limit()
    if name in SCRIPTS:
        return prepare.call(*SCRIPTS[name][1], *arguments)
    if name in PROGRAMS:
        _, programs, packages = PROGRAMS[name]
        prepare.need("need_apt", *packages.split())
        prepare.provide_programs(programs)
        return prepare.call(program(programs[0]), *arguments)

    options = make_parser().parse_args(words)
    if prepare.ISOLATED not in os.environ:
        prepare.provide_programs(options.programs)
        match name:
            case "listeners":
                external.prepare_listeners(options)
            case "video" if "MediaMTX" in options.servers:
                prepare.provide_mediamtx()
            case "delay":
                prepare.provide_mediamtx()
                prepare.provide_hls_js()
            case "video-failover" | "low-latency":
                prepare.provide_hls_js()
        if options.is_isolated:
            prepare.need("need_apt", "iproute2", *options.packages.split())
            prepare.restart_isolated()
    options.run(options)
    if options.write:
        tables.write(name)
    if options.has_failed:
        raise SystemExit("a goal was not met")


if __name__ == "__main__":
    main()
