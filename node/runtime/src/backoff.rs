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
    most: Duration,
}

impl Backoff {
    /// Creates a backoff whose delay starts at `first` and doubles up to `max`.
    #[must_use]
    pub fn new(first: Duration, most: Duration) -> Self {
        Self { next: first, first, most }
    }

    /// Returns the current delay with jitter applied, and doubles the delay for the next call.
    pub fn step(&mut self) -> Duration {
        let step = self.next;
        self.next = step.saturating_mul(2).min(self.most);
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
    fn a_wait_is_between_half_and_whole() {
        let wait = Duration::from_secs(1);
        for _ in 0..1_000 {
            let jittered = jittered(wait);
            assert!((wait / 2..=wait).contains(&jittered), "{jittered:?}");
        }
    }

    #[test]
    fn doubles_up_to_the_bound_and_begins_anew() {
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_millis(300));
        for (least, most) in [(50, 100), (100, 200), (150, 300), (150, 300)] {
            let wait = backoff.step().as_millis();
            assert!((least..=most).contains(&wait), "{wait} is not within {least}..={most}");
        }
        backoff.reset();
        assert!(backoff.step() <= Duration::from_millis(100));
    }
}

//~ most>max least>min step#0>next_delay a_wait_is_between_half_and_whole>jitter_is_between_half_and_full_delay doubles_up_to_the_bound_and_begins_anew>delay_doubles_up_to_the_maximum_and_resets
