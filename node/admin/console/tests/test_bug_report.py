"""`radioctl doctor --report` on a station that has every kind of secret, and has used them."""

import base64
import json
import os
import re
import subprocess
import tempfile
from pathlib import Path

from cluster import temporary
from support import JSON, ClusterTest, ConsoleCluster, eventually

# Every secret that the test chooses contains this word. It is short and plain, so it does not look like a secret.
MARK = "plumjam"
# Nothing listens on this port of the test's own network, so each request fails, and its URL reaches the log.
CLOSED = "127.0.0.1:9"
PRIVATE_URL = f"http://{MARK}:{MARK}@{CLOSED}/{MARK}?key={MARK}"


class BugReportTest(ClusterTest):
    @classmethod
    def start_cluster(cls):
        """Only a cluster with TLS has join tokens and a certificate authority. The log has its most detailed level."""
        cluster = cls.enterClassContext(temporary(ConsoleCluster, 1))
        cluster.options[1]["log-level"] = "debug"
        cluster.form()
        return cluster

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        journalctl = self.folder / "journalctl"
        journalctl.write_text(f"#!/bin/sh\nexec cat '{self.cluster.log('host1')}'\n")
        journalctl.chmod(0o755)

    def report(self, *arguments, node=1):
        command = self.cluster.radioctl_command("-o", "json", "doctor", "--report", *arguments, node=node)
        environment = os.environ | {"PATH": f"{self.folder}:{os.environ['PATH']}", "AUTORADIO_PASSWORD": MARK}
        return subprocess.run(command, cwd=self.folder, env=environment, capture_output=True, text=True, timeout=120)

    def plant_chosen_secrets(self):
        radioctl = self.cluster.radioctl
        for setting in ("archive-credentials", "backup-credentials", "acme-eab"):
            radioctl("cluster", "set", setting, "-", stdin=f"{MARK}:{MARK}{'A' * 25}")
        radioctl("cluster", "set", "directory", f"http://{CLOSED}/{MARK}")
        radioctl("create-mount", "/relay.mp3", "--relay", PRIVATE_URL, "--allow-private", "--description", MARK)
        radioctl("create-mount", "/club.mp3", "--auth-url", PRIVATE_URL, "--auth-header", f"x-key: {MARK}")
        radioctl("listener", "add", "/club.mp3", "lisa", "--password-from", "-", stdin=f"{MARK} and toast")
        radioctl("show", "create", "/club.mp3", "Talk", "--slot", "Mon 10:00-11:00", "--email", f"{MARK}@example.org")
        radioctl("download", "add", "News/latest.mp3", "-", "--allow-private", stdin=PRIVATE_URL)
        radioctl("hook", "add", "listener-in", "-", stdin=PRIVATE_URL)
        radioctl("alert", "add", "slack", "-", stdin=f"http://{CLOSED}/services/{MARK}")
        radioctl("alert", "add", "heartbeat", "-", stdin=f"http://{CLOSED}/ping/{MARK}")
        radioctl("alert", "add", "telegram", "-", "--to", "-100777", stdin=f"http://{CLOSED}/bot1:{MARK}/sendMessage")
        mail = f"smtp://{MARK}:{MARK}@{CLOSED}"
        radioctl("alert", "add", "mail", "-", "--to", f"{MARK}@example.org", stdin=mail)

    def plant_generated_secrets(self):
        cluster = self.cluster
        source = cluster.create_mount("/live.mp3", "--private")
        user = cluster.radioctl_json("user", "add", "olga", "--role", "owner")["user"]["password"]
        token = cluster.radioctl("api-token", "create", "--role", "viewer").strip()
        link = re.search(r"/live.mp3\?\S+", cluster.radioctl("link", "/live.mp3"))[0]
        session = cluster.log_in()
        basic = base64.b64encode(f"source:{source}".encode()).decode()

        cluster.request("/api/v1/mounts", headers={"Authorization": f"Bearer {token}"})
        cluster.request("/api/v1/mounts", headers=session)
        cluster.request("/api/v1/session", 1, "POST", JSON, json.dumps({"name": "olga", "password": MARK}).encode())
        cluster.request(link)
        cluster.request("/club.mp3", headers={"Authorization": f"Basic {basic}"})
        # The second encoder has the password in its field for the mount.
        for mount in ("/live.mp3", f"/{source}"):
            head = f"PUT {mount} HTTP/1.1\r\nHost: a\r\nAuthorization: Basic {basic}\r\nContent-Type: audio/mpeg"
            cluster.open_stream(1, 1, head)[0].close()
        return {
            "source password": source,
            "encoded password": basic,
            "user password": user,
            "DJ password": cluster.radioctl_json("dj", "add", "/live.mp3", "ben")["dj"]["password"],
            "API token": token,
            "join token": cluster.radioctl("token", "create").strip(),
            "invitation": re.search(r"#\w+=(\S+)", cluster.radioctl("user", "invite", "olga"))[1],
            "console link": cluster.login_link().split("=")[1],
            "session": session["Cookie"].split("=")[1],
            "CSRF token": session["X-CSRF-Token"],
            "link secret": cluster.radioctl("link-secret", "show").strip(),
            "link signature": link.rpartition("=")[2],
        }

    def test_report_has_the_facts_and_none_of_the_secrets(self):
        self.plant_chosen_secrets()
        secrets = self.plant_generated_secrets()
        log = self.cluster.log("host1")
        # The node shows a relay's path, and a mount's name that an encoder sent. Only the report can remove them.
        for leak in (f"/{MARK}", secrets["source password"]):
            eventually(f"the log has {leak}", lambda leak=leak: leak in log.read_text())

        result = self.report("report.txt")
        self.assertEqual(json.loads(result.stdout), {"report": "report.txt", "missing": []}, result.stderr)
        text = (self.folder / "report.txt").read_text()
        secrets |= {"chosen": MARK, "chat": "-100777", "hash": "$argon2", "key": "PRIVATE KEY"}
        found = {kind: line for kind, secret in secrets.items() for line in text.splitlines() if secret in line}
        self.assertEqual(found, {})
        version = self.cluster.radioctl("version").strip()
        for fact in (version, "1 of 1 node up", "radio.test", '["/relay.mp3"]', f"http://{CLOSED}/…", "source refused"):
            self.assertIn(fact, text)

    def test_report_is_written_without_a_daemon_and_replaces_no_file(self):
        # The cluster has no node 2, so its socket does not exist.
        result = self.report(node=2)
        reply = json.loads(result.stdout)
        self.assertEqual((result.returncode, len(reply["missing"])), (0, 4))
        text = (self.folder / reply["report"]).read_text()
        self.assertIn("Missing: no socket at", text)
        self.assertIn("accepting sources and listeners", text)

        again = self.report(reply["report"])
        self.assertEqual(again.returncode, 1)
        self.assertIn("the file exists", again.stderr)
        self.assertEqual((self.folder / reply["report"]).read_text(), text)
