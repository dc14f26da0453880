//! Keeps a mount at one second of audio per second: invariant 13 (`docs/architecture.md`).
//!
//! Each mount log has a [`PlayoutClock`], which compares the audio in the log with the time that has passed. Each source has a
//! [`Regulator`], which decides from that clock which frames to play, hold or drop, and which gaps to fill.

mod fork_offset;
mod queue;
mod regulator;
#[cfg(test)]
mod tests;
mod trend;

use std::time::Duration;

pub use fork_offset::ForkOffset;
pub use regulator::{Regulator, SourceKind, Step};
pub use trend::LeadTrend;

/// How far the log may run ahead of the clock, and the shortest gap that is filled, in microseconds. Both together, with some
/// jitter, keep listeners' buffers within 1.5 s of the burst.
pub const TOLERANCE_US: i64 = 500_000;
/// The part of a player's buffer that is reserved for starting a fallback and delivering its first frames.
const SWITCH_TIME: Duration = Duration::from_millis(1_500);
/// A subscriber that would be sent this much more than it lacks has played another programme, in microseconds.
const FORK_US: i64 = TOLERANCE_US;
/// The round-trip time between continents, in microseconds.
const ROUND_TRIP_US_MAX: i64 = 300_000;

/// A duration in microseconds.
#[must_use]
pub fn micros(duration: Duration) -> i64 {
    i64::try_from(duration.as_micros()).unwrap_or(i64::MAX)
}

/// A number of microseconds as a duration; zero if it is negative.
#[must_use]
pub fn duration(us: i64) -> Duration {
    Duration::from_micros(u64::try_from(us).unwrap_or(0))
}

/// Whether the durations of a stream's frames add up to its play time, judged by its description: `mp3 44100 Hz stereo`. That holds
/// for a single audio track.
#[must_use]
pub fn is_timed(codec: &str) -> bool {
    codec.contains(" Hz") && !codec.contains(" + ")
}

/// The playout clock of one mount log.
///
/// The *lead* is the audio in the log minus the time that has passed. A connected listener's buffer is its burst plus the lead,
/// and a negative lead is a *deficit*. Nodes send each other the lead, not a time, so their clocks need not agree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PlayoutClock {
    /// The time at which the lead is zero, on the caller's monotonic clock. `None` before the first audio.
    end_us: Option<i64>,
}

impl PlayoutClock {
    /// The lead in microseconds; `None` before the first audio.
    #[must_use]
    pub fn lead_us(self, now: Duration) -> Option<i64> {
        self.end_us.map(|end| end.saturating_sub(micros(now)))
    }

    /// How much audio listeners have missed; `None` before the first audio.
    #[must_use]
    pub fn deficit(self, now: Duration) -> Option<Duration> {
        self.lead_us(now).map(|lead| duration(lead.saturating_neg()))
    }

    /// Sets the lead: from another node's clock, or to give up on a deficit.
    pub fn set_lead(&mut self, now: Duration, lead_us: i64) {
        self.end_us = Some(micros(now).saturating_add(lead_us));
    }

    /// Adopts an upstream's lead. The reported lead is too high by its transit time, and that error would accumulate
    /// over many takeovers. So this clock keeps its own lead if that is slightly lower.
    pub fn follow(&mut self, now: Duration, lead_us: i64) {
        let own_us = self.lead_us(now).unwrap_or(lead_us);
        self.set_lead(now, own_us.clamp(lead_us.saturating_sub(ROUND_TRIP_US_MAX), lead_us));
    }

    /// Counts audio that was appended to the log.
    pub fn advance(&mut self, now: Duration, audio_us: i64) {
        if audio_us > 0 {
            self.end_us = Some(self.end_us.map_or(micros(now), |end| end.saturating_add(audio_us)));
        }
    }

    /// Caps the deficit at `max`. Players that ran dry have paused, and more audio would only delay them.
    pub fn limit_deficit(&mut self, now: Duration, max: Duration) {
        self.end_us = self.end_us.map(|end| end.max(micros(now).saturating_sub(micros(max))));
    }
}

/// The audio that the players of a mount have buffered while the lead is zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlayerBuffer {
    /// The burst's play time, which every player has.
    pub min: Duration,
    /// The burst's play time, extended at low bit rates, where the burst is measured in bytes. Longer gaps are not
    /// refilled.
    pub max: Duration,
    /// The length of the newest frame. Nothing arrives while an encoder fills an Ogg page.
    pub frame: Duration,
}

impl PlayerBuffer {
    /// The deficit at which another programme must replace a stalled source, so that no player runs dry.
    #[must_use]
    pub fn stall_limit(self) -> Duration {
        self.min.saturating_sub(SWITCH_TIME).max(SWITCH_TIME + self.frame)
    }
}

/// Returns how much audio to send to a subscriber whose newest frame is not in this log, or `None` to send all of
/// `backlog_us`.
///
/// After a partition the subscriber has played another programme for the same time. It lacks only the difference of the leads.
/// If its lead is the higher one, it must be sent nothing until this log has caught up.
#[must_use]
pub fn missing_after_fork(backlog_us: i64, own_lead_us: i64, subscriber_lead_us: i64) -> Option<Duration> {
    let missing_us = own_lead_us.saturating_sub(subscriber_lead_us);
    (backlog_us > missing_us.saturating_add(FORK_US).max(0)).then(|| duration(missing_us))
}
