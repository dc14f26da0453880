"""Video in the public page's player, in hls.js and in the console."""

import os
import subprocess
from pathlib import Path

import support
from playwright.sync_api import expect

# Reordered pictures and a key frame every 2 s.
ENCODE = """ffmpeg -nostdin -v error -f lavfi -i testsrc2=s=160x90:r=25:d=4 -f lavfi -i sine=r=48000:d=4
    -c:v libx264 -preset ultrafast -bf 2 -g 50 -c:a aac clip.mp4"""
SEND = "ffmpeg -nostdin -v warning -re -stream_loop -1 -i clip.mp4 -c copy -content_type video/mp2t -f mpegts"
START_HLS_JS = """url => {
  const video = Object.assign(document.createElement("video"), { autoplay: true }), hls = new Hls();
  hls.loadSource(url);
  hls.attachMedia(document.body.appendChild(video));
}"""
PICTURE = """video => {
  const canvas = document.createElement("canvas");
  canvas.getContext("2d").drawImage(video, 0, 0);
  return canvas.toDataURL();
}"""


class VideoTest(support.BrowserTest):
    def assert_picture_moves(self, video):
        pictures = set()

        def has_moved():
            pictures.add(video.evaluate(PICTURE))
            return len(pictures) > 3

        expect(video).to_be_visible()
        support.eventually("the picture moves", has_moved)
        self.assertEqual(video.evaluate("it => [it.videoWidth, it.webkitAudioDecodedByteCount > 0]"), [160, True])
        self.assertRegex(video.evaluate("it => it.currentSrc"), "^blob:")

    def test_players_show_moving_pictures(self):
        cluster = self.cluster
        subprocess.run(ENCODE.split(), cwd=cluster.folder, check=True, timeout=support.TIMEOUT_S)
        password = cluster.create_mount("/tv.ts")
        cluster.spawn("ffmpeg", *SEND.split(), f"icecast://source:{password}@{cluster.address()}:80/tv.ts")

        console = self.owner_page()
        console.goto(f"{cluster.url()}/admin/#/mounts/tv.ts/encoder")
        expect(console.get_by_role("group", name="Server")).to_contain_text(f"rtmp://{cluster.address()}/live")
        expect(console.get_by_role("group", name="Stream Key")).to_contain_text("tv.ts?user=source&pass=PASSWORD")
        console.get_by_role("link", name="Now playing").click()
        console.get_by_role("button", name="Play", exact=True).click()

        support.eventually("the page lists the video", lambda: "Video 160×90" in cluster.request("/")[2].decode())
        # A player that does not ask for video must not receive it.
        self.assertEqual(cluster.request("/tv.ts?after=now")[0], 415)
        page = self.new_page(support.PHONE)
        page.goto(cluster.url())
        page.get_by_role("button", name="Play", exact=True).press("Enter")
        self.assert_accessible(page)
        self.assert_picture_moves(console.get_by_label("Live video"))
        self.assert_picture_moves(page.get_by_label("Live video"))
        self.assertTrue(page.evaluate("document.documentElement.scrollWidth <= innerWidth"))
        page.get_by_role("button", name="Full screen").press("Enter")
        expect(page.get_by_role("button", name="Full screen", pressed=True)).to_be_visible()
        console.close()
        page.close()

        support.eventually("HLS has a playlist", lambda: cluster.request("/tv.ts.m3u8")[0] == 200)
        page = self.new_page(bypass_csp=True)
        page.goto(cluster.url() + "/robots.txt")
        page.evaluate(Path(os.environ["AUTORADIO_HLS_JS"]).read_text() + "\n;0")
        page.evaluate(START_HLS_JS, "/tv.ts.m3u8")
        self.assert_picture_moves(page.locator("video"))
