//! Counts and limits the watches on this node. The counts appear in `/metrics`.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

/// Limits the number of watches, and the size of their keys, across all streams.
#[derive(Debug)]
pub struct WatchLimits {
    most: usize,
    /// Maximum total size of the watched keys.
    most_bytes: usize,
    streams: AtomicUsize,
    watches: AtomicUsize,
    bytes: AtomicUsize,
}

/// Counts one stream or watch until it is dropped.
#[derive(Debug)]
pub(super) struct Taken {
    room: Arc<WatchLimits>,
    of: fn(&WatchLimits) -> &AtomicUsize,
    bytes: usize,
}

impl WatchLimits {
    pub(super) fn new(most: usize, most_bytes: usize) -> Self {
        let none = AtomicUsize::default;
        Self { most, most_bytes, streams: none(), watches: none(), bytes: none() }
    }

    /// The current numbers of streams and of watches.
    #[must_use]
    pub fn taken(&self) -> (usize, usize) {
        (self.streams.load(Relaxed), self.watches.load(Relaxed))
    }

    /// Counts a stream. Streams need no limit here, because the client port already limits requests.
    pub(super) fn stream(self: &Arc<Self>) -> Taken {
        self.streams.fetch_add(1, Relaxed);
        Taken { room: self.clone(), of: |room| &room.streams, bytes: 0 }
    }

    /// Admits a watch whose keys have `bytes` bytes. `None` if either limit would be exceeded.
    pub(super) fn watch(self: &Arc<Self>, bytes: usize) -> Option<Taken> {
        let one_more = |watches: usize| (watches < self.most).then_some(watches + 1);
        self.watches.fetch_update(Relaxed, Relaxed, one_more).ok()?;
        // Dropping this releases the count again if the keys do not fit.
        let mut taken = Taken { room: self.clone(), of: |room| &room.watches, bytes: 0 };
        let more = |all: usize| all.checked_add(bytes).filter(|all| *all <= self.most_bytes);
        self.bytes.fetch_update(Relaxed, Relaxed, more).ok()?;
        taken.bytes = bytes;
        Some(taken)
    }
}

impl Drop for Taken {
    fn drop(&mut self) {
        (self.of)(&self.room).fetch_sub(1, Relaxed);
        self.room.bytes.fetch_sub(self.bytes, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watches_are_bounded_and_places_come_back() {
        let room = Arc::new(WatchLimits::new(2, 100));
        let (stream, first, second) = (room.stream(), room.watch(10), room.watch(10));
        assert!(first.is_some() && second.is_some() && room.watch(10).is_none());
        assert_eq!(room.taken(), (1, 2));
        drop(first);
        // Without this limit, ten thousand watches with one-megabyte keys would exhaust the node's memory.
        assert!(room.watch(91).is_none() && room.watch(90).is_some());
        drop((stream, second));
        assert_eq!((room.taken(), room.bytes.load(Relaxed)), ((0, 0), 0));
    }
}

//~ most>watches_max most_bytes>bytes_max Taken>WatchPermit room>limits of>counter taken#0>counts taken#1>permit watches_are_bounded_and_places_come_back>watches_are_limited_and_permits_are_released
