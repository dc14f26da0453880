"""The console's pages for alerts and webhooks."""

import json
import threading
from http.server import BaseHTTPRequestHandler
from socketserver import TCPServer
from typing import ClassVar

import support
from playwright.sync_api import Page, expect


class Receiver(BaseHTTPRequestHandler):
    requests: ClassVar[list[tuple[str, bytes]]] = []

    def do_POST(self) -> None:
        self.requests.append((self.path, self.rfile.read(int(self.headers.get("Content-Length", 0)))))
        self.send_response(204)
        self.end_headers()

    def do_GET(self) -> None:
        self.do_POST()

    def log_message(self, format: str, *args: object) -> None:
        pass


class Alerts(support.BrowserTest):
    def setUp(self) -> None:
        super().setUp()
        server = self.enterContext(TCPServer(("127.0.0.1", 0), Receiver))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        self.receiver = f"http://127.0.0.1:{server.server_address[1]}"

    def add(self, page: Page, button: str, fields: dict[str, str]) -> None:
        dialog = page.get_by_role("dialog")
        for label, value in fields.items():
            dialog.get_by_label(label, exact=True).fill(value)
        self.assert_accessible(page)
        dialog.get_by_role("button", name=button).click()
        expect(dialog).to_be_hidden()

    def test_owner_adds_tests_and_deletes_receivers(self) -> None:
        self.cluster.radioctl("create-mount", "/live.mp3")
        page = self.owner_page()
        expect(page.get_by_role("navigation", name="Main")).to_be_visible()
        page.goto(f"{self.cluster.url()}/admin/#/settings/alerts")
        page.get_by_role("button", name="Add an alert").click()
        page.get_by_label("Send by").select_option("json")
        page.get_by_text("Choose what to be told").click()
        page.get_by_label("Dead air").check()
        page.get_by_label("/live.mp3").check()
        self.add(page, "Add the alert", {"Address": f"{self.receiver}/SECRET"})
        row = page.get_by_role("row").filter(has_text="Only /live.mp3")
        row.get_by_role("button", name="Test").click()
        expect(row).to_contain_text("Delivered")
        self.assertEqual(json.loads(Receiver.requests[-1][1])["state"], "test")

        row.get_by_role("button", name="Edit").click()
        dialog = page.get_by_role("dialog")
        dialog.get_by_text("Choose what to be told").click()
        dialog.get_by_label("Delay").fill("100 years")
        dialog.get_by_role("button", name="Save").click()
        expect(dialog.get_by_label("Delay")).to_have_attribute("aria-invalid", "true")
        self.add(page, "Save", {"Delay": "5m"})
        row.get_by_role("button", name="Test").click()
        expect(row).to_contain_text("Delivered")
        self.assertEqual(Receiver.requests[-1][0], "/SECRET")
        row.get_by_role("button", name="Edit").click()
        dialog.get_by_label("Change the address").check()
        self.add(page, "Save", {"Address": f"{self.receiver}/SECRET2"})
        row.get_by_role("button", name="Test").click()
        support.eventually("the new address gets the test", lambda: Receiver.requests[-1][0] == "/SECRET2")

        page.get_by_role("button", name="Add an alert").click()
        mail = {"Recipients": "a@example.org", "Mail server": "127.0.0.1:9", "User name": "a@", "Password": "SECRET/#"}
        self.add(page, "Add the alert", mail)
        row = page.get_by_role("row").filter(has_text="a@example.org")
        row.get_by_role("button", name="Test").click()
        expect(row).to_contain_text("refused")
        row.get_by_role("button", name="Edit").click()
        dialog.get_by_label("Change the mail server or its login").check()
        self.add(page, "Save", {"Mail server": "127.0.0.1:7", "User name": "a@", "Password": "SECRET2"})
        self.assertIn("127.0.0.1:7", self.cluster.radioctl_json("alert", "list")["alerts"][-1]["url"])
        self.assertNotIn("SECRET", page.content())
        self.assert_accessible(page)
        row.get_by_role("button", name="Delete").click()
        page.get_by_role("button", name="Delete alert").click()
        expect(row).to_be_hidden()

        page.get_by_role("link", name="Webhooks").click()
        page.get_by_role("button", name="Add webhook").click()
        page.get_by_label("Event", exact=True).select_option("title")
        page.get_by_label("Mount", exact=True).select_option("/live.mp3")
        self.add(page, "Add webhook", {"URL": self.receiver + "/air?title={title}&mount={mount}"})
        page.get_by_role("button", name="Test the webhook “The title changes”").click()
        expect(page.get_by_text("Delivered", exact=True)).to_be_visible()
        self.assertEqual(Receiver.requests[-1][0], "/air?title=Test&mount=%2Flive.mp3")
        self.assert_accessible(page)
