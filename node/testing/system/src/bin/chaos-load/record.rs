//! Records the operations of all clients against one clock.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::{Instant, SystemTime, UNIX_EPOCH},
};

use autoradio_check::{LockHold, Op, TimeUs, Value};

const UNPOISONED: &str = "the history's lock is not poisoned";

/// The history of all clients. Clones share the same history.
#[derive(Clone)]
pub(crate) struct Recorder {
    begun: Instant,
    begun_unix_ms: u64,
    history: Arc<Mutex<Vec<Op>>>,
    holds: Arc<Mutex<Vec<LockHold>>>,
    values: Arc<AtomicU64>,
}

impl Recorder {
    pub(crate) fn new() -> Self {
        let unix = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Self {
            begun: Instant::now(),
            begun_unix_ms: u64::try_from(unix.as_millis()).unwrap_or(u64::MAX),
            history: Arc::default(),
            holds: Arc::default(),
            values: Arc::new(AtomicU64::new(1)),
        }
    }

    pub(crate) fn now_us(&self) -> TimeUs {
        u64::try_from(self.begun.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Converts a Unix time to the history's clock. Returns `None` for a time before the start.
    pub(crate) fn since_start_us(&self, unix_ms: u64) -> Option<TimeUs> {
        Some(unix_ms.checked_sub(self.begun_unix_ms)? * 1_000)
    }

    /// Returns a unique value to write.
    pub(crate) fn fresh(&self) -> Value {
        self.values.fetch_add(1, Ordering::Relaxed)
    }

    pub(crate) fn push(&self, op: Op) {
        self.history.lock().expect(UNPOISONED).push(op);
    }

    pub(crate) fn hold(&self, hold: LockHold) {
        self.holds.lock().expect(UNPOISONED).push(hold);
    }

    pub(crate) fn holds(&self) -> Vec<LockHold> {
        self.holds.lock().expect(UNPOISONED).clone()
    }

    pub(crate) fn history(&self) -> Vec<Op> {
        self.history.lock().expect(UNPOISONED).clone()
    }
}
