//! Counts and limits the watches on this node. The counts appear in `/metrics`.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

/// Limits the number of watches, and the size of their keys, across all streams.
#[derive(Debug)]
pub struct WatchLimits {
    watches_max: usize,
    /// Maximum total size of the watched keys.
    bytes_max: usize,
    streams: AtomicUsize,
    watches: AtomicUsize,
    bytes: AtomicUsize,
}

/// Permit for one stream or watch. It counts against the limit until it is dropped.
#[derive(Debug)]
pub(super) struct WatchPermit {
    limits: Arc<WatchLimits>,
    counter: fn(&WatchLimits) -> &AtomicUsize,
    bytes: usize,
}

impl WatchLimits {
    pub(super) fn new(watches_max: usize, bytes_max: usize) -> Self {
        let none = AtomicUsize::default;
        Self { watches_max, bytes_max, streams: none(), watches: none(), bytes: none() }
    }

    /// The current numbers of streams and of watches.
    #[must_use]
    pub fn counts(&self) -> (usize, usize) {
        (self.streams.load(Relaxed), self.watches.load(Relaxed))
    }

    /// Counts a stream. Streams need no limit here, because the client port already limits requests.
    pub(super) fn stream(self: &Arc<Self>) -> WatchPermit {
        self.streams.fetch_add(1, Relaxed);
        WatchPermit { limits: self.clone(), counter: |limits| &limits.streams, bytes: 0 }
    }

    /// Admits a watch whose keys have `bytes` bytes. `None` if either limit would be exceeded.
    pub(super) fn watch(self: &Arc<Self>, bytes: usize) -> Option<WatchPermit> {
        let one_more = |watches: usize| (watches < self.watches_max).then_some(watches + 1);
        self.watches.try_update(Relaxed, Relaxed, one_more).ok()?;
        // If the keys exceed the size limit, dropping this permit decrements the watch count again.
        let mut permit = WatchPermit { limits: self.clone(), counter: |limits| &limits.watches, bytes: 0 };
        let more = |all: usize| all.checked_add(bytes).filter(|all| *all <= self.bytes_max);
        self.bytes.try_update(Relaxed, Relaxed, more).ok()?;
        permit.bytes = bytes;
        Some(permit)
    }
}

impl Drop for WatchPermit {
    fn drop(&mut self) {
        (self.counter)(&self.limits).fetch_sub(1, Relaxed);
        self.limits.bytes.fetch_sub(self.bytes, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watches_are_limited_and_permits_are_released() {
        let limits = Arc::new(WatchLimits::new(2, 100));
        let (stream, first, second) = (limits.stream(), limits.watch(10), limits.watch(10));
        assert!(first.is_some() && second.is_some() && limits.watch(10).is_none());
        assert_eq!(limits.counts(), (1, 2));
        drop(first);
        // Without this limit, ten thousand watches with one-megabyte keys would exhaust the node's memory.
        assert!(limits.watch(91).is_none() && limits.watch(90).is_some());
        drop((stream, second));
        assert_eq!((limits.counts(), limits.bytes.load(Relaxed)), ((0, 0), 0));
    }
}
