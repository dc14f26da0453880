"""The node's CPU time for every command, API route and public page, in a usual station and in a large one.

calls.txt has the calls, and station_plan.py the stations. A figure includes the work that follows the response, such as
playout's new plan, but not the work of ffmpeg or radioctl. The node's idle load is subtracted. Some work starts up to a
second late. Waiting for it takes most of the benchmark's time, so only the figures of the last station include it.
"""

import re
import signal
import statistics
import time
from argparse import Namespace
from collections import deque
from dataclasses import dataclass
from datetime import UTC, datetime

import station
from caller import Caller, CallFailed
from calls import KINDS, STEP, Call, Group, read_groups
from interfaces import find_gaps
from meter import cpu_s
from station import Station
from station_plan import Plan
from tables import goal, header, omit_from_docs, row

SCALES = {"usual": 1, "large": 10}
SAMPLE_S = 0.02
# The work of a call has ended when the node has been quiet for this many samples.
QUIET_SAMPLES_AFTER_READ = 1
QUIET_SAMPLES_AFTER_WRITE = 4
# A quiet node stays within twice its idle load plus this share of a core.
QUIET_SHARE = 0.03
SETTLE_TIMEOUT_S = 60
# Playout looks for changes once a second, so the work that a write causes can start this late.
TICK_S = 1.05
IDLE_TICKS = 5
# A busier node is still encoding its first segments. Subtracting that load would hide the cost of every call.
IDLE_SHARE_MAX = 0.2
SAMPLES_PER_TICK = 10
# The idle load of one tick varies by about this much, so less late work cannot be seen.
NOISE_MS = 15
# Background work cannot explain a figure above this.
BEYOND_DOUBT_MS = 200
# A call is listed if its cost grows this many times faster than its response.
GROWTH_RATIO = 3
SLOWEST = 20


@dataclass(frozen=True)
class Figure:
    cpu_ms: float
    # The part of `cpu_ms` that began only after the node had become quiet.
    late_ms: float
    size_bytes: int


Figures = dict[Call, Figure]


class Stopwatch:
    """Measures the CPU time that a process uses above its idle load."""

    def __init__(self, pid: int) -> None:
        self.pid = pid
        deadline = time.monotonic() + SETTLE_TIMEOUT_S
        while self.share(IDLE_TICKS * TICK_S) > IDLE_SHARE_MAX:
            if time.monotonic() > deadline:
                raise CallFailed(f"the idle node still takes over {IDLE_SHARE_MAX:.0%} of a core")
        ticks = [[self.share(TICK_S / SAMPLES_PER_TICK) for _ in range(SAMPLES_PER_TICK)] for _ in range(IDLE_TICKS)]
        # Most calls fall between the node's periodic tasks, but a whole tick includes them.
        self.idle_share = statistics.median(share for tick in ticks for share in tick)
        self.idle_ms_per_tick = 1000 * TICK_S * statistics.median(map(statistics.mean, ticks))

    def share(self, seconds: float) -> float:
        start, start_cpu_s = time.monotonic(), cpu_s(self.pid)
        time.sleep(seconds)
        return (cpu_s(self.pid) - start_cpu_s) / (time.monotonic() - start)

    def read_ms(self) -> float:
        """Only the difference between two readings has a meaning."""
        return 1000 * (cpu_s(self.pid) - self.idle_share * time.monotonic())

    def wait_until_quiet(self, samples: int) -> None:
        deadline, shares = time.monotonic() + SETTLE_TIMEOUT_S, deque[float](maxlen=samples)
        while len(shares) < samples or statistics.mean(shares) > 2 * self.idle_share + QUIET_SHARE:
            if time.monotonic() > deadline:
                raise CallFailed(f"the node is still busy {SETTLE_TIMEOUT_S} s after its response")
            shares.append(self.share(SAMPLE_S))

    def late_work_ms(self) -> float:
        late_ms = 1000 * TICK_S * self.share(TICK_S) - self.idle_ms_per_tick
        if late_ms < NOISE_MS:
            return 0
        start_ms = self.read_ms()
        self.wait_until_quiet(QUIET_SAMPLES_AFTER_WRITE)
        return late_ms + self.read_ms() - start_ms


