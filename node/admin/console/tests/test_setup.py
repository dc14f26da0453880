"""From the first login to a complete station, without a shell. The only command is the copied join command."""

import os
import re
import socket
import ssl
import subprocess

import support
from cluster import temporary
from outside import DnsProvider, Inbox, Pebble, own_resolver, serving
from playwright.sync_api import Locator, Page, expect
from support import eventually
from test_people import submit

DOMAIN = "radio.test"
PASSWORD = "tulip lantern gravel"


class NewCluster(support.ConsoleCluster):
    """Two machines on which the package is installed. Only the first has run `init`."""

    def network_options(self, node: int) -> dict[str, object]:
        return super().network_options(node) | {"dns-listen": f"{self.address(node)}:53"}

    def on_host(self, host: int) -> list[str]:
        return ["env", f"SSL_CERT_FILE={self.folder / 'pebble.pem'}"]


def press(scope: Page | Locator, name: str) -> None:
    scope.get_by_role("button", name=name, exact=True).click()


def follow(scope: Page | Locator, name: str) -> None:
    scope.get_by_role("link", name=name, exact=True).click()


class Setup(support.BrowserTest):
    @classmethod
    def start_cluster(cls) -> NewCluster:
        cluster = cls.enterClassContext(temporary(NewCluster, 2))
        cls.enterClassContext(own_resolver(cluster.folder))
        cls.dns, cls.inbox = (cls.enterClassContext(serving(server)) for server in (DnsProvider(), Inbox()))
        cls.pebble = Pebble(cluster)
        cluster.start(1, "init")
        cluster.start(2)
        eventually("the first login link can be made", cluster.login_link)
        return cluster

    def inspect(self, name: str) -> None:
        self.check_layout(self.page, name)
        self.assertNotRegex(self.page.locator("main").inner_text(), "radioctl")

    def step(self, label: str) -> None:
        follow(self.page.get_by_role("navigation", name="Main"), "On air")
        follow(self.page.get_by_role("region", name="Set up your station"), label)

    def test_from_the_first_login_to_a_complete_station(self) -> None:
        page = self.page = self.owner_page(ignore_https_errors=True)
        expect(page.get_by_text("0 of 8 steps are done")).to_be_visible()
        self.inspect("checklist")
        press(page, "Create account")
        submit(page, "Create account", {"User name": "olga", "New password": "a" * 12, "Repeat the password": "a" * 12})
        expect(page.get_by_role("dialog")).to_contain_text("too easy to guess")
        submit(page, "Create account", {"New password": PASSWORD, "Repeat the password": PASSWORD})
        expect(page.get_by_text("1 of 8 steps are done")).to_be_visible()
        press(page, "Set name and time zone")
        self.inspect("station-dialog")
        submit(page, "Save", {"Station name": "Harbour Radio"}, {"Time zone": "Europe/Lisbon"})
        expect(page.get_by_text("2 of 8 steps are done")).to_be_visible()
        expect(page.get_by_role("banner")).to_contain_text(re.compile("Harbour Radio.*Times in Europe/Lisbon"))

        self.put_music_on_air()
        self.add_show()
        self.delegate_domain()
        self.turn_on_https()
        self.add_alert()
        self.add_server()
        self.back_up()
        follow(page, "On air")
        expect(page.get_by_text("All 2 servers are running")).to_be_visible()
        expect(page.get_by_role("region", name="Set up your station")).to_be_hidden()
        self.inspect("on-air")
        self.remove_server()

    def put_music_on_air(self) -> None:
        page = self.page
        self.step("Create a mount")
        page.get_by_label("Path").fill("/live.mp3")
        page.get_by_label("The audio comes from").select_option("playlists")
        press(page, "Create mount")
        expect(page.get_by_text("Created /live.mp3")).to_be_visible()
        self.step("Add music")
        with page.expect_file_chooser() as chooser:
            press(page, "Choose files")
        chooser.value.set_files({"name": "song.wav", "mimeType": "audio/wav", "buffer": support.noise_wav(seconds=20)})
        expect(page.get_by_text("Added 1 track")).to_be_visible()
        self.step("Choose a playlist")
        follow(page, "New playlist")
        page.get_by_label("Name", exact=True).fill("all")
        press(page, "Create playlist")
        press(page, "Put on mount: all")
        press(page.get_by_role("dialog"), "Put on mount")
        follow(page, "On air")
        expect(page.get_by_text("4 of 8 steps are done")).to_be_visible()

    def add_show(self) -> None:
        page = self.page
        follow(page, "Schedule")
        press(page, "New show")
        submit(page, "Create show", {"Name": "Evening"}, {"What plays": "playlist"})
        expect(page.get_by_role("table", name="Shows")).to_contain_text("Evening")

    def delegate_domain(self) -> None:
        page = self.page
        self.step("Set up the domain")
        press(page, "Choose a domain")
        submit(page, "Save", {"Domain": DOMAIN})
        table = page.get_by_role("table", name="DNS records")
        expect(table.get_by_text("Missing")).to_have_count(2)
        self.inspect("domain-missing")
        for row in table.locator("tbody tr").all():
            name, kind, value, _ = row.get_by_role("cell").all_inner_texts()
            self.dns.records.append((name, kind, value))
        press(page, "Check now")
        expect(table.get_by_text("Found")).to_have_count(2)
        expect(page.get_by_text(f"{DOMAIN} is delegated to host1.{DOMAIN}")).to_be_visible()

    def turn_on_https(self) -> None:
        page = self.page
        press(page, "Turn on HTTPS")
        page.get_by_text("Use another certificate authority").click()
        self.inspect("https-dialog")
        submit(page, "Get a certificate", {"Contact email": "olga@example.org", "ACME directory": Pebble.directory})
        expect(page.get_by_role("region", name="HTTPS")).to_contain_text(re.compile("https://radio.test.*Pebble"))
        self.inspect("domain-done")
        trusting = ssl.create_default_context(cadata=self.pebble.root)
        trusting.wrap_socket(socket.create_connection((self.cluster.address(), 443)), server_hostname=DOMAIN).close()

        # This address is not loopback, so it accepts no login over plain HTTP.
        page.goto(f"http://{support.REMOTE_ADDRESS}/")
        follow(page, "Staff login")
        expect(page).to_have_url(f"https://host1.{DOMAIN}/admin/")
        page.get_by_label("User name").fill("olga")
        page.get_by_label("Password", exact=True).fill(PASSWORD)
        press(page, "Log in")

    def add_alert(self) -> None:
        self.step("Set up alerts")
        press(self.page, "Add an alert")
        submit(self.page, "Add the alert", {"Address": self.inbox.url}, {"Send by": "json"})
        self.page.get_by_role("button", name="Test").click()
        eventually("the test arrives", lambda: any(message["state"] == "test" for message in self.inbox.messages))

    def add_server(self) -> None:
        page = self.page
        follow(page, "Servers")
        press(page, "Add a server")
        command = page.get_by_role("group", name="Join command").locator("code").inner_text()
        self.inspect("join")
        environment = {
            "PATH": os.environ["AUTORADIO_BIN_DIR"],
            "AUTORADIO_ADMIN_SOCKET": str(self.cluster.folder / "admin2"),
            "AUTORADIO_ENVIRONMENT_FILES": "none",
        }
        subprocess.run(command, shell=True, env=environment, check=True, timeout=60, stdout=subprocess.DEVNULL)
        expect(page.get_by_text("host2 has joined")).to_be_visible()
        press(page, "Done")
        expect(page.get_by_role("row").filter(has_text="host2")).to_contain_text("Up")
        self.inspect("servers")
        follow(page, "Checks")
        expect(page.get_by_text(f"does not delegate {DOMAIN} to host2.{DOMAIN}")).to_be_visible()
        self.inspect("checks")

    def back_up(self) -> None:
        page, folder = self.page, self.cluster.folder / "backup"
        folder.mkdir()
        self.step("Set up backups")
        press(page, "Choose a place")
        expect(page.get_by_label("Bucket and prefix")).to_be_visible()
        self.inspect("backup-dialog")
        submit(page, "Save and back up", {"Folder": str(folder)}, {"Back up to": "folder"})
        expect(page.get_by_text(re.compile("The backup that olga started .* is complete"))).to_be_visible()
        expect(page.get_by_text(f"ago, to {folder}")).to_be_visible()
        self.assertGreater(sum(file.stat().st_size for file in folder.rglob("*")), len(support.noise_wav(seconds=20)))
        self.inspect("backups")

    def remove_server(self) -> None:
        page, row = self.page, self.page.get_by_role("row").filter(has_text="host2")
        follow(page, "Servers")
        press(page, "Take out of service: host2")
        submit(page, "Take out of service")
        expect(row).to_contain_text("No listeners left")
        press(page, "Remove: host2")
        submit(page, "Remove server")
        expect(row).to_have_count(0)
        self.assertEqual([node["name"] for node in self.cluster.status(1)["nodes"]], ["host1"])
