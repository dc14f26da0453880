//! Time as this process was awake to live it. How long a source, or a mount, has been silent counts by what could be heard: after
//! a pause of the process (SIGSTOP, a virtual machine that moves, a machine with no time for it) nobody was silent.

use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

/// A clock that is looked at at least each `chunk_clock::TICK`; what passed beyond this between two looks was slept. More than
/// a busy machine's lateness, and little beside what is counted by it.
const STEP_MAX: Duration = Duration::from_millis(500);

/// The clock. Cheap to clone.
#[derive(Clone, Debug)]
pub struct AwakeClock(Arc<Mutex<Look>>);

/// The last look.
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
    /// How long the process was awake since the clock was made. Somebody has to ask all the time, or it counts too little.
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
        let mut look = self.0.lock().expect("nothing panics while it holds the clock");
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
