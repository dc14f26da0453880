"""The web player on a mount with low latency."""

import support

AUDIO = 'document.querySelector("autoradio-player").audio'
# The buffer's peak within a second. It equals the delay behind the node.
DELAY_S = f"""async () => {{
  const audio = {AUDIO}, samples = [];
  while (samples.push(audio.buffered.end(0) - audio.currentTime) < 20) await new Promise(done => setTimeout(done, 50));
  return Math.max(...samples);
}}"""


class LatencyTest(support.BrowserTest):
    def test_player_returns_to_its_delay_without_a_jump(self):
        cluster = self.cluster
        cluster.send_tone("/low.mp3", cluster.create_mount("/low.mp3", "--latency", "low"))
        support.eventually("a burst is buffered", lambda: cluster.request("/low.mp3.m3u8")[0] == 200)
        page = self.new_page(bypass_csp=True)
        page.goto(f"{cluster.url()}/player.html?mount=/low.mp3")
        page.get_by_role("button", name="Play", exact=True).click()
        support.eventually("it plays", lambda: page.evaluate(f"{AUDIO}.currentTime > 1"))
        # Like a stall, this leaves the player 4 s behind.
        page.evaluate(f"{AUDIO}.currentTime -= Math.max(0, 4 - {page.evaluate(DELAY_S)})")
        support.eventually("it catches up", lambda: page.evaluate(f"{AUDIO}.playbackRate > 1"))
        page.evaluate(f"void ({AUDIO}.onseeking = () => window.hasJumped = true)")
        support.eventually("it has its delay", lambda: page.evaluate(DELAY_S) < 3.45)
        self.assertIsNone(page.evaluate("window.hasJumped"))
