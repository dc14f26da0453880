//! Buffers the watch responses that clients have not read yet, with one limit for the whole node.
//!
//! Buffered values stay in memory even after the store has compacted them. When the limit is exceeded, the stream with
//! the largest buffer is ended, and its client resumes from its last revision.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, MutexGuard, Weak,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    task::Poll,
};

use autoradio_proto::etcd::etcdserverpb::WatchResponse;
use bytes::Bytes;
use prost::Message;

use super::{
    limits::WAITING_BYTES_MAX,
    message_bytes::{MessageBytes, field_len},
};

/// The protobuf field number of the events in [`WatchResponse`]. It is the last field.
const EVENTS: u32 = 11;

/// All watch buffers of a node. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct WatchBuffers {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    most: usize,
    /// The total bytes in all buffers.
    bytes: AtomicUsize,
    all: Mutex<Listed>,
}

#[derive(Debug, Default)]
struct Listed {
    next: u64,
    held: BTreeMap<u64, Weak<Mutex<Held>>>,
}

#[derive(Debug, Default)]
struct Held {
    parts: MessageBytes,
    bytes: usize,
    /// Whether the buffer was emptied to make room. Any further response would leave a gap in the stream.
    is_cut: bool,
}

impl Held {
    /// Sets this buffer's size, adjusts `all` to match and returns the new total. Both change under this buffer's lock,
    /// so they stay consistent.
    fn count(&mut self, bytes: usize, all: &AtomicUsize) -> usize {
        let before = std::mem::replace(&mut self.bytes, bytes);
        if bytes >= before {
            all.fetch_add(bytes - before, Relaxed) + (bytes - before)
        } else {
            all.fetch_sub(before - bytes, Relaxed) - (before - bytes)
        }
    }
}

const UNPOISONED: &str = "the watch buffer lock is not poisoned";

impl Default for WatchBuffers {
    fn default() -> Self {
        Self::new(WAITING_BYTES_MAX)
    }
}

impl WatchBuffers {
    /// An empty set of buffers that may hold `bytes_max` bytes in total.
    fn new(most: usize) -> Self {
        Self { inner: Arc::new(Inner { most, bytes: AtomicUsize::new(0), all: Mutex::default() }) }
    }

    /// Creates the buffer for a new stream.
    pub(super) fn open(&self) -> WatchBuffer {
        let held = Arc::new(Mutex::new(Held::default()));
        let mut all = self.inner.all.lock().expect(UNPOISONED);
        let number = all.next;
        all.next += 1;
        all.held.insert(number, Arc::downgrade(&held));
        WatchBuffer { place: Arc::new(Place { number, outboxes: self.clone() }), held }
    }

    /// Evicts the largest buffer.
    fn make_room(&self) {
        let all: Vec<_> = self.inner.all.lock().expect(UNPOISONED).held.values().filter_map(Weak::upgrade).collect();
        let Some(most) = all.iter().max_by_key(|held| held.lock().expect(UNPOISONED).bytes) else { return };
        let mut held = most.lock().expect(UNPOISONED);
        let bytes = held.bytes;
        held.count(0, &self.inner.bytes);
        *held = Held { is_cut: true, ..Held::default() };
        drop(held);
        tracing::warn!(bytes, "closed a watch stream to free memory; its client reads too slowly");
    }
}

/// Keeps a buffer registered until its last clone is dropped.
#[derive(Debug)]
struct Place {
    number: u64,
    outboxes: WatchBuffers,
}

impl Drop for Place {
    fn drop(&mut self) {
        let inner = &self.outboxes.inner;
        let held = inner.all.lock().expect(UNPOISONED).held.remove(&self.number);
        // The upgrade succeeds, because the clone that is being dropped still holds the state.
        if let Some(held) = held.and_then(|held| held.upgrade()) {
            held.lock().expect(UNPOISONED).count(0, &inner.bytes);
        }
    }
}

/// The unread responses of one stream. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct WatchBuffer {
    // Declared first so that it is dropped first: its destructor reads `state`.
    place: Arc<Place>,
    held: Arc<Mutex<Held>>,
}

