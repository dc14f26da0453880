"""Tests for the summary of scripts/test and for its check of the test lists."""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

TOOLS = Path(__file__).resolve().parents[1] / "test-tools"


def run(tool, argument, stdin="", ci=""):
    command = [sys.executable, TOOLS / tool, argument]
    env = os.environ | {"CI": ci}
    result = subprocess.run(command, input=stdin, env=env, capture_output=True, text=True, timeout=120)
    assert result.stderr == "", result.stderr
    return result.returncode, result.stdout


def summary(name="unit", code=0, log="", cases=None, ci=""):
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "parts").write_text(name)
        Path(folder, f"{name}.log").write_text(log)
        if code is not None:
            Path(folder, f"{name}.status").write_text(f"{code} 3")
        if cases is not None:
            case = '<testcase classname="crate" name="{}" time="1.5">{}</testcase>'
            xml = "".join(case.format(test, body) for test, body in cases)
            Path(folder, f"{name}.xml").write_text(f"<testsuites><testsuite>{xml}</testsuite></testsuites>")
        return run("summary.py", folder, ci=ci)


def check_lists(config, ignored=(), status="matches"):
    names = ["a::slow", "a::fixture", *ignored]
    suites = {
        "crate": {"testcases": {name: {"ignored": name in ("a::fixture", *ignored)} for name in names}},
        "autoradio-system::system": {"testcases": {"b::system": {"ignored": True}}},
    }
    with tempfile.NamedTemporaryFile("w") as file:
        file.write(f"[profile.manual]\ndefault-filter = 'test(=a::fixture)'\n{config}")
        file.flush()
        part = {"crate": {"testcases": {"a::slow": {"ignored": False, "filter-match": {"status": status}}}}}
        return run("check_lists.py", file.name, "\n".join(json.dumps({"rust-suites": it}) for it in (suites, part)))


def override(filterset):
    return f"[[profile.default.overrides]]\nfilter = '{filterset}'"


class Case(unittest.TestCase):
    def expect(self, result, code, text):
        self.assertEqual(result[0], code, result[1])
        self.assertIn(text, result[1])


class Summary(Case):
    def test_the_20_slowest_tests_are_listed_in_order(self):
        log = "".join(f"DURATION: {seconds}.0 s: test{seconds}\n" for seconds in range(30))
        listed = summary("console", log=log)[1].partition("Slowest tests (20):\n")[2].splitlines()
        self.assertEqual([line.split()[-1] for line in listed], [f"test{seconds}" for seconds in range(29, 9, -1)])
        self.expect(summary(cases=[("a", "")]), 0, "1.5 s  unit             crate a\n")

    def test_a_measured_time_must_be_checked(self):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "parts").write_text("system timing")
            for name in ("system", "timing"):
                Path(folder, f"{name}.status").write_text("0 3")
                Path(folder, f"{name}.log").write_text("TIMING: 1 ms, goal 2 ms: pause")
            self.expect(run("summary.py", folder), 1, "system measures a time: add it")

    def test_optional_skips_pass_in_ci(self):
        cases = [("archive", "<system-err>SKIPPED: no garage (optional)</system-err>")]
        self.expect(summary(cases=cases, ci="1"), 0, "Skipped (1):\n  crate archive: no garage (optional)\n")

    def test_skips_are_named_and_fail_only_in_ci(self):
        cases = [("power", "<system-err>SKIPPED: no FUSE</system-err>")]
        for ci, code in (("", 0), ("1", 1)):
            self.expect(summary(cases=cases, ci=ci), code, "Skipped (1):\n  crate power: no FUSE\n")
            self.expect(summary("hosts", 77, "SKIPPED: no root\n", ci=ci), code, "Skipped (1):\n  hosts: no root\n")

    def test_failures_are_named(self):
        self.expect(summary(code=100, cases=[("broken", "<failure/>")]), 1, "  crate broken\n")
        self.expect(summary("lint", 1), 1, "lint ended with exit code 1")
        self.expect(summary("hosts", 77), 1, "hosts ended with exit code 77")
        self.expect(summary("doc", None), 1, "doc did not finish")
        self.expect(summary(cases=[]), 1, "no test matches")

    def test_a_failure_has_its_panic_message(self):
        case = "<failure/><system-err>thread 'a' panicked at a.rs:2:9:\ntimed out\nstack backtrace:</system-err>"
        self.expect(summary(code=100, cases=[("broken", case)]), 1, "  crate broken: timed out\n")

    def test_a_missed_goal_fails_only_the_benchmark(self):
        fast, slow = ([("a", f"<system-out>TIMING: {ms} ms, goal 300 ms: pause</system-out>")] for ms in (300, 301))
        self.expect(summary("timing", cases=fast), 0, "300 ms (goal 300 ms): pause")
        self.expect(summary("timing", cases=slow), 1, "301 ms (goal 300 ms): pause")
        self.expect(summary("timing", cases=[("a", "")]), 1, "no test measured a time")
        self.expect(summary("system", cases=slow, ci="1"), 0, "passed")


class Lists(Case):
    def test_a_filter_must_match_a_test(self):
        self.assertEqual(check_lists(override("test(=a::slow) | test(slow) | test(/^a::/)")), (0, ""))
        self.expect(check_lists(override("test(=a::gone)")), 1, "matches no test")

    def test_a_test_that_no_part_selects_fails(self):
        self.expect(check_lists("", status="mismatch"), 1, "crate a::slow is in no part")

    def test_an_ignored_test_that_never_runs_fails(self):
        self.expect(check_lists("", ignored=["a::needs_dig"]), 1, "crate a::needs_dig has #[ignore]")
