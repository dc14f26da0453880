"""The console over HTTPS, with a download from an HTTPS server and a backup to MinIO."""

import http.server
import os
import re
import shutil
import ssl

import support
from cluster import run, temporary
from outside import ADDRESS, serving
from playwright.sync_api import Page, expect
from test_day import Provider, label, rows
from test_library import press
from test_people import submit

DOMAIN = "radio.test"
KEY_ID, SECRET = "station", "5ec2e75ec2e7"
BUCKET_URL = f"http://{ADDRESS}:9000/radio"


class HttpsCluster(support.ConsoleCluster):
    """All nodes serve and trust one certificate, which also covers the provider of downloads."""

    def on_host(self, host: int) -> list[str]:
        return ["env", f"SSL_CERT_FILE={self.folder / 'cert.pem'}"]

    def form_with_https(self) -> None:
        certificate, key = self.folder / "cert.pem", self.folder / "key.pem"
        names = f"DNS:{DOMAIN},DNS:*.{DOMAIN},IP:{ADDRESS}"
        request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=radio"
        extensions = ["-addext", f"subjectAltName={names}", "-addext", "basicConstraints=critical,CA:FALSE"]
        run(*request.split(), *extensions, "-keyout", key, "-out", certificate)
        for options in self.options.values():
            options |= {"https-cert-file": certificate, "https-key-file": key}
        self.form_without_tls()
        self.radioctl("cluster", "set", "domain", DOMAIN)


class HttpsCase(support.BrowserTest):
    @classmethod
    def start_cluster(cls) -> HttpsCluster:
        cluster = cls.enterClassContext(temporary(HttpsCluster, cls.NODES))
        cluster.form_with_https()
        return cluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        rules = ",".join(f"MAP host{node}.{DOMAIN} {cls.cluster.address(node)}" for node in cls.cluster.hosts)
        flags = [*support.CHROMIUM_FLAGS, f"--host-resolver-rules={rules}"]
        cls.browser = cls.browser.browser_type.launch(executable_path=shutil.which("chromium"), args=flags)
        cls.addClassCleanup(cls.browser.close)

    def open(self, route: str, node: int = 1) -> Page:
        page = self.new_page(ignore_https_errors=True)
        origin = f"https://host{node}.{DOMAIN}"
        page.goto(self.cluster.login_link(node).replace(self.cluster.url(node), origin))
        expect(page.get_by_role("heading", name="On air", exact=True)).to_be_visible()
        page.goto(f"{origin}/admin/#/{route}")
        return page


class ServersTest(HttpsCase):
    def test_download_from_an_https_server(self) -> None:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.cluster.folder / "cert.pem", self.cluster.folder / "key.pem")
        provider = http.server.ThreadingHTTPServer((ADDRESS, 0), Provider)
        provider.socket, provider.file = context.wrap_socket(provider.socket, server_side=True), support.noise_wav(3)
        self.enterContext(serving(provider))
        page = self.open("music/downloads")
        press(page, "Add download")
        label(page, "Allow private addresses").check()
        url = f"https://{ADDRESS}:{provider.server_port}/news.wav"
        submit(page, "Add and fetch", {"URL": url, "Path in the library": "News/latest.wav"})
        expect(rows(page, "Downloads")).to_contain_text("Fresh")
        expect(rows(page, "Downloads").get_by_role("link", name="News/latest.wav")).to_be_visible()

    def test_backup_to_minio_after_a_wrong_key(self) -> None:
        if not (minio := os.environ.get("AUTORADIO_MINIO")):
            self.skipTest("AUTORADIO_MINIO is not set")
        folder = self.cluster.folder / "minio"
        environment = [f"HOME={folder}", "MINIO_UPDATE=off", "MINIO_BROWSER=off"]
        environment += [f"MINIO_ROOT_USER={KEY_ID}", f"MINIO_ROOT_PASSWORD={SECRET}"]
        self.cluster.spawn("minio", "env", *environment, minio, "server", "--address", f"{ADDRESS}:9000", folder)
        curl = ["curl", "-sSf", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{KEY_ID}:{SECRET}"]
        curl += ["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        support.eventually("MinIO creates the bucket", lambda: run(*curl, "-X", "PUT", BUCKET_URL) == "")
        self.cluster.add_track("One.wav", support.noise_wav(2), self.cluster.log_in())

        page = self.open("servers/backups")
        press(page, "Choose a place")
        place = {"Bucket and prefix": "radio/backup", "Server": f"http://{ADDRESS}:9000"}
        submit(page, "Save and back up", place | {"Access key id": KEY_ID, "Secret key": "wrong"})
        expect(page.get_by_text(re.compile("The backup that .* failed"))).to_be_visible()
        press(page, "Change the place")
        submit(page, "Save and back up", {"Access key id": KEY_ID, "Secret key": SECRET})
        expect(page.get_by_text(re.compile("The backup that .* is complete"))).to_be_visible()
        expect(page.get_by_role("main")).not_to_contain_text("02:00 UTC")
        self.assertIn("backup/runs/00000001.json", run(*curl, BUCKET_URL))


class FailoverTest(HttpsCase):
    NODES = 3

    def test_edit_is_saved_at_another_node_over_https(self) -> None:
        cluster = self.cluster
        cluster.create_mount("/live.mp3")
        page, plain = self.open("mounts/live.mp3/settings", node=3), []
        nodes = "fetch('/api/v1/session').then(it => it.json()).then(it => it.nodes.length)"
        support.eventually("every node has reported its HTTPS address", lambda: page.evaluate(nodes) == self.NODES)
        page.reload()
        page.on("request", lambda request: request.url.startswith("http:") and plain.append(request.url))
        page.get_by_label("Genre").fill("Blues")
        with page.expect_response(lambda it: it.request.method == "PATCH" and it.ok):
            press(page, "Save settings")
        expect(page.locator("form[data-unsaved]")).to_have_count(0)
        page.get_by_label("Genre").fill("Jazz")

        cluster.kill(3)
        expect(page.get_by_text("The console now uses")).to_be_visible()
        support.eventually("the majority accepts changes", lambda: cluster.radioctl("cluster", "set", "hold", "1m"))
        press(page, "Save settings")
        page.wait_for_url(lambda url: "host3" not in url and "ticket" not in url)
        expect(page.get_by_label("Genre")).to_have_value("Jazz")
        self.assertEqual(plain, [])
