//! Tracks whether a connection is busy or idle, for eviction. The state is one atomic word because every request
//! updates it.

use std::sync::atomic::{
    AtomicU64, AtomicUsize,
    Ordering::{Relaxed, SeqCst},
};

use tokio::sync::Notify;

use super::network_prefix::NetworkPrefix;

/// State of a connection that was evicted or has closed.
const CLOSED: usize = usize::MAX;
/// Flag: an eviction scan found the connection busy and removed it from the idle list.
const UNLISTED: usize = 1;
/// Flag: a request has completed since the last eviction scan.
const RECENTLY_ACTIVE: usize = 2;
/// Flag: the connection is exempt from eviction.
const PINNED: usize = 4;
/// Added for each request in flight. The count occupies the bits above [`PINNED`].
const ONE_REQUEST: usize = 8;

/// The activity state of one admitted connection.
#[derive(Debug)]
pub(super) struct Slot {
    state: AtomicUsize,
    /// Total number of requests started.
    requests_started: AtomicUsize,
    /// The client's network, or `None` if the connection has no IP address.
    pub(super) prefix: Option<NetworkPrefix>,
    /// Position in the idle list, or 0 if unlisted. Changed only while the table is locked.
    pub(super) order: AtomicU64,
    eviction: Notify,
}

/// The result of trying to evict a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EvictOutcome {
    /// The connection was idle and has been notified to close.
    Evicted,
    /// The connection has a request in flight or is pinned.
    Busy,
    /// The connection was active recently. The next attempt evicts it if it stays idle.
    RecentlyActive,
}

impl Slot {
    pub(super) fn new(prefix: Option<NetworkPrefix>) -> Self {
        Self {
            state: AtomicUsize::new(0),
            requests_started: AtomicUsize::new(0),
            prefix,
            order: AtomicU64::new(0),
            eviction: Notify::new(),
        }
    }

    fn change(&self, change: impl FnMut(usize) -> Option<usize>) -> Option<usize> {
        let mut change = change;
        self.state.try_update(SeqCst, SeqCst, |state| if state == CLOSED { None } else { change(state) }).ok()
    }

    /// Starts a request. Returns the number of requests now in flight, or `None` if the connection was evicted.
    pub(super) fn begin(&self) -> Option<usize> {
        let before = self.change(|state| Some(state + ONE_REQUEST))?;
        self.requests_started.fetch_add(1, Relaxed);
        Some(before / ONE_REQUEST + 1)
    }

    /// Ends a request. Returns whether the connection must go back on the idle list.
    pub(super) fn end(&self) -> bool {
        let before = self.change(|state| Some((state - ONE_REQUEST) | RECENTLY_ACTIVE));
        before.is_some_and(|before| before - ONE_REQUEST < PINNED && before & UNLISTED != 0)
    }

    /// Exempts the connection from eviction. Returns false if it was already evicted.
    pub(super) fn pin(&self) -> bool {
        self.change(|state| Some(state | PINNED)).is_some()
    }

    pub(super) fn is_pinned(&self) -> bool {
        let state = self.state.load(Relaxed);
        state != CLOSED && state & PINNED != 0
    }

    /// Clears [`UNLISTED`] if the connection is idle. Returns whether the caller must put it back on the idle list.
    pub(super) fn try_relist(&self) -> bool {
        self.change(|state| (state < PINNED && state & UNLISTED != 0).then_some(state & !UNLISTED)).is_some()
    }

    /// Evicts the connection unless it is busy, pinned or recently active.
    pub(super) fn try_evict(&self) -> EvictOutcome {
        let before = self.change(|state| {
            Some(match state {
                PINNED.. => state | UNLISTED,
                _ if state & RECENTLY_ACTIVE != 0 => state & !RECENTLY_ACTIVE,
                _ => CLOSED,
            })
        });
        match before {
            Some(PINNED..) | None => EvictOutcome::Busy,
            Some(before) if before & RECENTLY_ACTIVE != 0 => EvictOutcome::RecentlyActive,
            Some(_) => {
                self.eviction.notify_one();
                EvictOutcome::Evicted
            }
        }
    }

    /// Marks the connection as closed. Returns whether it had been evicted.
    pub(super) fn close(&self) -> bool {
        self.state.swap(CLOSED, SeqCst) == CLOSED
    }

    /// Waits until the connection is evicted.
    pub(super) async fn evicted(&self) {
        self.eviction.notified().await;
    }

    /// Returns the number of requests in flight and the total number started.
    pub(super) fn request_counts(&self) -> (usize, usize) {
        let state = self.state.load(Relaxed);
        (if state == CLOSED { 0 } else { state / ONE_REQUEST }, self.requests_started.load(Relaxed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_slot_is_evicted_and_busy_slot_is_not() {
        let slot = Slot::new(None);
        assert_eq!((slot.begin(), slot.begin()), (Some(1), Some(2)));
        assert_eq!(slot.try_evict(), EvictOutcome::Busy);
        assert!(!slot.end(), "one request is still in flight");
        assert!(slot.end() && slot.try_relist() && !slot.try_relist(), "the slot is relisted only once");
        assert_eq!((slot.try_evict(), slot.try_evict()), (EvictOutcome::RecentlyActive, EvictOutcome::Evicted));
        assert_eq!((slot.begin(), slot.pin(), slot.end()), (None, false, false), "the slot is already evicted");
        assert!(slot.close());
    }

    #[test]
    fn pinned_slot_is_never_evicted() {
        let slot = Slot::new(None);
        assert!(slot.pin() && slot.is_pinned());
        assert_eq!(slot.try_evict(), EvictOutcome::Busy);
        assert_eq!(slot.begin(), Some(1));
        assert!(!slot.end() && !slot.try_relist(), "a pinned slot does not return to the idle list");
        assert!(!slot.close() && !slot.is_pinned());
    }
}
