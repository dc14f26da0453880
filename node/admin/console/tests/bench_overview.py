"""The benchmark behind scripts/bench console. It is not part of the tests, because it measures time."""

import os
import statistics

import support

MOUNTS = int(os.environ["BENCH_MOUNTS"])
PLAYING = int(os.environ["BENCH_PLAYING"])
LOADS = 9
# radioctl must finish each batch within the harness's timeout.
BATCH_MOUNTS = 100
# Each load gets a new window, and Chromium keeps both cores busy for a while after opening one.
WINDOW_OPENING_MS = 3000
GOAL_BYTES = 300_000
GOAL_MS = 1000
# Chromium's emulation: latency in milliseconds, and throughput in bytes per second.
NETWORKS = {
    "loopback": None,
    "20 Mbit/s, 30 ms": {"latency": 30, "downloadThroughput": 2_500_000, "uploadThroughput": 625_000},
}
# Resolves after the first frame that shows the studio, the mounts and the chart.
RENDERED = """window.rendered = new Promise(resolve => {
    const parts = [".deck-title", "[aria-label=Mounts] tbody tr", ".chart-line"];
    new MutationObserver(() => {
        if (!parts.every(part => document.querySelector(part))) return;
        requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
    }).observe(document, { childList: true, subtree: true });
    setTimeout(() => resolve(Infinity), 30000);
})"""


def mount_table(number):
    fallback = 'fallback = ["/feed.mp3"]\n' if number < PLAYING else ""
    return f'["/station{number}/live.mp3"]\ntitle = "Station number {number}"\n{fallback}'


class OverviewBenchmark(support.BrowserTest):
    def create_mounts(self):
        self.cluster.send_tone("/feed.mp3", self.cluster.create_mount("/feed.mp3"))
        for first in range(1, MOUNTS, BATCH_MOUNTS):
            tables = map(mount_table, range(first, min(MOUNTS, first + BATCH_MOUNTS)))
            self.cluster.radioctl("apply", "--file", "-", stdin="".join(tables))

    def load(self, cookies, network):
        """Returns the bytes received, with 300 per header, and the milliseconds until the first page is rendered."""
        page = self.new_page(storage_state=cookies)
        if network:
            devtools = page.context.new_cdp_session(page)
            devtools.send("Network.enable")
            devtools.send("Network.emulateNetworkConditions", {"offline": False, **network})
        page.add_init_script(RENDERED)
        page.wait_for_timeout(WINDOW_OPENING_MS)
        page.goto(f"{self.cluster.url()}/admin/", wait_until="commit")
        rendered_ms = page.evaluate("rendered")
        sizes = page.evaluate("performance.getEntries().map(entry => entry.transferSize ?? 0)")
        page.context.close()
        return sum(sizes), rendered_ms

    def test_overview(self):
        self.create_mounts()
        page = self.owner_page()
        status_url = f"{self.cluster.url()}/api/v1/status"
        support.eventually("the mounts play", lambda: page.request.get(status_url).json()["mounts_playing"] >= PLAYING)
        cookies = page.context.storage_state()
        page.close()

        print(f"\n{MOUNTS} mounts, {PLAYING} playing; {LOADS} loads with an empty cache")
        print(f"{'network':20}{'kB':>8}{'median ms':>12}{'slowest ms':>12}")
        for name, network in NETWORKS.items():
            sizes, times_ms = zip(*(self.load(cookies, network) for _ in range(LOADS)), strict=True)
            median_ms = statistics.median(times_ms)
            print(f"{name:20}{max(sizes) / 1000:8.0f}{median_ms:12.0f}{max(times_ms):12.0f}", flush=True)
            with self.subTest(name):
                self.assertLess(max(sizes), GOAL_BYTES)
                self.assertLess(median_ms, GOAL_MS)
