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
            xml = "".join(f'<testcase classname="crate" name="{test}">{body}</testcase>' for test, body in cases)
            Path(folder, f"{name}.xml").write_text(f"<testsuites><testsuite>{xml}</testsuite></testsuites>")
        return run("summary.py", folder, ci=ci)


def check_lists(config, ignored=()):
    names = ["a::slow", "a::slower", "a::no_write_is_lost", "a::fixture", "b::twice", *ignored]
    suites = {
        "crate": {"testcases": {name: {"ignored": name in ("a::fixture", *ignored)} for name in names}},
        "autoradio-system::system": {"testcases": {"b::twice": {"ignored": True}}},
    }
    with tempfile.NamedTemporaryFile("w") as file:
        file.write(f"[profile.manual]\ndefault-filter = 'test(=a::fixture)'\n{config}")
        file.flush()
        return run("check_lists.py", file.name, json.dumps({"rust-suites": suites}))


def retry(filterset, retries=1):
    return f"[[profile.default.overrides]]\nretries = {retries}\nfilter = '{filterset}'"


class Case(unittest.TestCase):
    def expect(self, result, code, text):
        self.assertEqual(result[0], code, result[1])
        self.assertIn(text, result[1])


class Summary(Case):
    def test_retries_are_named_and_pass(self):
        cases = [("steady", ""), ("flaky", "<flakyFailure/>")]
        self.expect(summary(cases=cases, ci="1"), 0, "Needed a retry (1):\n  crate flaky\n")
        self.expect(summary("etcdctl", log="x\nRETRIED: watch w\n"), 0, "Needed a retry (1):\n  etcdctl: watch w\n")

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

    def test_a_missed_goal_fails_only_the_benchmark(self):
        fast, slow = ([("a", f"<system-out>TIMING: {ms} ms, goal 300 ms: pause</system-out>")] for ms in (300, 301))
        self.expect(summary("timing", cases=fast), 0, "300 ms (goal 300 ms): pause")
        self.expect(summary("timing", cases=slow), 1, "301 ms (goal 300 ms): pause")
        self.expect(summary("timing", cases=[("a", "")]), 1, "no test measured a time")
        self.expect(summary("system", cases=slow, ci="1"), 0, "passed")


class Lists(Case):
    def test_exact_names_of_existing_tests_pass(self):
        self.assertEqual(check_lists(retry("test(=a::slow) | test(=a::slower)")), (0, ""))

    def test_mistakes_in_the_retry_list_fail(self):
        for config, text in (
            (retry("test(=a::gone)"), "matches no test"),
            (retry("test(slow)"), "future tests"),
            (retry("test(=a::slow) | package(crate)"), "future tests"),
            (retry("test(=a::slow)", retries=2), "exactly one retry"),
            (retry("test(=a::no_write_is_lost)"), "safety test"),
            (retry("test(=b::twice)"), "several binaries"),
            ("[profile.default]\nretries = 1", "retries every test"),
        ):
            self.expect(check_lists(config), 1, text)

    def test_an_ignored_test_that_never_runs_fails(self):
        self.expect(check_lists("", ignored=["a::needs_dig"]), 1, "crate a::needs_dig has #[ignore]")
