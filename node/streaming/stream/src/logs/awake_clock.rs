//! A clock that stops while the process is paused (SIGSTOP, VM migration, CPU starvation).
//!
//! Idle times of sources and mounts use this clock, so that a pause of this node is not mistaken for a dead source.

use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

/// The maximum amount by which the clock advances between two readings. Any additional time counts as a pause. The
/// clock is read at least every `chunk_clock::TICK`. This limit is longer than the scheduling delay of a busy machine,
/// but short compared with the timeouts that use the clock.
const STEP_MAX: Duration = Duration::from_millis(500);

/// Measures the time during which the process was running. Cheap to clone.
#[derive(Clone, Debug)]
pub struct AwakeClock(Arc<Mutex<Reading>>);

/// The clock's state when it was last read.
#[derive(Clone, Copy, Debug)]
struct Reading {
    at: Instant,
    awake: Duration,
    total: Duration,
}

impl Reading {
    fn advance(self, now: Instant) -> Self {
        let elapsed = now.saturating_duration_since(self.at);
        Self { at: now, awake: self.awake + elapsed.min(STEP_MAX), total: self.total + elapsed }
    }
}

impl Default for AwakeClock {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(Reading { at: Instant::now(), awake: Duration::ZERO, total: Duration::ZERO })))
    }
}

impl AwakeClock {
    /// Time since the clock was created, excluding pauses. The clock must be read regularly, or it counts too little.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.read().awake
    }

    /// The time since the clock was created, including pauses. Listeners' buffers keep draining during a pause.
    #[must_use]
    pub fn total(&self) -> Duration {
        self.read().total
    }

    /// The sum of all pauses.
    pub(crate) fn paused(&self) -> Duration {
        let reading = self.read();
        reading.total.saturating_sub(reading.awake)
    }

    fn read(&self) -> Reading {
        let mut reading = self.0.lock().expect("the clock lock is not poisoned");
        *reading = reading.advance(Instant::now());
        *reading
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_are_not_counted() {
        let mut reading = Reading { at: Instant::now(), awake: Duration::ZERO, total: Duration::ZERO };
        let began = reading.at;
        for tick in 1..=16 {
            reading = reading.advance(began + Duration::from_millis(125) * tick);
        }
        assert_eq!(reading.awake, Duration::from_secs(2));
        reading = reading.advance(reading.at + Duration::from_secs(60));
        assert_eq!(reading.awake, Duration::from_millis(2_500));
        assert_eq!(reading.advance(began).awake, reading.awake, "time does not go back");
    }
}
