"""Provides what a benchmark needs: packages, programs and private namespaces."""

import os
import resource
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from cluster import program

ROOT = Path(__file__).resolve().parents[2]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
NODE = ("autoradio-node", "radioctl")
# The package that builds each program. A program's name is its path in cargo's output folder.
PACKAGES = {
    **{name: name for name in NODE},
    **dict.fromkeys(["fanout-bench", "raw-source", "etcd-bench"], "autoradio-system"),
    **dict.fromkeys(["examples/sizing", "examples/growth", "examples/fifty-nodes"], "autoradio-placement"),
    "examples/fill-history": "autoradio-history-db",
}
ISOLATED = "AUTORADIO_BENCH_ISOLATED"


def call(*command: object, folder: Path = ROOT) -> None:
    """Runs a command on the terminal. If it fails, this process exits with its code."""
    if code := subprocess.call([str(word) for word in command], cwd=folder):
        raise SystemExit(code)


def need(function: str, *arguments: object) -> None:
    call("bash", "-ec", '. scripts/need; "$@"', "bench", function, *arguments)


def build(programs: Sequence[str], tree: Path = ROOT, target: Path = TARGET) -> Path:
    """Returns the folder of the programs."""
    selection = [word for package in sorted({PACKAGES[name] for name in programs}) for word in ("-p", package)]
    selection += [f"--example={Path(name).name}" if "/" in name else f"--bin={name}" for name in programs]
    call("cargo", "build", "--release", "--quiet", "--target-dir", target, *selection, folder=tree)
    return target / "release"


def build_revision(revision: str) -> Path:
    commit = subprocess.check_output(["git", "rev-parse", "--verify", f"{revision}^{{commit}}"], cwd=ROOT, text=True)
    tree = TARGET / "bench" / commit.strip()
    if not tree.is_dir():
        tree.mkdir(parents=True)
        call("bash", "-o", "pipefail", "-c", 'git archive "$0" | tar -x -C "$1"', tree.name, tree)
    return build(NODE, tree, tree / "target")


def provide_programs(programs: Sequence[str]) -> None:
    folder = os.environ.get("AUTORADIO_BIN_DIR") or build(programs)
    os.environ["AUTORADIO_BIN_DIR"] = str(Path(folder).resolve())
    if missing := [name for name in programs if not os.access(program(name), os.X_OK)]:
        raise SystemExit(f"{folder} lacks {', '.join(missing)}; unset AUTORADIO_BIN_DIR to build the programs")


def provide_mediamtx() -> None:
    if not (TARGET / "mediamtx/bin").is_dir() and not shutil.which("micromamba"):
        raise SystemExit("cannot install MediaMTX: install micromamba")
    need("need_conda", TARGET / "mediamtx", "mediamtx")
    os.environ["PATH"] = f"{TARGET}/mediamtx/bin:{os.environ['PATH']}"


def provide_hls_js() -> None:
    library = TARGET / "hls.js/node_modules/hls.js/dist/hls.min.js"
    os.environ["AUTORADIO_HLS_JS"] = str(library)
    if not library.is_file():
        # One shell runs both commands, because need_node may change the PATH.
        install = 'npm install --prefix "$1" --ignore-scripts --no-audit --no-fund --loglevel error hls.js@1.7.5'
        call("bash", "-ec", f". scripts/need; need_node; {install}", "bench", TARGET / "hls.js")


def raise_open_files_limit() -> int:
    _, limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    return limit


def restart_isolated() -> None:
    """Runs this command again in private namespaces, so that the testbed and all processes end with it."""
    if os.geteuid() != 0:
        raise SystemExit(f"network namespaces need root: sudo scripts/bench {' '.join(sys.argv[1:])}")
    os.environ[ISOLATED] = "1"
    # The shell stays as process 1, which reaps orphans.
    setup = """for folder in /run/netns /etc/netns; do mkdir -p $folder; mount -t tmpfs none $folder; done
        ip link set lo up; "$@"; exit"""
    unshare = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"]
    os.execvp("unshare", [*unshare, "bash", "-ec", setup, "bench", *sys.orig_argv])
