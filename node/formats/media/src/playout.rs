//! Ensures that a mount plays in real time, one second of audio per second (invariant 13 in `docs/architecture.md`).
//!
//! Each mount log has a [`PlayoutClock`], which compares the audio in the log with the time that has passed. Each
//! source has a [`Regulator`], which uses that clock to decide which frames to play, hold or drop, and which gaps to
//! fill.

mod arrivals;
mod drift;
mod listener_clock;
mod queue;
mod regulator;
#[cfg(test)]
mod tests;
mod transit;
mod trend;

use std::time::Duration;

pub use listener_clock::ListenerClock;
pub use regulator::{Regulator, Step};
pub use transit::Transit;
pub use trend::{DEFICIT_MIN_US, LeadTrend};

/// The playout tolerance, in microseconds. The log may run this far ahead of the clock, and gaps shorter than this are
/// not filled. Even if both happen and there is some jitter, a listener's buffer stays within 1.5 s of the burst
/// length.
pub const TOLERANCE_US: i64 = 500_000;
/// The part of a player's buffer that is reserved for starting a fallback and delivering its first frames.
const SWITCH_TIME: Duration = Duration::from_millis(1_500);
/// The longest expected round-trip time between two nodes, in microseconds. The value is typical between continents.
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

/// The playout clock of one mount log.
///
/// The *lead* is the duration of the audio written to the log minus the elapsed time. A negative lead is a *deficit*. A
/// connected listener has buffered its initial burst plus the lead. Nodes send each other the lead instead of a
/// timestamp, so their clocks need not agree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PlayoutClock {
    /// The time at which the lead is zero, on the caller's monotonic clock. `None` before the first audio.
    end_us: Option<i64>,
    /// Until this time, sources on this node play their frames as they arrive, to form the first listeners' burst.
    start_period_end: Duration,
}

impl PlayoutClock {
    /// How far the audio is ahead of real time, in microseconds; `None` before the first audio.
    #[must_use]
    pub fn lead_us(self, now: Duration) -> Option<i64> {
        self.end_us.map(|end| end.saturating_sub(micros(now)))
    }

    /// How much audio listeners have missed; `None` before the first audio.
    #[must_use]
    pub fn deficit(self, now: Duration) -> Option<Duration> {
        self.lead_us(now).map(|lead| duration(lead.saturating_neg()))
    }

    /// Sets the lead, which is how far the audio is ahead of real time. Callers use this to copy another node's clock,
    /// or to stop making up for missing audio.
    pub fn set_lead(&mut self, now: Duration, lead_us: i64) {
        self.end_us = Some(micros(now).saturating_add(lead_us));
    }

    /// Adopts the lead (how far the log is ahead of the clock) that the upstream node reported. The reported value is
    /// too high by the message's transit time, and that error would accumulate over many takeovers. So if this clock's
    /// own lead is only slightly lower, it is left unchanged.
    pub fn follow(&mut self, now: Duration, lead_us: i64) {
        let own_us = self.lead_us(now).unwrap_or(lead_us);
        self.set_lead(now, own_us.clamp(lead_us.saturating_sub(ROUND_TRIP_US_MAX), lead_us));
    }

    /// Lowers the lead to about that of another node whose log ends with the same frame. This clock is ahead if it has
    /// followed a report whose delay [`Transit`] could not measure, as on a slow link.
    pub fn limit_lead(&mut self, now: Duration, lead_us: i64) {
        let latest_us = micros(now).saturating_add(lead_us).saturating_add(ROUND_TRIP_US_MAX);
        self.end_us = self.end_us.map(|end| end.min(latest_us));
    }

    /// Counts audio that was appended to the log.
    pub fn advance(&mut self, now: Duration, audio_us: i64) {
        if audio_us > 0 {
            self.end_us = Some(self.end_us.map_or(micros(now), |end| end.saturating_add(audio_us)));
        }
    }

    fn shift(&mut self, by_us: i64) {
        self.end_us = self.end_us.map(|end| end.saturating_add(by_us));
    }

    /// Caps the amount of audio that listeners are behind (the deficit) at `max`. A player pauses when its buffer runs
    /// empty, so sending it all the missed audio would only add latency.
    pub fn limit_deficit(&mut self, now: Duration, max: Duration) {
        self.raise_lead(now, -micros(max));
    }

    fn raise_lead(&mut self, now: Duration, least_us: i64) {
        self.end_us = self.end_us.map(|end| end.max(micros(now).saturating_add(least_us)));
    }
}

/// How a source's backlog is treated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SourceKind {
    /// An encoder or a relayed stream. After a stall that outlasts the players' buffers, playback skips to the source's
    /// live audio.
    Live,
    /// `radioctl send` with a live input. Its audio is dropped only if it covers a period in which a fallback or
    /// another source was on air.
    LiveSender,
    /// The source is `radioctl send` reading a file. After an interruption, playback resumes where it stopped.
    File,
    /// An HLS relay.
    Segmented,
}

/// How much audio a mount's players have buffered when the stream is neither ahead of nor behind real time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlayerBuffer {
    /// The play time of the initial burst. Every player has buffered at least this much.
    pub min: Duration,
    /// The play time of the largest initial burst. It exceeds `min` at low bit rates, where the burst size is set in
    /// bytes. It is also the maximum amount of filler audio for one gap.
    pub max: Duration,
    /// The duration of the newest frame. Players receive no audio for this long while the encoder fills its next Ogg
    /// page.
    pub frame: Duration,
}

impl PlayerBuffer {
    /// How far the audio may fall behind real time before a fallback or another source must replace a stalled source.
    /// The limit is reached before any player's buffer runs empty.
    #[must_use]
    pub fn stall_limit(self) -> Duration {
        self.min.saturating_sub(SWITCH_TIME).max(SWITCH_TIME + self.frame)
    }
}

/// Returns how much audio to send to a subscriber whose newest frame is not in this log, or `None` to send all of
/// `backlog_us`.
///
/// During a network partition, the subscriber has played different audio for the same period. It therefore lacks only
/// the difference between the two nodes' leads (how far each node's audio is ahead of real time). If the subscriber is
/// further ahead, it must receive no audio until this log has caught up.
#[must_use]
pub fn missing_after_fork(backlog_us: i64, own_lead_us: i64, subscriber_lead_us: i64) -> Option<Duration> {
    let missing_us = own_lead_us.saturating_sub(subscriber_lead_us);
    (backlog_us > missing_us.saturating_add(TOLERANCE_US).max(0)).then(|| duration(missing_us))
}