class Run:
    """Measures groups of calls at one station, and keeps the lowest figure of each call."""

    def __init__(self, at: Station, counts_late_work: bool, options: Namespace) -> None:
        self.caller, self.stopwatch = Caller(at), Stopwatch(at.pid)
        self.counts_late_work, self.options = counts_late_work, options
        self.lowest: Figures = {}

    def measure_call(self, call: Call, waits_for_late_work: bool) -> Figure:
        start_ms = self.stopwatch.read_ms()
        try:
            size_bytes = self.caller.make(call)
            self.stopwatch.wait_until_quiet(QUIET_SAMPLES_AFTER_WRITE if call.may_write else QUIET_SAMPLES_AFTER_READ)
            cpu_ms = max(self.stopwatch.read_ms() - start_ms, 0)
            late_ms = self.stopwatch.late_work_ms() if waits_for_late_work else 0
        except (CallFailed, OSError) as error:
            raise CallFailed(f"`{call.request}` failed: {error}") from None
        return Figure(cpu_ms + late_ms, late_ms, size_bytes)

    def measure_group(self, group: Group, is_thorough: bool) -> Figures:
        """A thorough pass waits for late work after each write.

        A quick pass waits only once, at the end. It can charge late work to the wrong call, but only within the group.
        """
        try:
            self.stopwatch.wait_until_quiet(1)
            waits = self.counts_late_work and is_thorough
            figures = {call: self.measure_call(call, waits and call.may_write) for call in group.calls}
            figures = {call: figure for call, figure in figures.items() if is_selected(call, self.options)}
            if self.counts_late_work and not is_thorough and group.may_write:
                late_ms, last = self.stopwatch.late_work_ms(), list(figures)[-1]
                figures[last] = Figure(figures[last].cpu_ms + late_ms, late_ms, figures[last].size_bytes)
            return figures
        except CallFailed as error:
            goal(self.options, False, f"in the group '{group.name}', {error}")
            return {}
        finally:
            self.caller.release()

    def attempt(self, group: Group, number: int) -> bool:
        """Returns whether the group needs another attempt."""
        self.caller.values["attempt"] = str(number)
        has_targets = any(call.target_ms for call in group.calls)
        is_only_attempt = not group.is_repeatable or self.options.repeats == 1
        figures = self.measure_group(group, number > 1 or (is_only_attempt and has_targets))
        # The quick pass may have missed a call's late work, so its figure is no lower bound.
        discards_earlier = number == 2 and self.counts_late_work and group.may_write
        for call, figure in figures.items():
            if discards_earlier or call not in self.lowest or figure.cpu_ms < self.lowest[call].cpu_ms:
                self.lowest[call] = figure
        missed = [call for call in figures if misses_target(call, self.lowest[call])]
        return any(number == 1 or self.lowest[call].cpu_ms < BEYOND_DOUBT_MS for call in missed)

    def measure(self, groups: list[Group]) -> Figures:
        """Other groups run between the attempts of one, so that short caches have expired."""
        start, pending = time.monotonic(), [group for group in groups if group.is_repeatable]
        for number in range(1, self.options.repeats + 1):
            pending = [group for group in pending if self.attempt(group, number)]
        for group in groups:
            if not group.is_repeatable:
                self.attempt(group, 1)
        print(f"Measured {len(self.lowest)} calls in {time.monotonic() - start:.0f} s.", end=" ")
        print(f"The idle node takes {self.stopwatch.idle_ms_per_tick / TICK_S / 10:.1f} % of a core.")
        return self.lowest


