"""Podcast apps and players read a show's feed and its episode, at any node."""

import array
import base64
import itertools
import json
from typing import Any

import shows
import support
from cluster import Cluster, run, temporary

MOUNT = "/dj/live.mp3"
SHOW = "Jazz & <Blues>"
DESCRIPTION = "R&B <img src=x><b> and more"
LOW_HZ, HIGH_HZ = 400, 1200
# Only the end has the high tone. The episode is longer than one stored file.
HIGH_FROM_S = 20 * shows.TONE_S
LENGTH_S = HIGH_FROM_S + shows.TONE_S
# Debian's parsers are installed for the system's Python only.
PARSERS = """
import feedparser, io, json, podcastparser, sys
text = sys.stdin.read().encode()
print(json.dumps([podcastparser.parse("http://a/", io.BytesIO(text)), feedparser.parse(text)], default=str))
"""
SEEK = """async ([url, position]) => {
  const audio = Object.assign(new Audio(), { crossOrigin: "anonymous", src: url });
  const event = (name) => new Promise((resolve, reject) => {
    audio.addEventListener(name, resolve);
    audio.addEventListener("error", () => reject(new Error(audio.error.message)));
  });
  const context = new AudioContext(), analyser = new AnalyserNode(context, { fftSize: 4096, smoothingTimeConstant: 0 });
  context.createMediaElementSource(audio).connect(analyser).connect(context.destination);
  await event("loadedmetadata");
  audio.currentTime = position;
  await event("seeked");
  await audio.play();
  const levels = new Float32Array(analyser.frequencyBinCount);
  while (audio.currentTime < position + 0.5 || Math.max(...levels) < -60 || !levels[0]) {
    await event("timeupdate");
    analyser.getFloatFrequencyData(levels);
  }
  audio.pause();
  return [audio.duration, levels.indexOf(Math.max(...levels)) * context.sampleRate / analyser.fftSize];
}"""


