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
    limits::WATCH_BUFFER_BYTES_MAX,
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
    bytes_max: usize,
    /// The total bytes in all buffers.
    bytes: AtomicUsize,
    all: Mutex<Registry>,
}

#[derive(Debug, Default)]
struct Registry {
    next: u64,
    buffers: BTreeMap<u64, Weak<Mutex<BufferState>>>,
}

#[derive(Debug, Default)]
struct BufferState {
    parts: MessageBytes,
    bytes: usize,
    /// Whether the buffer's contents were discarded to free memory. No further response may be sent, because the client
    /// would miss the discarded ones.
    is_evicted: bool,
}

impl BufferState {
    /// Sets this buffer's size, adjusts the node's total in `all`, and returns the new total. Both counts change under
    /// this buffer's lock, so they stay consistent.
    fn set_bytes(&mut self, bytes: usize, all: &AtomicUsize) -> usize {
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
        Self::new(WATCH_BUFFER_BYTES_MAX)
    }
}

impl WatchBuffers {
    /// An empty set of buffers that may hold `bytes_max` bytes in total.
    fn new(bytes_max: usize) -> Self {
        Self { inner: Arc::new(Inner { bytes_max, bytes: AtomicUsize::new(0), all: Mutex::default() }) }
    }

    /// Creates the buffer for a new stream.
    pub(super) fn open(&self) -> WatchBuffer {
        let state = Arc::new(Mutex::new(BufferState::default()));
        let mut all = self.inner.all.lock().expect(UNPOISONED);
        let number = all.next;
        all.next += 1;
        all.buffers.insert(number, Arc::downgrade(&state));
        WatchBuffer { registration: Arc::new(Registration { number, buffers: self.clone() }), state }
    }

    /// Evicts the largest buffer.
    fn make_room(&self) {
        let all: Vec<_> = self.inner.all.lock().expect(UNPOISONED).buffers.values().filter_map(Weak::upgrade).collect();
        let Some(largest) = all.iter().max_by_key(|state| state.lock().expect(UNPOISONED).bytes) else { return };
        let mut state = largest.lock().expect(UNPOISONED);
        let bytes = state.bytes;
        state.set_bytes(0, &self.inner.bytes);
        *state = BufferState { is_evicted: true, ..BufferState::default() };
        drop(state);
        tracing::warn!(bytes, "closed a watch stream to free memory; its client reads too slowly");
    }
}

/// Keeps a buffer registered until its last clone is dropped.
#[derive(Debug)]
struct Registration {
    number: u64,
    buffers: WatchBuffers,
}

impl Drop for Registration {
    fn drop(&mut self) {
        let inner = &self.buffers.inner;
        let state = inner.all.lock().expect(UNPOISONED).buffers.remove(&self.number);
        // Upgrading the weak pointer succeeds, because the `WatchBuffer` that is being dropped still holds the state.
        if let Some(state) = state.and_then(|held| held.upgrade()) {
            state.lock().expect(UNPOISONED).set_bytes(0, &inner.bytes);
        }
    }
}

/// The unread responses of one stream. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct WatchBuffer {
    // Declared first so that it is dropped first: its destructor reads `state`.
    registration: Arc<Registration>,
    state: Arc<Mutex<BufferState>>,
}

impl WatchBuffer {
    /// Appends a response. Its events are passed separately, already encoded.
    pub(super) fn push(&self, response: &WatchResponse, events: &[&MessageBytes]) {
        debug_assert!(response.events.is_empty(), "events are passed separately");
        let fields: usize = events.iter().map(|event| field_len(EVENTS, event.len())).sum();
        let (bytes, inner) = (response.encoded_len() + fields, &self.registration.buffers.inner);
        let all = {
            let mut state = self.lock();
            if state.is_evicted {
                return;
            }
            state.parts.put_grpc_head(bytes);
            state.parts.put(response);
            for event in events {
                state.parts.put_field_head(EVENTS, event.len());
                state.parts.put_all(event);
            }
            let bytes = state.bytes + bytes;
            state.set_bytes(bytes, &inner.bytes)
        };
        if all > inner.bytes_max {
            self.registration.buffers.make_room();
        }
    }

    /// The next part to send.
    pub(super) fn pop(&self) -> Option<Bytes> {
        let mut state = self.lock();
        let part = state.parts.pop()?;
        // gRPC headers are not counted in `bytes`, so reset the count exactly once the buffer is empty.
        let left = if state.parts.is_empty() { 0 } else { state.bytes.saturating_sub(part.len()) };
        state.set_bytes(left, &self.registration.buffers.inner.bytes);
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
    pub(super) fn is_evicted(&self) -> bool {
        self.lock().is_evicted
    }

    /// Waits until the connection has taken all buffered data. It registers no waker, because the response body polls
    /// the stream's task whenever the buffer is empty.
    pub(super) async fn drained(&self) {
        std::future::poll_fn(|_| if self.is_empty() { Poll::Ready(()) } else { Poll::Pending }).await;
    }

    fn lock(&self) -> MutexGuard<'_, BufferState> {
        self.state.lock().expect(UNPOISONED)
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

    /// Without eviction, a client that never reads could hold an unlimited amount of memory.
    #[test]
    fn largest_buffer_is_evicted_when_the_total_is_exceeded() {
        let buffers = WatchBuffers::new(30_000);
        let (large, small) = (buffers.open(), buffers.open());
        large.push(&WatchResponse::default(), &[&event(15_000)]);
        small.push(&WatchResponse::default(), &[&event(10_000)]);
        assert!(!large.is_evicted() && !small.is_evicted());
        small.push(&WatchResponse::default(), &[&event(3_000)]);
        assert!(!large.is_evicted() && !small.is_evicted());
        small.push(&WatchResponse::default(), &[&event(3_000)]);
        assert!(!large.is_evicted() && small.is_evicted() && small.is_empty(), "the largest buffer is evicted");
        small.push(&WatchResponse::default(), &[&event(5)]);
        assert!(small.is_empty(), "an evicted buffer accepts no more responses");
    }

    #[test]
    fn sent_and_dropped_buffers_are_no_longer_counted() {
        let buffers = WatchBuffers::default();
        let (taken, gone) = (buffers.open(), buffers.open());
        for buffer in [&taken, &gone] {
            buffer.push(&WatchResponse { watch_id: 9, ..WatchResponse::default() }, &[&event(5_000), &event(70)]);
        }
        assert!(buffers.inner.bytes.load(Relaxed) > 10_000);
        while taken.pop().is_some() {}
        drop(gone.clone());
        assert!(buffers.inner.bytes.load(Relaxed) > 5_000, "dropping a clone does not release the buffer");
        drop(gone);
        assert_eq!(buffers.inner.bytes.load(Relaxed), 0);
        assert_eq!(buffers.inner.all.lock().unwrap().buffers.len(), 1);
    }
}