def is_selected(call: Call, options: Namespace) -> bool:
    return call.kind != STEP and bool(re.search(options.only, call.request))


def misses_target(call: Call, figure: Figure) -> bool:
    return call.target_ms is not None and figure.cpu_ms > call.target_ms


def grows_too_fast(usual: Figure, large: Figure) -> bool:
    cost_growth = large.cpu_ms / max(usual.cpu_ms, 1)
    size_growth = max(large.size_bytes / max(usual.size_bytes, 1), 1)
    return large.cpu_ms > NOISE_MS and cost_growth > GROWTH_RATIO * size_growth


def list_calls(title: str, calls: list[Call], usual: Figures, large: Figures) -> None:
    header(title, "usual, ms", "large, ms", "of which late", "target, ms", "usual, bytes", "large, bytes")
    for call in calls:
        times_ms = (f"{it[call].cpu_ms:.1f}" if call in it else "" for it in (usual, large))
        sizes = (f"{it[call].size_bytes:,}" if call in it else "" for it in (usual, large))
        row(f"`{call.request}`", *times_ms, f"{(large or usual)[call].late_ms:.0f}", call.target_ms or "", *sizes)
    omit_from_docs()


def report(usual: Figures, large: Figures, options: Namespace) -> None:
    judged = large or usual
    calls = sorted(judged, key=lambda call: -judged[call].cpu_ms)
    if options.all or options.only:
        list_calls("all calls", calls, usual, large)
    else:
        list_calls("the slowest calls", calls[:SLOWEST], usual, large)
    growing = [call for call in calls if call in usual and call in large and grows_too_fast(usual[call], large[call])]
    list_calls("the cost grows faster than the response", growing, usual, large)
    missed = [call for call in calls if misses_target(call, judged[call])]
    list_calls("the target is missed", missed, usual, large)

    header("the node's CPU time", "calls", "median", "slowest")
    for name, kind in KINDS.items():
        if times_ms := [judged[call].cpu_ms for call in calls if call.kind == name]:
            figures = (f"{it:,.0f} ms" for it in (statistics.median(times_ms), max(times_ms)))
            row(kind.description, len(times_ms), *figures)
    print()
    goal(options, not missed, f"every call meets its target ({len(missed)} of {len(calls)} do not)")


def keep(at: Station) -> None:
    folder = at.cluster.folder
    # This process has its own namespace, so it cannot see the pid that other terminals need.
    print(f"pid=$(pgrep -f -- '--data-dir={folder}/data[1]')")
    print(f"socket={folder / 'admin1'}")
    print(f"token={at.values['token']}")
    print('radioctl --socket "$socket" status')
    print(f'nsenter -n -t "$pid" curl -H "Authorization: Bearer $token" {at.cluster.url()}/api/v1/status')
    print(f"# The files that calls.txt names are in {folder}. Its placeholders have these values:")
    for name, value in at.values.items():
        print(f"#   {name}: {value}")
    print("# Press Ctrl-C to stop the station.")
    # A shell's background job would ignore SIGINT.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: None)
    signal.pause()


def everything(options: Namespace) -> None:
    groups = read_groups()
    if gaps := find_gaps(groups):
        raise SystemExit("\n".join(gaps))
    if options.write and (options.only or options.keep or options.stations != list(SCALES)):
        raise SystemExit("--write needs all calls and both stations; omit --only, --keep and --stations")
    groups = [group for group in groups if any(is_selected(call, options) for call in group.calls)]
    if not groups:
        raise SystemExit(f"no call matches {options.only}")
    figures = {}
    for name in options.stations[-1:] if options.keep else options.stations:
        with station.running(Plan(SCALES[name], options.shape, datetime.now(UTC))) as at:
            if options.keep:
                return keep(at)
            figures[name] = Run(at, name == options.stations[-1], options).measure(groups)
    report(figures.get("usual", {}), figures.get("large", {}), options)
