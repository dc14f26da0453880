//! How fast a counter grows.

use std::{collections::VecDeque, time::Duration};

/// The averaging window. The HTTP server writes to listeners about once per second.
const RATE_WINDOW: Duration = Duration::from_secs(5);
/// Maximum samples kept. At one sample per second, this is more than the window needs.
const MAX_SAMPLES: usize = 64;

/// Computes the rate of a monotonic counter.
#[derive(Debug, Default)]
pub(crate) struct RateMeter {
    samples: VecDeque<(Duration, u64)>,
}

impl RateMeter {
    /// Records the counter's value at `now` (measured from any fixed time) and returns its growth per second over the
    /// window.
    pub(crate) fn rate(&mut self, now: Duration, value: u64) -> u64 {
        // Keep the last sample from before the window, so that the average covers the whole window.
        while self.samples.get(1).is_some_and(|(at, _)| *at + RATE_WINDOW <= now) || self.samples.len() >= MAX_SAMPLES {
            self.samples.pop_front();
        }
        self.samples.push_back((now, value));
        let Some((then, before)) = self.samples.front() else { return 0 };
        let passed_ms = now.saturating_sub(*then).as_millis();
        let grown = u128::from(value.saturating_sub(*before)) * 1_000;
        u64::try_from(grown.checked_div(passed_ms).unwrap_or(0)).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_is_over_the_window() {
        let mut meter = RateMeter::default();
        let mut second = |s: u64, value| meter.rate(Duration::from_secs(s), value);
        assert_eq!(second(0, 1_000), 0, "a rate needs two samples");
        assert_eq!(second(1, 3_000), 2_000);
        for s in 2..=9 {
            second(s, 3_000);
        }
        assert_eq!(second(10, 3_000), 0, "the burst is out of the window");
        assert_eq!(second(11, 8_000), 1_000, "over five seconds, not one");
        assert_eq!(second(12, 0), 0, "a counter that fell gives nothing");
    }

    #[test]
    fn calls_too_often_are_bounded() {
        let mut meter = RateMeter::default();
        for i in 0..10_000 {
            meter.rate(Duration::from_millis(i / 10), i);
        }
        assert!(meter.samples.len() <= MAX_SAMPLES);
    }
}
