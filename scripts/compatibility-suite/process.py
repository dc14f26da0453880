"""Programs in the background, and waiting for them."""

import contextlib
import os
import signal
import subprocess
import threading
import time
from pathlib import Path


class Process:
    """A shell command with all its children; what it says is in NAME.log."""

    def __init__(self, name, command):
        self.log = Path(f"{name}.log")
        with self.log.open("w") as log:
            self.child = subprocess.Popen(["bash", "-c", command], stdout=log, stderr=log, start_new_session=True)

    def said(self):
        return self.log.read_text(errors="replace")

    def has_ended(self):
        return self.child.poll() is not None

    def kill(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.child.pid, signal.SIGKILL)
        self.child.wait()


def output(command):
    return subprocess.check_output(command, shell=True, text=True, stderr=subprocess.DEVNULL)


def succeeds(command):
    return subprocess.run(command, shell=True, capture_output=True).returncode == 0


def background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def within(limit_s, condition):
    """Whether the condition comes true in time."""
    deadline = time.monotonic() + limit_s
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.25)
    return True


def require(what, condition):
    if not within(90, condition):
        raise SystemExit(f"not within 90 s: {what}; KEEP=1 leaves the logs")
