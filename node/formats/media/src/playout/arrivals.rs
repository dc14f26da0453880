//! Tells a source's live audio from a backlog, by the times at which its frames arrive.

use std::time::Duration;

use super::{duration, micros};

/// How long a source on air must send at real-time speed before its backlog counts as delivered.
pub(super) const SETTLE: Duration = Duration::from_millis(300);
/// How long an off-air source must send in real time before its backlog counts as delivered. This can be longer than
/// [`SETTLE`], because listeners hear other audio in the meantime.
pub(super) const SETTLE_WAITING: Duration = Duration::from_secs(1);
/// If a source sends nothing for this long, its next frames may be a backlog of delayed audio.
pub(super) const PAUSE: Duration = Duration::from_millis(1_500);

/// Arrival times, used to detect the end of a backlog.
#[derive(Clone, Copy, Debug)]
pub(super) struct Arrivals {
    /// The first arrival of all.
    opened: Duration,
    /// The first arrival since the source's last stall.
    pub(super) first: Duration,
    pub(super) last: Duration,
    pub(super) frame: Duration,
    /// The start of the current period in which the source has sent no faster than real time.
    pub(super) steady_since: Duration,
    steady_audio_us: i64,
    /// The time at which the source resumed after its last pause, and the audio received since then, in microseconds.
    pub(super) delivery: (Duration, i64),
    /// Whether the node has paused reading from the source since the last frame.
    pub(super) was_throttled: bool,
}

impl Arrivals {
    pub(super) fn new(now: Duration, audio_us: i64) -> Self {
        let frame = duration(audio_us);
        Self {
            opened: now,
            first: now,
            last: now,
            frame,
            steady_since: now,
            steady_audio_us: 0,
            delivery: (now, audio_us),
            was_throttled: false,
        }
    }

    pub(super) fn throttled(self, was_throttled: bool) -> Self {
        Self { was_throttled, ..self }
    }

    /// How long the first frame has waited, as during a pause of the node. The usual time for a claim does not count,
    /// because a skip would disturb more than that delay.
    pub(super) fn held_us(self, now: Duration) -> i64 {
        now.checked_sub(self.opened).filter(|held| *held >= PAUSE).map_or(0, micros)
    }

    /// Records a frame. Returns the pause before it, and whether that was expected because the source sends in large
    /// chunks or was being throttled.
    pub(super) fn record(&mut self, now: Duration, audio_us: i64) -> (Duration, bool) {
        let was_throttled = std::mem::take(&mut self.was_throttled);
        let (before, new, frame) =
            (*self, Self { opened: self.opened, ..Self::new(now, audio_us) }, duration(audio_us));
        let pause = now.saturating_sub(before.last).saturating_sub(frame.max(before.frame));
        let steady_audio_us = before.steady_audio_us + audio_us;
        let allowed_us = micros(now.saturating_sub(before.steady_since) * 5 / 4 + SETTLE + frame);
        let chunk = duration(before.delivery.1).saturating_sub(before.last.saturating_sub(before.delivery.0));
        let is_chunked = before.last < before.delivery.0 + PAUSE && chunk >= pause / 2;
        let is_expected = was_throttled || is_chunked;
        let delivery = (before.delivery.0, before.delivery.1 + audio_us);
        *self = match pause < PAUSE {
            true if steady_audio_us <= allowed_us => Self { last: now, frame, steady_audio_us, delivery, ..before },
            true => Self { first: before.first, delivery, ..new },
            false if is_expected => Self { first: before.first, ..new },
            false => new,
        };
        (pause, is_expected)
    }
}
