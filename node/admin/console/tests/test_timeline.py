"""The timeline: a DJ without titles, an outage with its cause, and the time in which no server ran."""

import re
import time

import support
from playwright.sync_api import expect


def kinds(cluster, mount):
    return [entry["kind"] for entry in cluster.radioctl_json("timeline", mount)["entries"]]


def open_timeline(page, mount):
    page.get_by_role("navigation", name="Main").get_by_role("link", name="Timeline").click()
    page.get_by_label("Mount", exact=True).select_option(mount)


def find_why_the_station_was_silent(test, page, mount, password):
    """A job of test_jobs.py. `mount` must have no source, playlists or fallback, and `password` is its own."""
    encoder = test.cluster.send_tone(mount, password)
    support.eventually("the source is on air", lambda: kinds(test.cluster, mount)[-1:] == ["encoder"])
    test.cluster.stop(encoder)
    support.eventually("the outage is noted", lambda: kinds(test.cluster, mount)[-1:] == ["off_air"])
    open_timeline(page, mount)
    expect(page.get_by_role("table", name="Outages")).to_contain_text(re.compile("no source is connected", re.I))
    expect(page.get_by_role("table", name="What was on air")).to_contain_text("On air, but sent no titles.")


class Timeline(support.BrowserTest):
    def test_night_with_a_dj_an_outage_and_a_power_cut(self):
        cluster, mount = self.cluster, "/live.mp3"
        cluster.create_mount(mount, "--record", "1h")
        # No program listens on this port of the test's own network, so the message cannot be delivered.
        cluster.radioctl("alert", "add", "json", "http://127.0.0.1:9/", "--on", "dead-air", "--delay", "5s")
        dj = cluster.radioctl_json("dj", "add", mount, "anna")["dj"]
        encoder = cluster.send_tone(mount, dj["password"], user="anna")
        support.eventually("the DJ is on air", lambda: kinds(cluster, mount)[-1:] == ["dj"])
        # The recording needs some audio.
        time.sleep(6)
        cluster.stop(encoder)
        cluster.radioctl("edit-mount", mount, "--genre", support.MARKUP)
        support.eventually("the alert is noted", lambda: cluster.radioctl_json("timeline", mount)["alerts"])
        cluster.kill(1)
        cluster.start(1)
        cluster.wait_until_healthy()
        support.eventually("the outage goes on", lambda: "all servers were down" in cluster.radioctl("timeline", mount))

        page = self.owner_page()
        open_timeline(page, mount)
        rows = page.get_by_role("table", name="What was on air").get_by_role("row")
        expect(rows.filter(has_text="DJ anna")).to_contain_text("On air, but sent no titles.")
        expect(rows.filter(has_text=re.compile("all servers were down", re.I))).to_have_count(1)
        outage = page.get_by_role("table", name="Outages").get_by_role("row").last
        expect(outage).to_contain_text(re.compile("no source is connected", re.I))
        expect(outage).to_contain_text("Alert: Dead air on /live.mp3 (the message could not be delivered)")
        expect(outage).to_contain_text("Mount changed: /live.mp3 (genre)")
        expect(page.get_by_role("table", name="Time on air by month")).to_contain_text(re.compile(r"\d %"))

        outage.get_by_role("button", name="Listen").click()
        player = page.get_by_role("region", name="Recording")
        page.wait_for_function("() => document.querySelector('.timeline-player audio').currentTime > 0")
        player.get_by_role("button", name="Stop").click()
        expect(player).to_be_hidden()
        with page.expect_download() as download:
            outage.get_by_role("button", name="Download").click()
        self.assertGreater(download.value.path().stat().st_size, 16_000)

        for viewport, scheme in ((support.PHONE, "dark"), (support.DESKTOP, "light")):
            page.set_viewport_size(viewport)
            page.emulate_media(color_scheme=scheme)
            self.assert_accessible(page)
            self.assertLessEqual(page.evaluate("document.documentElement.scrollWidth"), viewport["width"])
        page.get_by_label("Day", exact=True).fill("2020-01-01")
        expect(page.get_by_text("No records", exact=True)).to_be_visible()

    def test_operator_sees_only_their_own_mounts(self):
        cluster = self.cluster
        cluster.create_mounts(["/a/live.mp3", "/b/live.mp3"])
        user = cluster.radioctl_json("user", "add", "olga", "--role", "operator", "--prefix", "/b/")["user"]
        support.eventually("the mount is observed", lambda: kinds(cluster, "/b/live.mp3"))
        page = self.new_page()
        page.goto(f"{cluster.url()}/admin/#/timeline")
        page.get_by_label("User name").fill("olga")
        page.get_by_label("Password", exact=True).fill(user["password"])
        page.get_by_role("button", name="Log in").click()
        expect(page.get_by_label("Mount", exact=True).get_by_role("option")).to_have_text(["/b/live.mp3"])
        table = page.get_by_role("table", name="What was on air")
        expect(table).to_contain_text("Mount created: /b/live.mp3")
        expect(table).not_to_contain_text(re.compile("/a/live.mp3|olga"))
        with page.expect_response(lambda it: "a%2Flive.mp3/timeline" in it.url) as response:
            page.goto(f"{cluster.url()}/admin/#/timeline?mount=/a/live.mp3")
        self.assertEqual(response.value.status, 403)
