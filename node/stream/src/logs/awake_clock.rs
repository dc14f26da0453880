//! A clock that stops while the process is paused (SIGSTOP, VM migration, CPU starvation).
//!
//! Idle times of sources and mounts use this clock, so that a pause of this node is not mistaken for a dead source.

use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

/// The clock is read at least every `chunk_clock::TICK`. Time beyond this limit between two readings counts as a pause.
/// The limit exceeds the scheduling delay of a busy machine, and is small compared with the timeouts that use the
/// clock.
const STEP_MAX: Duration = Duration::from_millis(500);

/// Measures the time during which the process was running. Cheap to clone.
#[derive(Clone, Debug)]
pub struct AwakeClock(Arc<Mutex<Look>>);

/// The clock's state when it was last read.
#[derive(Clone, Copy, Debug)]
struct Look {
    at: Instant,
    awake: Duration,
    total: Duration,
}

impl Look {
    fn again(self, now: Instant) -> Self {
        let passed = now.saturating_duration_since(self.at);
        Self { at: now, awake: self.awake + passed.min(STEP_MAX), total: self.total + passed }
    }
}

impl Default for AwakeClock {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(Look { at: Instant::now(), awake: Duration::ZERO, total: Duration::ZERO })))
    }
}

impl AwakeClock {
    /// Time since the clock was created, excluding pauses. The clock must be read regularly, or it counts too little.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.look().awake
    }

    /// The time since the clock was made, including pauses. Listeners' buffers drain during those too.
    #[must_use]
    pub fn total(&self) -> Duration {
        self.look().total
    }

    fn look(&self) -> Look {
        let mut look = self.0.lock().expect("the clock lock is not poisoned");
        *look = look.again(Instant::now());
        *look
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_slept_does_not_count() {
        let mut look = Look { at: Instant::now(), awake: Duration::ZERO, total: Duration::ZERO };
        let began = look.at;
        for tick in 1..=16 {
            look = look.again(began + Duration::from_millis(125) * tick);
        }
        assert_eq!(look.awake, Duration::from_secs(2));
        look = look.again(look.at + Duration::from_secs(60));
        assert_eq!(look.awake, Duration::from_millis(2_500));
        assert_eq!(look.again(began).awake, look.awake, "time does not go back");
    }
}

//~ Look>Reading again>advance look#2>read look#3>reading look#7>reading passed>elapsed what_was_slept_does_not_count>pauses_are_not_counted
