//! Rate-limits log messages that remote clients can trigger.

use std::{
    sync::Mutex,
    time::{Duration, Instant},
};

/// Minimum interval between two messages of one throttle.
const EVERY: Duration = Duration::from_secs(10);

/// Allows one log message every 10 seconds.
#[derive(Debug, Default)]
pub struct Seldom {
    told: Mutex<Option<Instant>>,
}

impl Seldom {
    /// Returns whether the message may be logged now. If so, starts the next interval.
    pub fn is_due(&self) -> bool {
        let mut told = self.told.lock().expect("the throttle's lock is not poisoned");
        let is_due = told.is_none_or(|at| at.elapsed() >= EVERY);
        if is_due {
            *told = Some(Instant::now());
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_told_once_in_a_while() {
        let seldom = Seldom::default();
        assert!(seldom.is_due() && !seldom.is_due());
    }
}

//~ EVERY>INTERVAL Seldom>LogThrottle seldom>throttle told>last_logged it_is_told_once_in_a_while>second_message_within_the_interval_is_suppressed
