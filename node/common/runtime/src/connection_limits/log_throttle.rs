//! Rate-limits log messages that remote clients can trigger.

use std::{
    sync::Mutex,
    time::{Duration, Instant},
};

/// Minimum interval between two messages of one throttle.
const INTERVAL: Duration = Duration::from_secs(10);

/// Allows one log message every 10 seconds.
#[derive(Debug, Default)]
pub struct LogThrottle {
    last_logged: Mutex<Option<Instant>>,
}

impl LogThrottle {
    /// Returns whether the message may be logged now. If so, starts the next interval.
    pub fn is_due(&self) -> bool {
        let mut last_logged = self.last_logged.lock().expect("the throttle's lock is not poisoned");
        let is_due = last_logged.is_none_or(|at| at.elapsed() >= INTERVAL);
        if is_due {
            *last_logged = Some(Instant::now());
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn second_message_within_the_interval_is_suppressed() {
        let throttle = LogThrottle::default();
        assert!(throttle.is_due() && !throttle.is_due());
    }
}
