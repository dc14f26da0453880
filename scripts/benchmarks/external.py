"""Benchmarks that are programs of their own."""

import os
import subprocess
from argparse import Namespace
from pathlib import Path

import dns
from cluster import program, run
from prepare import build_revision, call, need, raise_open_files_limit

PARTS = ["cost", "many", "crowd", "short", "hls", "access", "history", "dns"]
OPEN_FILES_MIN = 20_000
EARLIER_BUILD = "AUTORADIO_BENCH_EARLIER_BUILD"


def prepare_listeners(options: Namespace) -> None:
    if options.only in (None, "dns"):
        need("need_apt", *dns.PACKAGES.split())
    if options.against:
        folder = Path(options.against)
        os.environ[EARLIER_BUILD] = str(folder.resolve() if folder.is_dir() else build_revision(options.against))


def listeners(options: Namespace) -> None:
    if options.only != "dns":
        if (limit := raise_open_files_limit()) < OPEN_FILES_MIN:
            raise SystemExit(f"19,000 listeners need {OPEN_FILES_MIN:,} open files, and ulimit -Hn is {limit}")
        # Each listener gets a public address from this range.
        run(*"ip route add local 11.0.0.0/8 dev lo".split())
        given = {"--only": options.only, "--listeners": options.listeners, "--seconds": options.seconds}
        given["--against"] = os.environ.get(EARLIER_BUILD)
        words = [str(word) for pair in given.items() if pair[1] for word in pair]
        options.has_failed = subprocess.call([program("fanout-bench"), *words]) != 0
    if options.only in (None, "dns"):
        options.seconds = 3
        dns.dns(options)


def console(options: Namespace) -> None:
    playing = options.mounts if options.playing is None else options.playing
    if not 0 < playing <= options.mounts:
        raise SystemExit("mounts and playing must be positive, and playing must be at most mounts")
    sizes = [f"BENCH_MOUNTS={options.mounts}", f"BENCH_PLAYING={playing}"]
    call("env", "--unset", "AUTORADIO_WEB_FROM_SOURCE", *sizes, "scripts/test-console", "bench_overview")
