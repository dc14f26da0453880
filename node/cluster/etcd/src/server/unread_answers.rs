//! Detects clients that do not read their responses. An HTTP/2 client can withhold flow-control credit and still
//! acknowledge pings, which would keep the response in memory forever.
//!
//! A request therefore counts as in flight until its response is sent. A connection that leaves a chunk unread for too
//! long is closed.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use hyper::body::Bytes;
use tokio::time::{Instant, sleep};

use super::request_limits::RequestPermit;

/// Responses are sent in chunks of this size, to track progress. A client must read about 10 kbit/s to keep up.
pub(super) const CHUNK_BYTES: usize = 64 << 10;

/// How many times per timeout period the tracker checks for unread chunks.
const CHECKS: u32 = 8;

/// The response chunks that a connection has not sent yet.
#[derive(Debug, Default)]
pub(super) struct UnreadTracker {
    chunks: Mutex<PendingChunks>,
}

#[derive(Debug, Default)]
struct PendingChunks {
    next: u64,
    /// When each chunk was queued, by sequence number. The first is the oldest.
    since: BTreeMap<u64, Instant>,
}

/// A response chunk that counts as unsent. It is dropped once it is copied to the socket or the connection closes.
struct TrackedChunk {
    data: Bytes,
    number: u64,
    tracker: Arc<UnreadTracker>,
    _in_flight: Arc<RequestPermit>,
}

impl AsRef<[u8]> for TrackedChunk {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

impl Drop for TrackedChunk {
    fn drop(&mut self) {
        self.tracker.chunks().since.remove(&self.number);
    }
}

impl UnreadTracker {
    fn chunks(&self) -> MutexGuard<'_, PendingChunks> {
        self.chunks.lock().expect("the lock is not poisoned")
    }

    /// Wraps `data` so that it is tracked until it is sent.
    pub(super) fn watch(self: &Arc<Self>, data: Bytes, in_flight: &Arc<RequestPermit>) -> Bytes {
        if data.is_empty() {
            return data;
        }
        let mut chunks = self.chunks();
        let number = chunks.next;
        chunks.next += 1;
        chunks.since.insert(number, Instant::now());
        drop(chunks);
        Bytes::from_owner(TrackedChunk { data, number, tracker: self.clone(), _in_flight: in_flight.clone() })
    }

    /// Returns once a chunk has been unread for `limit`. The return may be late by up to an eighth of `limit`.
    pub(super) async fn timed_out(&self, limit: Duration) {
        loop {
            sleep(limit / CHECKS).await;
            if self.chunks().since.first_key_value().is_some_and(|(_, since)| since.elapsed() >= limit) {
                return;
            }
        }
    }
}
