//! Plays a mount's intro to a new listener.
//!
//! The intro replaces the live stream's first seconds. The listener first receives one burst's worth of the intro, and
//! then the rest in real time. The listener joins the live stream only when the intro has been sent. The intro
//! therefore adds no delay, needs no extra bandwidth, and cannot make the listener fall behind the mount's chunks.

use std::{sync::Arc, time::Duration};

use autoradio_cluster::trust::now_ms;
use autoradio_machine::{ContentId, MountName};
use autoradio_media::{Container, Intro, IntroCursor, MountLog, Retimer};
use autoradio_stream::logs::{Burst, ListenerStart, LiveMount};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use crate::context::Context;

/// The maximum amount of intro audio that is sent ahead of real time. It equals the longest allowed `--burst`. The
/// limit also applies to the default burst, which has a minimum size in bytes and would otherwise be very long at low
/// bit rates.
const LEAD_MAX: Duration = Duration::from_secs(30);
/// The longest wait for the next chunk. It takes effect only if the wall clock is set back.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// After a handover, how often and how many times a listener checks whether this process has loaded its intro.
const LOAD_POLL: (Duration, usize) = (Duration::from_millis(50), 30);

/// One listener's progress through an intro.
#[derive(Serialize, Deserialize)]
pub(crate) struct IntroPlayback {
    id: ContentId,
    /// The intro's audio. `None` after a handover, which saves only the intro's id.
    #[serde(skip)]
    audio: Option<Arc<Intro>>,
    cursor: IntroCursor,
    /// When the intro started. This is wall clock time, so that pacing continues correctly after a handover.
    started_ms: u64,
    /// How much audio the player's buffer should hold.
    lead: Duration,
}

impl IntroPlayback {
    /// Starts the mount's intro for a listener that would otherwise start with `joined`. Returns `None` if the intro is
    /// not ready in the stream's format. `radioctl status` reports that problem.
    pub(crate) fn start(ctx: &Context, live: &LiveMount, joined: &ListenerStart, burst: Burst) -> Option<Box<Self>> {
        let intro = ctx.intros.get(live.name())?;
        let (content_type, mut audio) = (&joined.burst.content_type, joined.burst.bytes.clone());
        let header = audio.split_to(joined.start.1);
        let cursor = intro.audio.start(content_type, &header, &audio).ok()?;
        let minimum = burst.minimum(Some(Container::of_mime(content_type)));
        let lead = lead(minimum, live.with_log(MountLog::bitrate_bits_per_s));
        Some(Box::new(Self { id: intro.id, audio: Some(intro.audio), cursor, started_ms: now_ms(), lead }))
    }

    /// Waits until the player needs more audio, and returns the next chunk. Returns `None` when it is time to join the
    /// live stream. Cancel safe.
    pub(super) async fn next_chunk(&mut self, ctx: &Context, mount: &MountName) -> Option<Vec<Bytes>> {
        let elapsed = Duration::from_millis(now_ms().saturating_sub(self.started_ms));
        let wait = due(self.cursor.played(), self.lead).saturating_sub(elapsed);
        if !wait.is_zero() {
            sleep(wait.min(WAIT_MAX)).await;
        }
        if self.audio.is_none() {
            self.audio = reload(ctx, mount, self.id).await;
        }
        self.cursor.next_chunk(self.audio.as_ref()?)
    }

    /// The burst with which the listener joins the live stream.
    pub(super) fn live_burst(&self) -> Duration {
        live_burst(self.cursor.played(), self.lead)
    }

    /// See [`IntroCursor::finish`].
    pub(super) fn finish(self, content_type: &str, header: Bytes, is_new_chain: bool) -> (Vec<Bytes>, Retimer) {
        self.cursor.finish(content_type, header, is_new_chain)
    }
}

/// Finds the intro again after a handover. Returns `None` if it was replaced or removed meanwhile.
async fn reload(ctx: &Context, mount: &MountName, id: ContentId) -> Option<Arc<Intro>> {
    for _ in 0..LOAD_POLL.1 {
        if let Some(intro) = ctx.intros.get(mount) {
            return (intro.id == id).then_some(intro.audio);
        }
        sleep(LOAD_POLL.0).await;
    }
    None
}

/// The play time of a burst that lasts at least `min_us` and holds at least `min_bytes`.
fn lead((min_us, min_bytes): (u64, usize), bitrate_bits_per_s: u64) -> Duration {
    let by_size_us = (min_bytes as u64 * 8_000_000).checked_div(bitrate_bits_per_s).unwrap_or(0);
    Duration::from_micros(min_us.max(by_size_us)).clamp(Intro::CHUNK, LEAD_MAX)
}

/// The time at which to send the next chunk, measured from the start of the intro. By then the player's buffer has room
/// for the chunk.
pub(crate) fn due(sent: Duration, lead: Duration) -> Duration {
    (sent + Intro::CHUNK).saturating_sub(lead)
}

/// The length of the live burst that refills the player's buffer after an intro of length `intro`. It is rounded to
/// whole seconds, so that listeners can share the same burst.
pub(crate) fn live_burst(intro: Duration, lead: Duration) -> Duration {
    let missing = lead.saturating_sub(intro).max(Intro::CHUNK);
    Duration::from_secs((missing + Duration::from_millis(500)).as_secs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buffer_holds_one_burst_when_the_live_stream_begins() {
        for (intro_s, lead_s) in [(1, 5), (4, 5), (5, 5), (60, 5), (3, 8), (20, 1)] {
            let [intro, lead] = [intro_s, lead_s].map(Duration::from_secs);
            assert_eq!(intro + live_burst(intro, lead) - due(intro, lead), lead, "{intro_s} s, {lead_s} s");
        }
    }

    #[test]
    fn lead_covers_both_minimums_of_a_burst_and_is_bounded() {
        let lead_s = |minimum, bits_per_s| lead(minimum, bits_per_s).as_secs();
        let default = (5_000_000, 64 << 10);
        assert_eq!([128_000, 32_000, 100, 0].map(|bits_per_s| lead_s(default, bits_per_s)), [5, 16, 30, 5]);
        assert_eq!(lead_s((0, 0), 128_000), 1);
    }
}