class PodcastTest(support.BrowserTest):
    NODES = 3

    @classmethod
    def start_cluster(cls) -> Cluster:
        cluster = cls.enterClassContext(temporary(support.ConsoleCluster, cls.NODES))
        certificate, key = cluster.folder / "cert.pem", cluster.folder / "key.pem"
        request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost"
        run(*request.split(), "-addext", f"subjectAltName=IP:{cluster.address()}", "-keyout", key, "-out", certificate)
        cluster.options[1] |= {"https-cert-file": certificate, "https-key-file": key}
        cluster.form_without_tls()
        return cluster

    def test_feed_and_episode(self) -> None:
        cluster, folder = self.cluster, self.cluster.folder
        cluster.create_mount(MOUNT, "--title", "Radio X")
        cluster.radioctl("dj", "add", MOUNT, "secretlogin")
        low, high = (shows.tone_mp3(folder, hertz) for hertz in (LOW_HZ, HIGH_HZ))
        (folder / "show.mp3").write_bytes(low * (HIGH_FROM_S // shows.TONE_S) + high)
        options = ["--dj", "secretlogin", "--description", DESCRIPTION, "--language", "en", "--category", "Music"]
        self.feed = shows.create_podcast(cluster, MOUNT, SHOW, folder / "show.mp3", *options)
        self.check_cover()
        for node in cluster.hosts:
            support.eventually("the node has the feed", lambda node=node: "cover" in cluster.get(node, self.feed))
        [self.audio] = shows.enclosures(cluster.get(1, self.feed))
        _, headers, self.content = cluster.request(self.audio)
        self.etag = headers["ETag"]
        self.check_parsers()
        self.check_ranges()
        self.check_statistics()
        self.check_tls()
        self.check_players()
        self.check_access_rules()
        self.check_switches()
        self.check_resume()

    def status(self, target: str, **headers: str) -> int:
        return self.cluster.request(target, method="HEAD", headers=headers)[0]

    def edit_show(self, *options: str) -> None:
        self.cluster.radioctl("show", "edit", MOUNT, SHOW, *options)

    def check_cover(self) -> None:
        def problems_with(name: str, pixels: int) -> list[str]:
            self.cover = self.cluster.folder / name
            run("ffmpeg", "-v", "error", "-f", "lavfi", "-i", f"color=red:{pixels}x{pixels}", "-frames", 1, self.cover)
            self.cluster.radioctl("put-file", self.cover)
            self.edit_show("--cover", f"file:{name}", "--email", "owner@radio.test")
            return list(self.cluster.radioctl_json("show", "info", MOUNT, SHOW)["show"]["feed_problems"])

        [problem] = problems_with("small.png", 600)
        self.assertIn("(600 by 600 pixels) is too small", problem)
        self.assertEqual(problems_with("large.jpg", 1400), [])

    def check_parsers(self) -> None:
        text = self.cluster.get(1, self.feed)
        self.assertNotIn("secretlogin", text)
        podcast, feed = json.loads(run("/usr/bin/python3", "-I", "-c", PARSERS, stdin=text))
        self.assertEqual((feed["bozo"], feed["version"]), (False, "rss20"))
        channel, [entry], [episode] = feed["feed"], feed["entries"], podcast["episodes"]
        self.assertEqual((podcast["title"], channel["language"], channel["author"]), (SHOW, "en", "Radio X"))
        self.assertEqual(channel["tags"][0]["term"], "Music")
        self.assertEqual(episode["description"], DESCRIPTION)
        self.assertNotIn("<img", entry["summary"])
        self.assertEqual(entry["published_parsed"][:4], [*shows.past_date().timetuple()[:3], 12])
        self.assertEqual((episode["total_time"], episode["guid"]), (LENGTH_S, entry["id"]))
        enclosure = {"url": self.cluster.url() + self.audio, "file_size": len(self.content), "mime_type": "audio/mpeg"}
        self.assertEqual(episode["enclosures"], [enclosure])
        _, headers, image = self.cluster.request(shows.target_of(podcast["cover_url"]), 2)
        self.assertEqual((headers["Content-Type"], image), ("image/jpeg", self.cover.read_bytes()))
        self.chapters = self.audio.rpartition("-")[0] + ".json"
        self.assertEqual(json.loads(self.cluster.get(3, self.chapters))["version"], "1.2.0")
        etag = self.cluster.request(self.feed, 2, headers={"Host": "radio.test"})[1]["ETag"]
        self.assertEqual(self.status(self.feed, **{"Host": "radio.test", "If-None-Match": etag}), 304)

    def check_ranges(self) -> None:
        content, size, boundary = self.content, len(self.content), 8 << 20
        cases: list[tuple[dict[str, str], int, bytes]] = [
            ({}, 200, content),
            ({"Range": "bytes=0-1"}, 206, content[:2]),
            ({"Range": "bytes=-5000"}, 206, content[-5000:]),
            ({"Range": f"bytes={boundary - 9}-", "If-Range": self.etag}, 206, content[boundary - 9 :]),
            ({"Range": "bytes=9-", "If-Range": '"other"'}, 200, content),
            ({"If-None-Match": self.etag}, 304, b""),
            ({"Range": f"bytes={size}-"}, 416, b""),
        ]
        # Two nodes store the episode, and the third fetches it from them.
        for node, (sent, expected_status, expected) in itertools.product(self.cluster.hosts, cases):
            status, headers, body = self.cluster.request(self.audio, node, headers=sent)
            self.assertEqual((status, headers["ETag"], body == expected), (expected_status, self.etag, True), sent)
        self.assertEqual(headers["Content-Range"], f"bytes */{size}")
        _, headers, _ = self.cluster.request(self.audio, method="HEAD")
        self.assertEqual((headers["Content-Length"], headers["Accept-Ranges"]), (str(size), "bytes"))
        self.assertRegex(headers["Cache-Control"], "^public, max-age=600")
        # An app with an older feed is redirected, unless it continues a download.
        old = self.audio.rpartition("-")[0] + "-0123456789abcdef.mp3"
        self.assertEqual(self.cluster.request(old)[1]["ETag"], self.etag)
        self.assertEqual(self.status(old, Range="bytes=9-"), 404)

    def check_statistics(self) -> None:
        """All requests so far came from one listener."""
        for agent, last_byte in [("Probe", 1), ("Googlebot/2.1", 9999), ("Second", 9999)]:
            self.cluster.request(self.audio, 2, headers={"User-Agent": agent, "Range": f"bytes=0-{last_byte}"})

        def counted() -> Any:
            stats = self.cluster.radioctl_json("stats", "--by", "mount", node=3)
            return stats["total"]["episode_plays"] >= 2 and stats

        [row] = support.eventually("the plays are counted", counted)["rows"]
        self.assertEqual((row["key"], row["sessions"], row["unique_listeners"]), (MOUNT, 0, 0))
        [episode] = self.cluster.radioctl_json("stats", "--by", "episode", node=3)["rows"]
        self.assertEqual(episode["key"], f"{SHOW}, {shows.past_date()}")
        # A listener counts again after midnight.
        days = sum(bool(day["episode_plays"]) for day in self.cluster.radioctl_json("stats", node=3)["rows"])
        self.assertIn(episode["episode_plays"], range(2, 2 + days))

    def check_tls(self) -> None:
        file, url = self.cluster.folder / "download", f"https://{self.cluster.address()}{self.audio}"
        curl = ["curl", "-sSf", "--noproxy", "*", "--cacert", self.cluster.folder / "cert.pem", "-o", file, url]
        for version in ("1.1", "2"):
            report = run(*curl, f"--http{version}", "-r", "7000000-", "-w", "%{http_version} %{http_code}")
            self.assertEqual((report, file.read_bytes() == self.content[7_000_000:]), (f"{version} 206", True))

    def check_players(self) -> None:
        url, output = self.cluster.url(2) + self.audio, self.cluster.folder / "mpv.raw"
        mpv = "mpv --no-config --ao=pcm --ao-pcm-waveheader=no --audio-format=s16 --audio-channels=mono --length=1"
        for start_s, hertz in [(HIGH_FROM_S - 2, LOW_HZ), (HIGH_FROM_S + 1, HIGH_HZ)]:
            options = [f"--start={start_s}", f"--ao-pcm-file={output}", "--term-playing-msg=seekable=${seekable}"]
            self.assertIn("seekable=yes", run("env", "-u", "http_proxy", *mpv.split(), *options, url))
            samples = array.array("h", output.read_bytes())
            self.assertAlmostEqual(sum(a < 0 <= b for a, b in itertools.pairwise(samples)), hertz, delta=hertz / 10)
        # Any page of another origin stands in for a station's own site.
        page = self.new_page(bypass_csp=True)
        page.goto(self.cluster.url() + "/healthz")
        duration_s, hertz = page.evaluate(SEEK, [url, HIGH_FROM_S + 1])
        self.assertAlmostEqual(duration_s, LENGTH_S, delta=0.5)
        self.assertAlmostEqual(hertz, HIGH_HZ, delta=50)

    def check_access_rules(self) -> None:
        cluster = self.cluster
        targets = [self.feed, self.audio, self.chapters, self.feed.replace("feed.xml", "cover.jpg")]
        password = cluster.radioctl_json("listener", "add", MOUNT, "anna")["listener"]["password"]
        cluster.radioctl("edit-mount", MOUNT, "--private")
        self.assertEqual([self.status(target) for target in targets], [401] * len(targets))
        login = {"Authorization": "Basic " + base64.b64encode(f"anna:{password}".encode()).decode()}
        link = cluster.radioctl_json("link", MOUNT)["link"]["query"]
        for feed in (cluster.get(1, self.feed, login), cluster.get(1, f"{self.feed}?{link}")):
            self.assertIn("<itunes:block>Yes<", feed)
            self.assertNotIn(password, feed)
            status, headers, body = cluster.request(*shows.enclosures(feed), headers={"Range": "bytes=-9"})
            self.assertEqual((status, headers["Cache-Control"], body), (206, "private, no-cache", self.content[-9:]))
        cluster.radioctl("edit-mount", MOUNT, "--private=false", "--require-account=false")
        cluster.radioctl("ban", "add", "--user-agent", "ripper")
        banned = {"User-Agent": "ripper"}
        support.eventually("the ban applies", lambda: {self.status(target, **banned) for target in targets} == {403})

    def check_switches(self) -> None:
        self.edit_show("--podcast=false", "--listen-again")
        self.assertEqual((self.status(self.feed), self.status(self.audio)), (404, 200))
        self.edit_show("--listen-again=false")
        self.assertEqual((self.status(self.audio), self.status(self.chapters)), (404, 404))
        self.edit_show("--podcast", "--expire", "1d")
        self.assertEqual((self.status(self.audio), shows.enclosures(self.cluster.get(1, self.feed))), (404, []))
        self.edit_show("--expire", "7d")
        self.cluster.radioctl("episode", "withdraw", MOUNT, SHOW, shows.past_date())
        self.assertEqual((self.status(self.audio), shows.enclosures(self.cluster.get(1, self.feed))), (404, []))
        self.cluster.radioctl("episode", "restore", MOUNT, SHOW, shows.past_date())

    def check_resume(self) -> None:
        support.eventually("node 2 has the episode", lambda: self.cluster.request(self.audio, 2, "HEAD")[0] == 200)
        connection, status, _ = self.cluster.open_stream(1, 1, f"GET {self.audio} HTTP/1.1")
        with connection:
            start = connection.recv(1 << 16)
            self.cluster.kill(1)
        headers = {"Range": f"bytes={len(start)}-", "If-Range": self.etag}
        resumed, _, rest = self.cluster.request(self.audio, 2, headers=headers)
        self.assertEqual((status, resumed, start + rest == self.content), (200, 206, True))
