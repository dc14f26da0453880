//! Limits how often a source that is off air tries to return.

use std::{sync::Arc, time::Duration};

use autoradio_placement::deadline::CHECK_INTERVAL;

use crate::logs::{LiveMount, WaitingSource};

/// A displaced source waits this long before it tries to return, so that its successor can make its claim.
const DISPLACED_DELAY: Duration = Duration::from_secs(1);

/// Exists while a source is off air. Its times are on the clock that stops while the process is suspended.
pub(super) struct Standby {
    _counted: WaitingSource,
    next_attempt: Duration,
}

impl Standby {
    pub(super) fn new(live: &Arc<LiveMount>, now: Duration) -> Self {
        Self { _counted: WaitingSource::new(live), next_attempt: now }
    }

    pub(super) fn displaced(live: &Arc<LiveMount>, now: Duration) -> Self {
        Self::new(live, now + DISPLACED_DELAY)
    }

    pub(super) fn is_due(&self, now: Duration) -> bool {
        now >= self.next_attempt
    }

    pub(super) fn retry_later(&mut self, now: Duration) {
        self.next_attempt = now + CHECK_INTERVAL;
    }
}
