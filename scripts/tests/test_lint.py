"""Runs scripts/lint in a temporary repository with planted files."""

import os
import shutil
import subprocess
import tempfile
import unittest
from contextlib import contextmanager
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TOOLS = os.environ.get("AUTORADIO_LINT_TOOLS") or ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "lint"

UNQUOTED = "rm $1\n"
UNUSED_IMPORT = "import os\n"
UNTYPED_PYTHON = "def double(x):\n    return 2 * x\n"
UNUSED_VARIABLE = "const unused = 1;\n"
UNTYPED_JAVASCRIPT = "export function double(x) {\n  return 2 * x;\n}\n"
UNFORMATTED = {"a b.js": "console.log( 'a' )\n", "web/a.css": "a{color:red}\n"}


@contextmanager
def planted(files):
    """Yields the repository's folder, and a function that runs scripts/lint there."""
    with tempfile.TemporaryDirectory() as folder:
        repository = Path(folder)
        shutil.copytree(ROOT / "scripts/lint-config", repository / "scripts/lint-config")
        for script in ("lint", "need"):
            shutil.copy(ROOT / "scripts" / script, repository / "scripts")
        for name, text in files.items():
            (repository / name).parent.mkdir(parents=True, exist_ok=True)
            (repository / name).write_text(text)
        # Git hooks set variables that would point git at the real repository.
        env = {name: value for name, value in os.environ.items() if not name.startswith("GIT_")}
        env["AUTORADIO_LINT_TOOLS"] = str(TOOLS)
        subprocess.run(["git", "init", "--quiet"], cwd=repository, env=env, check=True)

        def run(*arguments):
            command = [repository / "scripts/lint", *arguments]
            return subprocess.run(command, env=env, capture_output=True, text=True, timeout=900)

        yield repository, run


def lint(files):
    with planted(files) as (_, run):
        return run()


class Lint(unittest.TestCase):
    def assert_fails(self, checker, files):
        result = lint(files)
        self.assertEqual(result.returncode, 1, result)
        self.assertIn(f"scripts/lint: failed: {checker}\n", result.stderr)
        for name in files:
            self.assertIn(name, result.stdout)

    def test_shellcheck_finds_files_by_extension_and_first_line(self):
        files = {"a b.sh": UNQUOTED, "debian/x.postinst": "#!/bin/sh -e\n" + UNQUOTED}
        self.assert_fails("shellcheck", files | {"scripts/sourced": "# shellcheck shell=bash\n" + UNQUOTED})

    def test_ruff_checks_source_and_tests(self):
        files = {"tests/a.py": UNUSED_IMPORT, "scripts/tool": "#!/usr/bin/env python3\n" + UNUSED_IMPORT}
        self.assert_fails("ruff", files)

    def test_mypy_requires_annotations(self):
        self.assert_fails("mypy", {"a.py": UNTYPED_PYTHON, "scripts/tool": "#!/usr/bin/python3\n" + UNTYPED_PYTHON})

    def test_eslint_checks_source_and_tests(self):
        files = {"tests/a.js": UNUSED_VARIABLE, "scripts/tool": "#!/usr/bin/env node\n" + UNUSED_VARIABLE}
        self.assert_fails("eslint", files)

    def test_tsc_requires_annotations(self):
        files = {"a.mjs": UNTYPED_JAVASCRIPT, "scripts/tool": "#!/usr/bin/env node\n" + UNTYPED_JAVASCRIPT}
        self.assert_fails("tsc", files)

    def test_tsc_reads_declarations(self):
        wrong = "/** @type {Api.Count} */\nexport const count = 'one';\n"
        result = lint({"api.d.ts": "declare namespace Api { type Count = number; }\n", "a.js": wrong})
        self.assertIn("not assignable to type 'number'", result.stdout)

    def test_prettier_checks_javascript_and_css(self):
        self.assert_fails("prettier", UNFORMATTED | {"scripts/tool": "#!/usr/bin/env node\nconsole.log( 1 )\n"})

    def test_format_leaves_exempt_and_generated_files_alone(self):
        unchanged = {
            "node/web/public/web/player/sound.js": "console.log( 1 )\n",
            "api.d.ts": "type  A=number\n",
            "120-columns.js": f'console.log(1, "{"a" * 101}");\n',
        }
        expected = unchanged | {"a b.js": 'console.log("a");\n', "web/a.css": "a {\n  color: red;\n}\n"}
        with planted(UNFORMATTED | unchanged) as (repository, run):
            result = run("--format")
            self.assertEqual(result.returncode, 0, result)
            self.assertEqual({name: (repository / name).read_text() for name in expected}, expected)

    def test_exempt_files_and_untyped_tests_pass(self):
        result = lint(
            {
                "scripts/demo": "#!/bin/sh\n" + UNQUOTED,
                "scripts/hosts/crowd.py": UNUSED_IMPORT,
                "node/web/public/web/player/sound.js": UNTYPED_JAVASCRIPT,
                "node/web/public/web/player/a.js": 'import { double } from "./sound.js";\n\nconsole.log(double(1));\n',
                "tests/a.py": UNTYPED_PYTHON,
                "a.test.js": UNTYPED_JAVASCRIPT,
            }
        )
        self.assertEqual(result.returncode, 0, result)
