"""The console on a node that has only its self-signed certificate."""

import hashlib
import ssl

import support
from playwright.sync_api import expect


class SelfSigned(support.BrowserTest):
    def test_the_printed_link_logs_in_and_listeners_get_plain_urls(self) -> None:
        cluster = self.cluster
        link = cluster.radioctl_json("console")
        served = ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate((cluster.address(), 443)))
        self.assertIn(hashlib.sha256(served).hexdigest(), link["advice"])
        self.assertRegex(link["url"], f"^https://{cluster.address()}/admin/#link=")

        page = self.new_page(ignore_https_errors=True)
        page.goto(link["url"])
        expect(page.get_by_role("region", name="Set up your station")).to_be_visible()

        cluster.create_mount("/live.mp3")
        page.get_by_role("navigation", name="Main").get_by_role("link", name="Mounts").click()
        page.get_by_role("link", name="/live.mp3").click()
        page.get_by_role("navigation", name="Mount").get_by_role("link", name="Share").click()
        expect(page.get_by_role("group", name="Player page")).to_contain_text("http://")
