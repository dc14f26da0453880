//! A non-blocking cursor over a mount's chunks, for tasks that write to many listeners.

use std::sync::Arc;

use autoradio_runtime::watched::WatchExt;

use super::{Delivery, UNPOISONED};
use crate::logs::{Chunk, LiveMount};

/// Identifies one sequence of chunks: a mount and a delivery mode. A mount that is deleted and created again gets a new
/// id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ChunkFeedId(usize, Delivery);

impl ChunkFeedId {
    /// Creates an id from the mount's memory address, which is unique for as long as the `Arc` is alive.
    pub(super) fn of(live: &Arc<LiveMount>, delivery: Delivery) -> Self {
        Self(Arc::as_ptr(live).addr(), delivery)
    }
}

/// The result of [`Cursor::advance`].
pub enum Next {
    /// The next chunk. The cursor has moved past it.
    Chunk(Chunk),
    /// No new chunk has been sealed yet.
    Pending,
    /// The mount has ended, or the next chunk has already been dropped.
    Lost,
}

/// A position in a mount's chunks. A cursor does not count as a listener.
#[derive(Debug)]
pub struct Cursor {
    pub(super) live: Arc<LiveMount>,
    pub(super) delivery: Delivery,
    pub(super) number: u64,
}

impl Cursor {
    /// The mount whose chunks the cursor reads.
    pub fn live(&self) -> &LiveMount {
        &self.live
    }

    /// The number of the last chunk that the cursor has passed.
    pub fn number(&self) -> u64 {
        self.number
    }

    /// Advances by one chunk, if there is one.
    pub fn advance(&mut self) -> Next {
        let feed = self.live.feeds.feed(self.delivery);
        if feed.sealed.with_value(|sealed| sealed.ended) {
            return Next::Lost;
        }
        let after = feed.chunks.lock().expect(UNPOISONED).after(self.number);
        match after {
            Ok(Some(chunk)) => {
                self.number += 1;
                Next::Chunk(chunk)
            }
            Ok(None) => Next::Pending,
            Err(_missed) => Next::Lost,
        }
    }
}
