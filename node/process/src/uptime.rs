//! Since when a node runs, and whether it is ready.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use jiff::{SignedDuration, Timestamp};

/// Since when a node runs, and whether it is ready. Cheap to clone, all clones are one.
#[derive(Clone, Debug)]
pub struct Life {
    started: Instant,
    started_at: Timestamp,
    ready: Arc<AtomicBool>,
}

impl Default for Life {
    /// Begins now, unready.
    fn default() -> Self {
        Self { started: Instant::now(), started_at: Timestamp::now(), ready: Arc::default() }
    }
}

impl Life {
    /// Says whether the fronts are bound and the node has caught up.
    pub fn set_ready(&self, ready: bool) {
        self.ready.store(ready, Ordering::Relaxed);
    }

    /// What [`Life::set_ready`] was told last.
    #[must_use]
    pub fn ready(&self) -> bool {
        self.ready.load(Ordering::Relaxed)
    }

    /// How long the node has run.
    #[must_use]
    pub fn uptime(&self) -> Duration {
        self.started.elapsed()
    }

    /// When the node started.
    #[must_use]
    pub fn started_at(&self) -> Timestamp {
        start(self.started_at, Timestamp::now(), self.uptime())
    }
}

/// When something began that has run for `uptime`: what the clock said then, unless it was wrong, and by days at that. Those
/// who watch for restarts need the same answer every time, and a machine that slept has run for less than has passed.
fn start(said: Timestamp, now: Timestamp, uptime: Duration) -> Timestamp {
    const CLOCK_WRONG: SignedDuration = SignedDuration::from_hours(7 * 24);
    let counted = now - uptime;
    if counted.duration_since(said).abs() < CLOCK_WRONG { said } else { counted }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_started_with_a_wrong_clock_does_not_say_so_for_ever() {
        let at = |text: &str| text.parse::<Timestamp>().unwrap();
        let (now, hour) = (at("2026-12-10T12:00:00Z"), Duration::from_secs(3_600));
        assert_eq!(start(at("2026-12-10T11:00:02Z"), now, hour), at("2026-12-10T11:00:02Z"));
        assert_eq!(start(at("2026-12-09T11:00:00Z"), now, hour), at("2026-12-09T11:00:00Z"), "it slept for a day");
        for wrong in ["2099-01-01T00:00:00Z", "1970-01-01T00:00:05Z"] {
            assert_eq!(start(at(wrong), now, hour), at("2026-12-10T11:00:00Z"));
        }
    }
}
