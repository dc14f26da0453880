"""Prints the closing summary of scripts/test, and decides its exit code.

Usage: summary.py FOLDER

FOLDER/parts names the parts that were started. Each has NAME.log, NAME.status (exit code and seconds) once it has
ended, and NAME.xml (a JUnit report) if nextest ran it. Tests and scripts report by lines of output:

    SKIPPED: REASON                    fails the run if CI is set, unless REASON ends in "(optional)"
    TIMING: N ms, goal N ms: WHAT      fails the run in the part "timing" only, if the goal is missed
    DURATION: SECONDS s: TEST          the time of a test that nextest did not run
"""

import os
import re
import sys
from dataclasses import dataclass, field
from pathlib import Path
from xml.etree import ElementTree

EXIT_SKIPPED = "77"
BENCHMARK_PART = "timing"
SLOWEST_TESTS = 20
DURATION = re.compile(r"^DURATION: ([\d.]+) s: (.*)", re.MULTILINE)
SKIPPED = re.compile(r"^SKIPPED\b[:,]? *(.*)", re.MULTILINE)
PANIC = re.compile(r" panicked at .*:\n(.{1,200})")
TIMING = re.compile(r"^TIMING: (\d+) ms, goal (\d+) ms: (.*)", re.MULTILINE)


@dataclass
class Part:
    name: str
    seconds: int = 0
    # None for a part that nextest did not run.
    tests: int | None = None
    # The seconds and the name of each test.
    durations: list[tuple[float, str]] = field(default_factory=list)
    # The tests that have measured a promised time.
    measuring: set[str] = field(default_factory=set)
    timings: list[str] = field(default_factory=list)
    skipped: list[str] = field(default_factory=list)
    failed: list[str] = field(default_factory=list)

    def read_output(self, source: str, output: str) -> None:
        self.skipped += [f"{source}: {reason}" for reason in SKIPPED.findall(output)]
        self.durations += [(float(seconds), test) for seconds, test in DURATION.findall(output)]
        if TIMING.search(output):
            self.measuring.add(source)
        if self.name == BENCHMARK_PART:
            for measured_ms, goal_ms, what in TIMING.findall(output):
                line = f"{measured_ms:>6} ms (goal {goal_ms} ms): {what}"
                (self.timings if int(measured_ms) <= int(goal_ms) else self.failed).append(line)

    def read_junit(self, report: Path) -> None:
        cases = [case for case in ElementTree.parse(report).iter("testcase") if case.find("skipped") is None]
        self.tests = len(cases)
        for case in cases:
            test = f"{case.get('classname')} {case.get('name')}"
            self.durations.append((float(case.get("time", 0)), test))
            tags = {child.tag for child in case}
            output = "\n".join(case.findtext(stream, "") for stream in ("system-out", "system-err"))
            if tags & {"failure", "error"}:
                panic = PANIC.search(output)
                self.failed.append(f"{test}: {panic[1]}" if panic else test)
            self.read_output(test, output)

    def verdict(self) -> str:
        if self.failed:
            return "FAILED"
        return "SKIPS" if self.skipped else "passed"


def read_part(folder: Path, name: str) -> Part:
    part = Part(name)
    log, report, status = (folder / f"{name}.{extension}" for extension in ("log", "xml", "status"))
    if not status.exists():
        part.failed.append(f"{name} did not finish; see {log}")
        return part
    code, seconds = status.read_text().split()
    part.seconds = int(seconds)
    if report.exists():
        part.read_junit(report)
    else:
        part.read_output(name, log.read_text(errors="replace"))
    if code != "0" and not (code == EXIT_SKIPPED and part.skipped):
        part.failed.append(f"{name} ended with exit code {code}; see {log}")
    elif name == BENCHMARK_PART and not part.timings and not part.failed:
        part.failed.append("no test measured a time")
    return part


def unchecked_times(parts: list[Part]) -> list[str]:
    """Names the tests that measure a time, although the part that checks the goals has left them out."""
    measuring = {test for part in parts for test in part.measuring}
    return [
        f"{test} measures a time: add it to [profile.timing] in .config/nextest.toml"
        for part in parts
        if part.name == BENCHMARK_PART and not part.failed
        for test in sorted(measuring - part.measuring)
    ]


def slowest_tests(parts: list[Part]) -> list[str]:
    tests = sorted(((seconds, part.name, test) for part in parts for seconds, test in part.durations), reverse=True)
    return [f"{seconds:>6.1f} s  {part:<17}{test}" for seconds, part, test in tests[:SLOWEST_TESTS]]


def main() -> int:
    folder = Path(sys.argv[1])
    parts = [read_part(folder, name) for name in (folder / "parts").read_text().split()]
    failed = [line for part in parts for line in part.failed] + unchecked_times(parts)
    skipped = [line for part in parts for line in part.skipped]
    if os.environ.get("CI") and any(not line.endswith("(optional)") for line in skipped):
        failed.append("CI is set, so nothing may be skipped")
    if {part.tests for part in parts} - {None} == {0}:
        failed.append("no test matches the filter")

    print("\nSummary")
    for part in parts:
        tests = "" if part.tests is None else f"{part.tests:>6} tests"
        print(f"  {part.verdict():<7} {part.name:<19}{part.seconds:>5} s{tests}")
    for title, lines in (
        ("Slowest tests", slowest_tests(parts)),
        ("Within the goal", [line for part in parts for line in part.timings]),
        ("Skipped", skipped),
        ("Failed", failed),
    ):
        if lines:
            print(f"{title} ({len(lines)}):", *lines, sep="\n  ")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
