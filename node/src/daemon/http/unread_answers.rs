//! Detects clients that do not read their responses. An HTTP/2 client can withhold flow-control credit and still
//! acknowledge pings, which would keep the response in memory forever.
//!
//! So a request stays in flight until its response is sent, and a connection that leaves a chunk unread for too long is
//! closed.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use hyper::body::Bytes;
use tokio::time::{Instant, sleep};

use super::request_limits::UnderWay;

/// Responses are sent in chunks of this size, to track progress. A client must read about 10 kbit/s to keep up.
pub(super) const PIECE_BYTES: usize = 64 << 10;

/// Checks per timeout period.
const LOOKS: u32 = 8;

/// The response chunks that a connection has not sent yet.
#[derive(Debug, Default)]
pub(super) struct Untaken {
    pieces: Mutex<Pieces>,
}

#[derive(Debug, Default)]
struct Pieces {
    next: u64,
    /// When each chunk was queued, by sequence number. The first is the oldest.
    since: BTreeMap<u64, Instant>,
}

/// A tracked chunk. It is dropped once it is copied to the socket or the connection closes.
struct Piece {
    data: Bytes,
    number: u64,
    untaken: Arc<Untaken>,
    _under_way: Arc<UnderWay>,
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

impl Drop for Piece {
    fn drop(&mut self) {
        self.untaken.pieces().since.remove(&self.number);
    }
}

impl Untaken {
    fn pieces(&self) -> MutexGuard<'_, Pieces> {
        self.pieces.lock().expect("the lock is not poisoned")
    }

    /// Wraps `data` so that it is tracked until it is sent.
    pub(super) fn watch(self: &Arc<Self>, data: Bytes, under_way: &Arc<UnderWay>) -> Bytes {
        if data.is_empty() {
            return data;
        }
        let mut pieces = self.pieces();
        let number = pieces.next;
        pieces.next += 1;
        pieces.since.insert(number, Instant::now());
        drop(pieces);
        Bytes::from_owner(Piece { data, number, untaken: self.clone(), _under_way: under_way.clone() })
    }

    /// Returns when a chunk has been unread for `limit`, up to an eighth of `limit` late.
    pub(super) async fn too_long(&self, limit: Duration) {
        loop {
            sleep(limit / LOOKS).await;
            if self.pieces().since.first_key_value().is_some_and(|(_, since)| since.elapsed() >= limit) {
                return;
            }
        }
    }
}

//~ PIECE_BYTES>CHUNK_BYTES LOOKS>CHECKS Untaken>UnreadTracker untaken>tracker Pieces>PendingChunks pieces>chunks Piece>TrackedChunk under_way>in_flight _under_way>_in_flight too_long>timed_out
