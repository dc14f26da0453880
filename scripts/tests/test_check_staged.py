"""Tests for scripts/check-staged, as the hook of a small repository."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

CHECK = Path(__file__).resolve().parents[1] / "check-staged"
MANIFEST = '[package]\nname = "example"\nversion = "{}"\nedition = "2021"\n'
COMMIT = "git -c user.name=test -c user.email=test@example.org commit --quiet --message test"


class CheckStaged(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in ("src", "scripts"):
            (self.root / folder).mkdir()
        shutil.copy(CHECK, self.root / "scripts")
        self.write({"Cargo.toml": MANIFEST.format("1.0.0"), "src/lib.rs": "fn empty() {}\n"})
        self.expect(f"git init --quiet && scripts/check-staged --install && cargo update -w && git add . && {COMMIT}")

    def write(self, files):
        for name, text in files.items():
            (self.root / name).write_text(text)

    def expect(self, command, error=""):
        result = subprocess.run(command, shell=True, cwd=self.root, capture_output=True, text=True, timeout=120)
        self.assertEqual(result.returncode != 0, bool(error), result.stderr)
        self.assertIn(error, result.stderr)

    def test_lock_file_must_be_staged(self):
        self.write({"Cargo.toml": MANIFEST.format("2.0.0")})
        self.expect(f"cargo update -w && {COMMIT} Cargo.toml", "stage Cargo.lock")
        self.expect(f"{COMMIT} --all")

    def test_modules_and_included_files_must_be_staged(self):
        self.write({"src/lib.rs": "mod new;\n", "src/new.rs": 'const A: &str = include_str!("a.txt");\n'})
        self.write({"src/a.txt": ""})
        self.expect(f"{COMMIT} --all", "a module that is not staged")
        self.expect(f"git add src/*.rs && {COMMIT}", "a.txt, which is not staged")
        self.expect(f"git add src && {COMMIT}")
