"""Checks that `scripts/bench everything` has a call for every command, API route and public page."""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "benchmarks"))

from calls import Group, parse_call, read_groups
from interfaces import find_gaps


class Completeness(unittest.TestCase):
    def test_every_interface_is_measured_or_excluded(self):
        self.assertEqual(find_gaps(read_groups()), [])

    def test_interface_without_a_call_is_named(self):
        removed = ("radioctl queue /m0.mp3 skip", "POST tracks/delete ", "GET /7.html")
        calls = [call for group in read_groups() for call in group.calls if not call.request.startswith(removed)]
        names = [gap.split("`")[1] for gap in find_gaps([Group("all", True, calls)])]
        self.assertEqual(names, ["radioctl queue skip", "POST tracks/delete", "GET /7.html"])

    def test_call_without_an_interface_is_named(self):
        gaps = find_gaps([*read_groups(), Group("stale", True, [parse_call("item radioctl dance")])])
        self.assertEqual(gaps, ["`radioctl dance` is no command, route or page"])
