"""Runs the package's preinst with stand-ins for systemctl and radioctl."""

import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

PREINST = Path(__file__).resolve().parents[2] / "debian/autoradio-server.preinst"


def preinst(*arguments, is_active=True, nodes=3):
    listing = json.dumps({"nodes": [{"peer_urls": []}] * nodes}, indent=2)
    programs = {"systemctl": f"exit {0 if is_active else 3}", "radioctl": f"echo '{listing}'" if nodes else "exit 1"}
    with tempfile.TemporaryDirectory() as folder:
        for name, body in programs.items():
            program = Path(folder, name)
            program.write_text(f"#!/bin/sh\n{body}\n")
            program.chmod(0o755)
        environment = {"PATH": f"{folder}:{os.environ['PATH']}"}
        command = ["sh", PREINST, *arguments]
        return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60, check=False)


class Preinst(unittest.TestCase):
    def test_a_running_cluster_of_an_old_version_is_not_upgraded(self):
        for version in ["0.1.0", "1.0.0"]:
            result = preinst("upgrade", version, "1.2.0", nodes=2)
            self.assertEqual(result.returncode, 1)
            self.assertIn(f"version {version} is running", result.stderr)

    def test_every_other_installation_goes_ahead(self):
        results = [
            preinst("install"),
            preinst("upgrade", "1.1.0", "1.2.0"),
            preinst("upgrade", "1.2.0~dev", "1.2.0"),
            preinst("upgrade", "1.0.0", "1.2.0", is_active=False),
            preinst("upgrade", "1.0.0", "1.2.0", nodes=1),
            preinst("upgrade", "1.0.0", "1.2.0", nodes=0),
        ]
        self.assertEqual([(it.returncode, it.stderr) for it in results], [(0, "")] * len(results))
