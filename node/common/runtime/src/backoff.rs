//! Exponential backoff for retries, with jitter so that nodes do not retry in lockstep.

use std::time::Duration;

/// Returns a random delay between half of `wait` and `wait`, so that nodes that failed together do not retry together.
#[must_use]
pub fn jittered(wait: Duration) -> Duration {
    let mut byte = [0; 1];
    // If the RNG fails, use the full delay: retrying late is safer than retrying early.
    match getrandom::fill(&mut byte) {
        Ok(()) => wait / 2 + wait * u32::from(byte[0]) / 510,
        Err(_) => wait,
    }
}

/// Exponential back-off with jitter.
#[derive(Clone, Debug)]
pub struct Backoff {
    next: Duration,
    first: Duration,
    max: Duration,
}

impl Backoff {
    /// Creates a backoff whose delay starts at `first` and doubles up to `max`.
    #[must_use]
    pub fn new(first: Duration, max: Duration) -> Self {
        Self { next: first, first, max }
    }

    /// Returns the current delay with jitter applied, and doubles the delay for the next call.
    pub fn next_delay(&mut self) -> Duration {
        let step = self.next;
        self.next = step.saturating_mul(2).min(self.max);
        jittered(step)
    }

    /// Returns to the initial delay. Call this after a success.
    pub fn reset(&mut self) {
        self.next = self.first;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jitter_is_between_half_and_full_delay() {
        let wait = Duration::from_secs(1);
        for _ in 0..1_000 {
            let jittered = jittered(wait);
            assert!((wait / 2..=wait).contains(&jittered), "{jittered:?}");
        }
    }

    #[test]
    fn delay_doubles_up_to_the_maximum_and_resets() {
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_millis(300));
        for (min, max) in [(50, 100), (100, 200), (150, 300), (150, 300)] {
            let wait = backoff.next_delay().as_millis();
            assert!((min..=max).contains(&wait), "{wait} is not within {min}..={max}");
        }
        backoff.reset();
        assert!(backoff.next_delay() <= Duration::from_millis(100));
    }
}
