"""Checks the test lists in nextest's configuration against the tests that exist.

Usage: check_lists.py .config/nextest.toml
The input has lines from `cargo nextest list --message-format json`: first for all tests, and then for each part.
"""

import json
import re
import sys
import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

# `scripts/test system` and `scripts/test upgrade` run the ignored tests of these binaries.
SYSTEM_TESTS = ("autoradio-system::system", "autoradio-system::upgrade")
TEST_PATTERN = re.compile(r"\btest\((/.*?/|[^)]*)\)")


@dataclass(frozen=True)
class Test:
    binary: str
    name: str
    ignored: bool


def matches(pattern: str, name: str) -> bool:
    """Whether nextest's `test(PATTERN)` selects this name."""
    if pattern.startswith("="):
        return name == pattern[1:]
    if pattern.startswith("/"):
        return re.search(pattern[1:-1], name) is not None
    return pattern in name


def find_problems(profiles: dict[str, Any], tests: list[Test]) -> list[str]:
    problems = []
    for profile in profiles.values():
        overrides = profile.get("overrides", [])
        filters = [profile.get("default-filter", ""), *(override.get("filter", "") for override in overrides)]
        for pattern in TEST_PATTERN.findall(" ".join(filters)):
            if not any(matches(pattern, test.name) for test in tests):
                problems.append(f"test({pattern}) matches no test: correct or remove it")

    manual = TEST_PATTERN.findall(profiles["manual"]["default-filter"])
    for test in tests:
        if test.ignored and test.binary not in SYSTEM_TESTS and not any(matches(it, test.name) for it in manual):
            problems.append(
                f"{test.binary} {test.name} has #[ignore], so it never runs: use autoradio_skip instead, "
                "or add it to [profile.manual] if it is not a test"
            )
    return problems


def find_left_out(tests: list[Test], parts: list[list[Test]]) -> list[str]:
    selected = {test for part in parts for test in part}
    left_out = [test for test in tests if not test.ignored and test not in selected]
    return [f"{test.binary} {test.name} is in no part of scripts/test: correct the filters" for test in left_out]


def read_listing(line: str, only_selected: bool) -> list[Test]:
    return [
        Test(binary, name, case["ignored"])
        for binary, suite in json.loads(line)["rust-suites"].items()
        for name, case in suite["testcases"].items()
        if not only_selected or case["filter-match"]["status"] == "matches"
    ]


def main() -> int:
    config = Path(sys.argv[1])
    first, *others = sys.stdin
    tests, parts = read_listing(first, False), [read_listing(line, True) for line in others]
    problems = find_problems(tomllib.loads(config.read_text())["profile"], tests) + find_left_out(tests, parts)
    for problem in problems:
        print(f"{config}: {problem}")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