impl WatchBuffer {
    /// Appends a response. Its events are passed separately, already encoded.
    pub(super) fn push(&self, answer: &WatchResponse, events: &[&MessageBytes]) {
        debug_assert!(answer.events.is_empty(), "events are passed separately");
        let fields: usize = events.iter().map(|event| field_len(EVENTS, event.len())).sum();
        let (bytes, inner) = (answer.encoded_len() + fields, &self.place.outboxes.inner);
        let all = {
            let mut held = self.lock();
            if held.is_cut {
                return;
            }
            held.parts.put_grpc_head(bytes);
            held.parts.put(answer);
            for event in events {
                held.parts.put_field_head(EVENTS, event.len());
                held.parts.put_all(event);
            }
            let bytes = held.bytes + bytes;
            held.count(bytes, &inner.bytes)
        };
        if all > inner.most {
            self.place.outboxes.make_room();
        }
    }

    /// The next part to send.
    pub(super) fn pop(&self) -> Option<Bytes> {
        let mut held = self.lock();
        let part = held.parts.pop()?;
        // gRPC headers are not counted in `bytes`, so reset the count exactly once the buffer is empty.
        let left = if held.parts.is_empty() { 0 } else { held.bytes.saturating_sub(part.len()) };
        held.count(left, &self.place.outboxes.inner.bytes);
        Some(part)
    }

    /// The approximate number of buffered bytes.
    pub(super) fn bytes(&self) -> usize {
        self.lock().bytes
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lock().parts.is_empty()
    }

    /// Whether the buffer was evicted, in which case the stream must end.
    pub(super) fn is_cut(&self) -> bool {
        self.lock().is_cut
    }

    /// Waits until the connection has taken all buffered data. It registers no waker, because the response body polls
    /// the stream's task whenever the buffer is empty.
    pub(super) async fn taken(&self) {
        std::future::poll_fn(|_| if self.is_empty() { Poll::Ready(()) } else { Poll::Pending }).await;
    }

    fn lock(&self) -> MutexGuard<'_, Held> {
        self.held.lock().expect(UNPOISONED)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(bytes: usize) -> MessageBytes {
        let mut parts = MessageBytes::default();
        parts.put_bytes(&Bytes::from(vec![7; bytes]));
        parts
    }

    /// Otherwise a client that never reads could hold an unlimited amount of memory.
    #[test]
    fn the_stream_that_keeps_most_ends_when_all_keep_too_much() {
        let outboxes = WatchBuffers::new(30_000);
        let (large, small) = (outboxes.open(), outboxes.open());
        large.push(&WatchResponse::default(), &[&event(15_000)]);
        small.push(&WatchResponse::default(), &[&event(10_000)]);
        assert!(!large.is_cut() && !small.is_cut());
        small.push(&WatchResponse::default(), &[&event(3_000)]);
        assert!(!large.is_cut() && !small.is_cut());
        small.push(&WatchResponse::default(), &[&event(3_000)]);
        assert!(!large.is_cut() && small.is_cut() && small.is_empty(), "the largest buffer is evicted");
        small.push(&WatchResponse::default(), &[&event(5)]);
        assert!(small.is_empty(), "an evicted buffer accepts no more responses");
    }

    #[test]
    fn what_was_taken_and_what_is_gone_counts_no_more() {
        let outboxes = WatchBuffers::default();
        let (taken, gone) = (outboxes.open(), outboxes.open());
        for outbox in [&taken, &gone] {
            outbox.push(&WatchResponse { watch_id: 9, ..WatchResponse::default() }, &[&event(5_000), &event(70)]);
        }
        assert!(outboxes.inner.bytes.load(Relaxed) > 10_000);
        while taken.pop().is_some() {}
        drop(gone.clone());
        assert!(outboxes.inner.bytes.load(Relaxed) > 5_000, "dropping a clone does not release the buffer");
        drop(gone);
        assert_eq!(outboxes.inner.bytes.load(Relaxed), 0);
        assert_eq!(outboxes.inner.all.lock().unwrap().held.len(), 1);
    }
}

//~ most#0>bytes_max most#1>bytes_max most#3>largest Listed>Registry Held>BufferState held#0>buffers held#1>state held#6>state held#8>state held#13>state held#15>state held#20>state held#21>state held#29>state is_cut>is_evicted count>set_bytes Place>Registration place>registration outboxes>buffers outbox>buffer answer>response taken#0>drained the_stream_that_keeps_most_ends_when_all_keep_too_much>largest_buffer_is_evicted_when_the_total_is_exceeded what_was_taken_and_what_is_gone_counts_no_more>sent_and_dropped_buffers_are_no_longer_counted
