//! Limits how often a source that is off air tries to return.

use std::{sync::Arc, time::Duration};

use autoradio_placement::deadline::CHECK_INTERVAL;

use crate::logs::{LiveMount, WaitingSource};

/// Exists while a source is off air.
pub(super) struct Standby {
    waiting: WaitingSource,
    /// On the clock that stops while the process is suspended.
    next_attempt: Duration,
}

impl Standby {
    pub(super) fn new(live: &Arc<LiveMount>, dj: &str, next_attempt: Duration) -> Self {
        Self { waiting: WaitingSource::new(live, dj), next_attempt }
    }

    pub(super) fn set_start(&mut self, start_ms: u64) {
        self.waiting.set_start(start_ms);
    }

    pub(super) fn set_silent(&mut self, is_silent: bool) {
        self.waiting.set_silent(is_silent);
    }

    pub(super) fn is_due(&self, now: Duration) -> bool {
        now >= self.next_attempt
    }

    pub(super) fn retry_later(&mut self, now: Duration) {
        self.next_attempt = now + CHECK_INTERVAL;
    }
}
