//! How fast a source is read: as fast as it plays. One that sends a file as fast as its line can would fill the logs faster than
//! anybody hears them, and its middle would be lost.

use std::time::{Duration, Instant};

/// What a source may be ahead of time: what it gathered while it connected, a segment of HLS. Listeners get it at once.
const AHEAD_US_MAX: i64 = 10_000_000;
/// What it may make up after its line stood still: as much as a log keeps.
const BEHIND_US_MAX: i64 = 40_000_000;
/// What one frame counts at most: a time code that jumps is no sound.
const FRAME_US_MAX: i64 = 2_000_000;
/// The longest wait: by what one read brings of the slowest streams.
const WAIT_US_MAX: i64 = 4_000_000;
/// Sound cards' clocks are not ours: one that is a two-hundredth faster is never held up.
const DRIFT: i64 = 200;

/// How far a source is ahead of time.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    ahead_us: i64,
    /// How far it may be.
    ahead_us_max: i64,
    /// By what part it may be faster.
    drift: i64,
    at: Instant,
}

impl Pace {
    /// For a source that begins now.
    #[must_use]
    pub fn new(now: Instant) -> Self {
        Self { ahead_us: 0, ahead_us_max: AHEAD_US_MAX, drift: DRIFT, at: now }
    }

    /// For one that may only be so far ahead of time, and is read evenly then though it comes in large pieces.
    #[must_use]
    pub fn even(now: Instant, ahead: Duration) -> Self {
        let ahead_us_max = i64::try_from(ahead.as_micros()).unwrap_or(i64::MAX).min(AHEAD_US_MAX);
        // Its reserve is what is ahead: read a little too fast, that would be gone within an hour.
        Self { ahead_us_max, drift: i64::MAX, ..Self::new(now) }
    }

    /// Lets it make up as much as one whose line stood still.
    pub fn make_up(&mut self) {
        self.ahead_us = -BEHIND_US_MAX;
    }

    /// Frames came that play so long, in microseconds; how long to wait before more is read. Frames that do not say how long they
    /// play are never waited for.
    pub fn take(&mut self, now: Instant, durations_us: impl Iterator<Item = u32>) -> Duration {
        let passed = i64::try_from(now.saturating_duration_since(self.at).as_micros()).unwrap_or(i64::MAX);
        let passed = passed.saturating_add(passed / self.drift);
        let plays: i64 = durations_us.map(|us| i64::from(us).min(FRAME_US_MAX)).sum();
        self.at = now;
        self.ahead_us = self.ahead_us.saturating_sub(passed).max(-BEHIND_US_MAX).saturating_add(plays);
        self.ahead_us = self.ahead_us.min(self.ahead_us_max + WAIT_US_MAX);
        Duration::from_micros(u64::try_from(self.ahead_us - self.ahead_us_max).unwrap_or(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads `reads` times a second's worth of frames, each `every_ms` after the one before or as soon as it may; how long it took.
    fn read(pace: &mut Pace, from: Instant, reads: u32, every_ms: u64) -> Duration {
        let mut now = from;
        for _ in 0..reads {
            now += Duration::from_millis(every_ms) + pace.take(now, [250_000; 4].into_iter());
        }
        now - from
    }

    /// Of a recording that was sent as a file, listeners heard the beginning and the end.
    #[test]
    fn a_file_is_read_as_fast_as_it_plays() {
        let began = Instant::now();
        let took = read(&mut Pace::new(began), began, 100, 0).as_millis();
        assert!((89_000..=90_000).contains(&took), "{took} ms for 100 s");
    }

    #[test]
    fn a_living_source_is_never_waited_for() {
        let began = Instant::now();
        let mut pace = Pace::new(began);
        assert_eq!(read(&mut pace, began, 100_000, 996).as_millis(), 99_600_000, "though its clock is fast");
        // Its line stood still, and half a minute comes at once.
        let later = began + Duration::from_secs(200_000);
        assert_eq!(read(&mut pace, later, 30, 0), Duration::ZERO);
    }

    #[test]
    fn who_comes_back_with_half_a_minute_is_read_at_once() {
        let began = Instant::now();
        let mut pace = Pace::new(began);
        pace.make_up();
        assert_eq!(read(&mut pace, began, 30, 0), Duration::ZERO);
        assert!(read(&mut pace, began, 100, 0) > Duration::from_secs(70), "and no more than that");
    }

    /// Players of a stream that came each ten seconds ran dry between two pieces.
    #[test]
    fn what_comes_in_pieces_is_read_evenly() {
        let began = Instant::now();
        let mut pace = Pace::even(began, Duration::from_secs(5));
        assert_eq!(read(&mut pace, began, 5, 0), Duration::ZERO, "who listens has something to begin with");
        let waits: Vec<_> =
            (5..30).map(|second| read(&mut pace, began + Duration::from_secs(second - 5), 1, 0).as_millis()).collect();
        assert!(waits.iter().all(|wait| (850..=1_000).contains(wait)), "{waits:?}");
    }

    #[test]
    fn what_says_nonsense_is_not_stopped_by_it() {
        let began = Instant::now();
        let mut pace = Pace::new(began);
        assert_eq!(pace.take(began, [u32::MAX].into_iter()), Duration::ZERO);
        assert_eq!(pace.take(began, std::iter::repeat_n(u32::MAX, 1_000)), Duration::from_secs(4));
        assert_eq!(pace.take(began + Duration::from_secs(9), std::iter::repeat_n(0, 1_000)), Duration::ZERO);
    }
}
