//! Limits reading from a source to real time. A source that uploads a file at line speed would otherwise overrun the
//! mount log, and listeners would miss the middle of the file.

use std::time::{Duration, Instant};

/// How far a source may run ahead of real time, in microseconds. The allowance covers an HLS segment, or audio that the
/// source buffered while connecting. Listeners receive this audio at once.
const AHEAD_US_MAX: i64 = 10_000_000;
/// How much audio a source may send at once to catch up after a network stall, in microseconds. It is less than the
/// duration that a mount log retains.
const BEHIND_US_MAX: i64 = 40_000_000;
/// Cap on the duration counted for one frame, so that a timestamp jump does not count as audio.
const FRAME_US_MAX: i64 = 2_000_000;
/// Maximum delay between two reads from a source, in microseconds. At the lowest bit rate, one read returns about this
/// much audio.
const WAIT_US_MAX: i64 = 4_000_000;
/// The tolerated drift of a sound card's clock is `1 / DRIFT`. A source that runs up to 0.5% fast is therefore never
/// throttled.
const DRIFT: i64 = 200;

/// Tracks how far a source is ahead of real time, and computes the delay before the next read.
#[derive(Clone, Copy, Debug)]
pub struct Pacer {
    ahead_us: i64,
    /// How far the source may run ahead of real time before it is throttled, in microseconds.
    ahead_us_max: i64,
    /// The allowed clock drift: the source may run faster than real time by a fraction of `1 / drift`.
    drift: i64,
    at: Instant,
}

impl Pacer {
    /// Creates a pacer for a source that starts at `now`.
    #[must_use]
    pub fn new(now: Instant) -> Self {
        Self { ahead_us: 0, ahead_us_max: AHEAD_US_MAX, drift: DRIFT, at: now }
    }

    /// Creates a pacer that lets the source run at most `ahead` ahead of real time, so that input arriving in large
    /// segments is read evenly.
    #[must_use]
    pub fn even(now: Instant, ahead: Duration) -> Self {
        let ahead_us_max = i64::try_from(ahead.as_micros()).unwrap_or(i64::MAX).min(AHEAD_US_MAX);
        // No drift allowance: reading slightly too fast would drain the source's buffer within an hour.
        Self { ahead_us_max, drift: i64::MAX, ..Self::new(now) }
    }

    /// Grants the source the full catch-up allowance, as after a network stall.
    pub fn allow_catch_up(&mut self) {
        self.ahead_us = -BEHIND_US_MAX;
    }

    /// Accounts for received frames and returns the delay before the next read. Frames of unknown duration add no
    /// delay.
    pub fn record(&mut self, now: Instant, durations_us: impl Iterator<Item = u32>) -> Duration {
        let elapsed_us = i64::try_from(now.saturating_duration_since(self.at).as_micros()).unwrap_or(i64::MAX);
        let elapsed_us = elapsed_us.saturating_add(elapsed_us / self.drift);
        let audio_us: i64 = durations_us.map(|us| i64::from(us).min(FRAME_US_MAX)).sum();
        self.at = now;
        self.ahead_us = self.ahead_us.saturating_sub(elapsed_us).max(-BEHIND_US_MAX).saturating_add(audio_us);
        self.ahead_us = self.ahead_us.min(self.ahead_us_max + WAIT_US_MAX);
        Duration::from_micros(u64::try_from(self.ahead_us - self.ahead_us_max).unwrap_or(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads one second of audio `reads` times, waiting `every_ms` plus the pacer's delay each time. Returns the
    /// elapsed time.
    fn read(pacer: &mut Pacer, from: Instant, reads: u32, every_ms: u64) -> Duration {
        let mut now = from;
        for _ in 0..reads {
            now += Duration::from_millis(every_ms) + pacer.record(now, [250_000; 4].into_iter());
        }
        now - from
    }

    /// Without pacing, listeners hear only the start and the end of an uploaded file.
    #[test]
    fn a_file_is_read_as_fast_as_it_plays() {
        let began = Instant::now();
        let took = read(&mut Pacer::new(began), began, 100, 0).as_millis();
        assert!((89_000..=90_000).contains(&took), "{took} ms for 100 s");
    }

    #[test]
    fn live_source_is_never_throttled() {
        let began = Instant::now();
        let mut pacer = Pacer::new(began);
        assert_eq!(read(&mut pacer, began, 100_000, 996).as_millis(), 99_600_000, "a slightly fast clock is tolerated");
        // After a network stall, 30 s of audio arrive at once.
        let later = began + Duration::from_secs(200_000);
        assert_eq!(read(&mut pacer, later, 30, 0), Duration::ZERO);
    }

    #[test]
    fn reconnected_source_may_catch_up_at_once() {
        let began = Instant::now();
        let mut pacer = Pacer::new(began);
        pacer.allow_catch_up();
        assert_eq!(read(&mut pacer, began, 30, 0), Duration::ZERO);
        assert!(read(&mut pacer, began, 100, 0) > Duration::from_secs(70), "the catch-up allowance is limited");
    }

    /// If a stream arrives in 10 s segments and is not smoothed, players underrun between segments.
    #[test]
    fn segmented_input_is_read_evenly() {
        let began = Instant::now();
        let mut pacer = Pacer::even(began, Duration::from_secs(5));
        assert_eq!(read(&mut pacer, began, 5, 0), Duration::ZERO, "the first 5 s are read at once");
        let waits: Vec<_> =
            (5..30).map(|second| read(&mut pacer, began + Duration::from_secs(second - 5), 1, 0).as_millis()).collect();
        assert!(waits.iter().all(|wait| (850..=1_000).contains(wait)), "{waits:?}");
    }

    #[test]
    fn absurd_frame_durations_do_not_stall_the_source() {
        let began = Instant::now();
        let mut pacer = Pacer::new(began);
        assert_eq!(pacer.record(began, [u32::MAX].into_iter()), Duration::ZERO);
        assert_eq!(pacer.record(began, std::iter::repeat_n(u32::MAX, 1_000)), Duration::from_secs(4));
        assert_eq!(pacer.record(began + Duration::from_secs(9), std::iter::repeat_n(0, 1_000)), Duration::ZERO);
    }
}
