//! Limits how often a source that is off air tries to return, and notices its stalls.

use std::{sync::Arc, time::Duration};

use autoradio_placement::{
    deadline::{CHECK_INTERVAL, millis},
    takeover::SOURCE_STALLED_MS,
};
use tokio::time::Instant;

use crate::logs::{LiveMount, WaitingSource};

pub(super) fn as_stall(idle: Duration) -> Option<Duration> {
    (millis(idle) >= SOURCE_STALLED_MS).then_some(idle)
}

/// Exists while a source is off air.
pub(super) struct Standby {
    _counted: WaitingSource,
    /// On the clock that stops while the process is suspended.
    next_attempt: Duration,
    last_read: Instant,
}

impl Standby {
    pub(super) fn new(live: &Arc<LiveMount>, next_attempt: Duration) -> Self {
        Self { _counted: WaitingSource::new(live), next_attempt, last_read: Instant::now() }
    }

    /// Returns the time since the last read, if the source or this process has stalled.
    pub(super) fn note_read(&mut self) -> Option<Duration> {
        as_stall(std::mem::replace(&mut self.last_read, Instant::now()).elapsed())
    }

    pub(super) fn is_due(&self, now: Duration) -> bool {
        now >= self.next_attempt
    }

    pub(super) fn retry_later(&mut self, now: Duration) {
        self.next_attempt = now + CHECK_INTERVAL;
    }
}
