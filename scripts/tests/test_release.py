"""Runs the first checks of scripts/release and scripts/build-deb in a temporary repository. Nothing is built."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

CHECKS_PASSED = 42
# Appended to scripts/need. Each script ends at its first step after the checks.
STUBS = f"""
need_apt() {{ :; }}
need_rust() {{ :; }}
dpkg() {{ echo amd64; }}
dpkg-parsechangelog() {{ echo "$CHANGELOG_VERSION"; }}
mktemp() {{ exit {CHECKS_PASSED}; }}
compile() {{ exit {CHECKS_PASSED}; }}
"""
COMMIT = "git add . && git -c user.name=Test -c user.email=test@example.org commit --quiet --allow-empty --message Test"
PASS_LONG_TIER = "mkdir -p target && git rev-parse HEAD >target/long-tier-passed"


class Release(unittest.TestCase):
    def setUp(self) -> None:
        self.repository = Path(self.enterContext(tempfile.TemporaryDirectory()))
        scripts = self.repository / "scripts"
        scripts.mkdir()
        for name in ("release", "build-deb"):
            shutil.copy(ROOT / "scripts" / name, scripts)
        (scripts / "need").write_text((ROOT / "scripts/need").read_text() + STUBS)
        (self.repository / "Cargo.toml").write_text('version = "1.1.0-dev"\n')
        (self.repository / ".gitignore").write_text("/target\n")
        self.expect(f"git init --quiet && {COMMIT} && {PASS_LONG_TIER}", 0)

    def expect(self, command: str, code: int, error: str = "") -> None:
        env = {"PATH": os.environ["PATH"], "CHANGELOG_VERSION": "1.1.0~dev"}
        result = subprocess.run(command, shell=True, cwd=self.repository, env=env, capture_output=True, text=True)
        self.assertEqual(result.returncode, code, result)
        self.assertIn(error, result.stderr)

    def test_clean_checkout_that_passed_is_accepted(self) -> None:
        self.expect("scripts/release", CHECKS_PASSED)

    def test_missing_result_is_refused(self) -> None:
        self.expect("rm -r target && scripts/release", 1, 'run "scripts/test all"')
        self.expect("scripts/release --programs .", 1, 'run "scripts/test all"')

    def test_result_of_another_commit_is_refused(self) -> None:
        self.expect(f"{COMMIT} && scripts/release", 1, "the long tier has not passed")

    def test_changed_file_is_refused(self) -> None:
        self.expect("echo >>Cargo.toml && scripts/release", 1, "uncommitted changes")

    def test_untracked_file_is_refused(self) -> None:
        self.expect("git config status.showUntrackedFiles no && touch new.js && scripts/release", 1, "new.js")

    def test_source_without_git_is_refused(self) -> None:
        self.expect("rm -rf .git && scripts/release", 1, "run this in a git checkout")

    def test_compiling_needs_no_result(self) -> None:
        self.expect("rm -r target && touch new.js && scripts/release --compile-only", CHECKS_PASSED)

    def test_development_version_has_a_tilde_in_the_changelog(self) -> None:
        for script in ("scripts/release", "scripts/build-deb"):
            self.expect(script, CHECKS_PASSED)
            self.expect(f"CHANGELOG_VERSION=1.1.0-dev {script}", 1, "entry for 1.1.0~dev,")

    def test_final_version_needs_its_own_changelog_entry(self) -> None:
        self.expect(f"sed -i s/-dev// Cargo.toml && {COMMIT} && {PASS_LONG_TIER}", 0)
        for script in ("scripts/release", "scripts/build-deb"):
            self.expect(script, 1, "entry for 1.1.0,")
            self.expect(f"CHANGELOG_VERSION=1.1.0 {script}", CHECKS_PASSED)
