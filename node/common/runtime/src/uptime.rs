//! A node's start time and readiness.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use jiff::{SignedDuration, Timestamp};

/// A node's start time and readiness. Clones are cheap and share the same state.
#[derive(Clone, Debug)]
pub struct Lifecycle {
    started: Instant,
    started_at: Timestamp,
    ready: Arc<AtomicBool>,
}

impl Default for Lifecycle {
    /// Starts counting now, in the not-ready state.
    fn default() -> Self {
        Self { started: Instant::now(), started_at: Timestamp::now(), ready: Arc::default() }
    }
}

impl Lifecycle {
    /// Records whether the node has bound its ports and caught up with the cluster.
    pub fn set_ready(&self, ready: bool) {
        self.ready.store(ready, Ordering::Relaxed);
    }

    /// Returns the value last passed to [`Lifecycle::set_ready`].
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
        start_time(self.started_at, Timestamp::now(), self.uptime())
    }
}

/// Returns the node's start time. This is the recorded time, because restart monitors need a stable value and `uptime`
/// excludes time in suspend. If the recorded time differs from `now - uptime` by a week or more, the clock was wrong at
/// startup, and `now - uptime` is returned instead.
fn start_time(recorded: Timestamp, now: Timestamp, uptime: Duration) -> Timestamp {
    const CLOCK_ERROR_MAX: SignedDuration = SignedDuration::from_hours(7 * 24);
    let computed = now - uptime;
    if computed.duration_since(recorded).abs() < CLOCK_ERROR_MAX { recorded } else { computed }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn start_time_from_a_wrong_clock_is_corrected() {
        let at = |text: &str| text.parse::<Timestamp>().unwrap();
        let (now, hour) = (at("2026-12-10T12:00:00Z"), Duration::from_secs(3_600));
        assert_eq!(start_time(at("2026-12-10T11:00:02Z"), now, hour), at("2026-12-10T11:00:02Z"));
        assert_eq!(
            start_time(at("2026-12-09T11:00:00Z"), now, hour),
            at("2026-12-09T11:00:00Z"),
            "suspended for a day"
        );
        for wrong in ["2099-01-01T00:00:00Z", "1970-01-01T00:00:05Z"] {
            assert_eq!(start_time(at(wrong), now, hour), at("2026-12-10T11:00:00Z"));
        }
    }
}
