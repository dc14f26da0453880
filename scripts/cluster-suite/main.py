"""Benchmarks of whole clusters on the testbed. Each scenario prints its figures as a Markdown table.

AUTORADIO_BIN_DIR names a folder with autoradio-node and radioctl, and AUTORADIO_SIMULATION the program of
node/cluster/placement/examples/sizing.rs; otherwise they are built. AUTORADIO_TESTBED_LOGS names a folder for the nodes' logs.
"""

import argparse
from collections.abc import Callable

import growth
import mount_cost
import off_air
import recording
import sizing
import tables
import unequal
import video
import video_failover
import wide_area


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="scripts/bench-cluster", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    scenarios = parser.add_subparsers(required=True, dest="scenario", metavar="SCENARIO")

    def scenario(run: Callable[[argparse.Namespace], None], summary: str, seconds: int = 0) -> Callable[..., object]:
        name, formatter = run.__name__.replace("_", "-"), argparse.ArgumentDefaultsHelpFormatter
        options = scenarios.add_parser(name, help=summary, description=summary, formatter_class=formatter)
        options.set_defaults(run=run, has_failed=False)
        options.add_argument("--write", action="store_true", help="replace this scenario's tables in docs/")
        if seconds:
            options.add_argument("--seconds", type=float, default=seconds, help="length of each measurement")
        return options.add_argument

    option = scenario(wide_area.election, "time until a new leader is elected, by round trip")
    option("--rtt", type=float, nargs="+", default=[0, 150, 260, 400], help="round trips in ms")
    option("--rounds", type=int, default=2, help="elections per round trip")
    option("--far-one", action="store_true", help="only host3 is distant")

    option = scenario(wide_area.loss, "mounts that are heard across distant, lossy links", seconds=20)
    option("--mounts", type=int, default=100, help="of 32 kbit/s")
    option("--rtt", type=float, default=150, help="round trip in ms")
    option("--loss", type=float, default=1, help="per cent in each direction")

    option = scenario(wide_area.send, "frames that radioctl send loses or repeats while nodes die", seconds=16)
    option("--rtt", type=float, default=150, help="round trip in ms, between the nodes and to the studio")
    option("--loss", type=float, default=1, help="per cent in each direction")
    option("--stall", type=float, default=0, help="seconds for which the studio's line stalls, every 15 s")
    roles = ["follower", "leader"]
    option("--deaths", nargs="*", choices=roles, default=roles, help="nodes that lose power, in order")

    option = scenario(video_failover.video_failover, "HLS players of a video mount while nodes die")
    option("--deaths", type=int, default=30, help="of the origin, and as many of the viewers' node")
    option("--nodes", type=int, default=3, help="cluster size")
    option("--kbits", type=int, default=2500, help="video bit rate in kbit/s")
    option("--key-interval", type=int, default=60, help="pictures between key frames, at 30 per second")
    option("--rtt", type=float, default=0, help="round trip between the nodes in ms")
    option("--loss", type=float, default=0, help="per cent in each direction, with --rtt")

    option = scenario(unequal.unequal, "listeners of a small node among large ones", seconds=15)
    option("--listeners", type=int, default=600, help="of 128 kbit/s; they arrive within --seconds")

    option = scenario(growth.growth, "copies per node and traffic by cluster size, beside the simulation", seconds=8)
    option("--sizes", type=int, nargs="+", choices=range(3, 51), metavar="N", default=[3, 12, 25], help="3 to 50")
    option("--mounts", type=int, default=24, help="of the second workload")

    option = scenario(off_air.no_source, "traffic between nodes for mounts that have lost their source", seconds=8)
    option("--nodes", type=int, default=6, help="cluster size")
    option("--mounts", type=int, default=50, help="each with a listener at every node")

    option = scenario(mount_cost.mounts, "CPU, memory and traffic of mounts on air, beside Icecast", seconds=15)
    option("--mounts", type=int, default=1000, help="of 32 kbit/s")
    writes = list(mount_cost.WRITE_INTERVALS_S)
    option("--writes", nargs="+", choices=writes, default=writes, help="how often a source writes")
    option("--warm-up", type=float, default=42, help="seconds before the nodes are measured, for their logs to fill")

    option = scenario(recording.recording, "CPU that recording adds, beside Icecast's dump-file", seconds=30)
    option("--mounts", type=int, default=100, help="of 128 kbit/s")
    option("--nodes", type=int, default=2, help="cluster size; with two nodes, each records every mount")
    option("--warm-up", type=float, default=20, help="seconds before each measurement of the nodes")

    option = scenario(video.video, "CPU and memory for HLS viewers; run it with scripts/bench-video", seconds=60)
    option("--viewers", type=int, default=500, help="of 2.5 Mbit/s")
    option("--servers", nargs="+", choices=video.SERVERS, default=list(video.SERVERS), help="measured in this order")

    option = scenario(video.video_link, "audio beside video on a link that is too slow for the video", seconds=60)
    option("--link", type=int, default=4, help="host3's link in Mbit/s")
    option("--video", type=int, default=6000, help="the video's kbit/s")
    option("--mounts", type=int, default=20, help="of 128 kbit/s")
    option("--rtt", type=float, default=0, help="round trip in ms")
    option("--loss", type=float, default=1, help="per cent in each direction, with --rtt")

    scenario(mount_cost.single, "CPU of one node with one source and no listeners", seconds=10)

    option = scenario(off_air.off_air, "CPU and memory of mounts that are only configured", seconds=20)
    option("--mounts", type=int, default=10_000, help="of each kind")
    option("--nodes", type=int, default=1, help="cluster size")
    option("--kinds", nargs="+", choices=off_air.KINDS, default=off_air.KINDS[:-1], help="file mounts go on air")
    option("--icecast", action="store_true", help="each node runs its Icecast")
    option("--commands", action="store_true", help="also measure radioctl's commands and the HTTP pages")

    scenario(sizing.sizing, "the simulated tables of docs/operating/sizing.md; starts no nodes")

    options = parser.parse_args()
    options.run(options)
    if options.write:
        tables.write(options.scenario)
    if options.has_failed:
        raise SystemExit("a goal was not met")


if __name__ == "__main__":
    main()
