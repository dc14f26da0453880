"""Checks that a plain `cargo build` builds the two programs, and no test code."""

import json
import subprocess
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TEST_FEATURES = {
    "tokio": "test-util",
    "autoradio-archive": "garage",
    "autoradio-azuracast": "generate",
    "autoradio-placement": "sample",
}


def cargo(*arguments):
    return subprocess.check_output(["cargo", *arguments, "--locked", "--quiet"], cwd=ROOT, text=True, timeout=600)


def built_packages(*selection):
    """The name, the description and the features of each package in a build."""
    tree = cargo("tree", *selection, "--edges", "normal,build", "--prefix", "none", "--format", "{f}|{p}")
    rows = [line.split("|", 1) for line in tree.splitlines() if line]
    return [(package.split()[0], package, features.split(",")) for features, package in rows]


def enabled_test_features(*selection):
    return {name for name, _, features in built_packages(*selection) if TEST_FEATURES.get(name) in features}


class DefaultBuild(unittest.TestCase):
    def test_it_has_two_programs(self):
        metadata = json.loads(cargo("metadata", "--format-version", "1", "--no-deps"))
        packages = [it for it in metadata["packages"] if it["id"] in metadata["workspace_default_members"]]
        programs = [target["name"] for it in packages for target in it["targets"] if "bin" in target["kind"]]
        self.assertEqual(sorted(programs), ["autoradio-node", "radioctl"])

    def test_it_has_no_crate_of_the_tests(self):
        self.assertEqual([package for _, package, _ in built_packages() if "node/testing/" in package], [])

    def test_it_enables_no_feature_of_the_tests(self):
        self.assertEqual(enabled_test_features(), set())
        self.assertIn("tokio", enabled_test_features("--workspace"))
