//! Tracks whether a connection is busy or idle, for eviction. The state is one atomic word because every request
//! updates it.

use std::sync::atomic::{
    AtomicU64, AtomicUsize,
    Ordering::{Relaxed, SeqCst},
};

use tokio::sync::Notify;

use super::network_prefix::Block;

/// State of a connection that was evicted or has closed.
const GONE: usize = usize::MAX;
/// Flag: an eviction scan found the connection busy and removed it from the idle list.
const PASSED: usize = 1;
/// Flag: a request has completed since the last eviction scan.
const STIRRED: usize = 2;
/// Flag: the connection is exempt from eviction.
const STAYS: usize = 4;
/// Added for each request in flight. The count occupies the bits above [`PINNED`].
const ONE: usize = 8;

/// The activity state of one admitted connection.
#[derive(Debug)]
pub(super) struct Seat {
    state: AtomicUsize,
    /// Total number of requests started.
    begun: AtomicUsize,
    /// The client's network, or `None` if the connection has no IP address.
    pub(super) block: Option<Block>,
    /// Position in the idle list, or 0 if unlisted. Changed only while the table is locked.
    pub(super) order: AtomicU64,
    told: Notify,
}

/// The result of trying to evict a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// The connection was idle and has been notified to close.
    Goes,
    /// The connection has a request in flight or is pinned.
    Works,
    /// The connection was active recently. The next attempt evicts it if it stays idle.
    Stirred,
}

impl Seat {
    pub(super) fn new(block: Option<Block>) -> Self {
        Self {
            state: AtomicUsize::new(0),
            begun: AtomicUsize::new(0),
            block,
            order: AtomicU64::new(0),
            told: Notify::new(),
        }
    }

    fn change(&self, change: impl FnMut(usize) -> Option<usize>) -> Option<usize> {
        let mut change = change;
        self.state.fetch_update(SeqCst, SeqCst, |state| if state == GONE { None } else { change(state) }).ok()
    }

    /// Starts a request. Returns the number of requests now in flight, or `None` if the connection was evicted.
    pub(super) fn begin(&self) -> Option<usize> {
        let before = self.change(|state| Some(state + ONE))?;
        self.begun.fetch_add(1, Relaxed);
        Some(before / ONE + 1)
    }

    /// Ends a request. Returns whether the connection must go back on the idle list.
    pub(super) fn end(&self) -> bool {
        let before = self.change(|state| Some((state - ONE) | STIRRED));
        before.is_some_and(|before| before - ONE < STAYS && before & PASSED != 0)
    }

    /// Exempts the connection from eviction. Returns false if it was already evicted.
    pub(super) fn stay(&self) -> bool {
        self.change(|state| Some(state | STAYS)).is_some()
    }

    pub(super) fn stays(&self) -> bool {
        let state = self.state.load(Relaxed);
        state != GONE && state & STAYS != 0
    }

    /// Clears [`UNLISTED`] if the connection is idle. Returns whether the caller must put it back on the idle list.
    pub(super) fn is_back(&self) -> bool {
        self.change(|state| (state < STAYS && state & PASSED != 0).then_some(state & !PASSED)).is_some()
    }

    /// Evicts the connection unless it is busy, pinned or recently active.
    pub(super) fn ask(&self) -> Answer {
        let before = self.change(|state| {
            Some(match state {
                STAYS.. => state | PASSED,
                _ if state & STIRRED != 0 => state & !STIRRED,
                _ => GONE,
            })
        });
        match before {
            Some(STAYS..) | None => Answer::Works,
            Some(before) if before & STIRRED != 0 => Answer::Stirred,
            Some(_) => {
                self.told.notify_one();
                Answer::Goes
            }
        }
    }

    /// Marks the connection as closed. Returns whether it had been evicted.
    pub(super) fn leave(&self) -> bool {
        self.state.swap(GONE, SeqCst) == GONE
    }

    /// Waits until the connection is evicted.
    pub(super) async fn told(&self) {
        self.told.notified().await;
    }

    /// Returns the number of requests in flight and the total number started.
    pub(super) fn work(&self) -> (usize, usize) {
        let state = self.state.load(Relaxed);
        (if state == GONE { 0 } else { state / ONE }, self.begun.load(Relaxed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_that_does_nothing_goes_and_one_at_work_stays() {
        let seat = Seat::new(None);
        assert_eq!((seat.begin(), seat.begin()), (Some(1), Some(2)));
        assert_eq!(seat.ask(), Answer::Works);
        assert!(!seat.end(), "one request is still in flight");
        assert!(seat.end() && seat.is_back() && !seat.is_back(), "the slot is relisted only once");
        assert_eq!((seat.ask(), seat.ask()), (Answer::Stirred, Answer::Goes));
        assert_eq!((seat.begin(), seat.stay(), seat.end()), (None, false, false), "the slot is already evicted");
        assert!(seat.leave());
    }

    #[test]
    fn one_that_may_stay_is_never_told_to_go() {
        let seat = Seat::new(None);
        assert!(seat.stay() && seat.stays());
        assert_eq!(seat.ask(), Answer::Works);
        assert_eq!(seat.begin(), Some(1));
        assert!(!seat.end() && !seat.is_back(), "a pinned slot does not return to the idle list");
        assert!(!seat.leave() && !seat.stays());
    }
}

//~ GONE>CLOSED PASSED>UNLISTED STIRRED>RECENTLY_ACTIVE STAYS>PINNED ONE>ONE_REQUEST Seat>Slot seat>slot begun>requests_started block>prefix told#0>eviction told#3>evicted Answer>EvictOutcome Goes>Evicted Works>Busy Stirred>RecentlyActive stay>pin stays>is_pinned is_back>try_relist ask>try_evict leave>close work>request_counts one_that_does_nothing_goes_and_one_at_work_stays>idle_slot_is_evicted_and_busy_slot_is_not one_that_may_stay_is_never_told_to_go>pinned_slot_is_never_evicted
