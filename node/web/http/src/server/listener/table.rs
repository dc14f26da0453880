//! The listeners (*rows*) of one fan-out loop, grouped by the chunks that they receive. A listener that needs special
//! handling moves to its own task.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    os::fd::AsRawFd,
    time::Duration,
};

use autoradio_stream::logs::{Chunk, ChunkFeedId, Cursor, Next};
use mio::{Events, Interest, Poll, Token, unix::SourceFd};
use slab::Slab;
use tokio::task::yield_now;

use super::{Delivery, DisconnectReason, hold::is_held, row::Row};
use crate::server::liveness;

/// Rows to process before yielding to other tasks: about a millisecond of work.
const ROWS_PER_YIELD: usize = 128;
/// Listeners move to their own tasks this long before the mount's hold time expires, because the fan-out loop checks
/// the hold time only once a second.
const HOLD_MARGIN: Duration = Duration::from_millis(1_500);

/// The rows that receive the same chunks. Every row has received all chunks up to the cursor.
struct Group {
    cursor: Cursor,
    keys: BTreeSet<usize>,
}

/// The listeners of one fan-out loop, one row each.
pub(crate) struct Table {
    delivery: Delivery,
    rows: Slab<Row>,
    groups: BTreeMap<ChunkFeedId, Group>,
    /// Reports readable sockets by row key. Players send nothing, so a readable socket is usually a closed one.
    sockets: Poll,
    /// Rows processed since the last yield. The count spans all groups, so that many small groups do not block the
    /// thread for longer than one large group.
    rows_since_yield: usize,
}

impl Table {
    pub(crate) fn new(delivery: Delivery) -> io::Result<Self> {
        Ok(Self { delivery, rows: Slab::new(), groups: BTreeMap::new(), sockets: Poll::new()?, rows_since_yield: 0 })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Sends all newly completed chunks to the listeners in the table.
    pub(crate) async fn send_due(&mut self) {
        for id in self.groups.keys().copied().collect::<Vec<_>>() {
            while let Some((number, chunk)) = self.next_chunk(id).await {
                self.keep_where(self.keys_of(id), |row| row.send(number, &chunk)).await;
            }
        }
    }

    /// Returns the next chunk for a group of listeners, and the chunk's number. If no more chunks will come, or the
    /// mount's hold time is about to expire, moves each of these listeners to its own task instead.
    async fn next_chunk(&mut self, id: ChunkFeedId) -> Option<(u64, Chunk)> {
        let cursor = &mut self.groups.get_mut(&id)?.cursor;
        let stays = match cursor.advance() {
            Next::Chunk(chunk) => return Some((cursor.number(), chunk)),
            Next::Pending => {
                let silent = cursor.live().idle_for().unwrap_or_default();
                is_held(self.delivery.context(), cursor.live().name(), silent + HOLD_MARGIN)
            }
            Next::Lost => false,
        };
        if !stays {
            self.keep_where(self.keys_of(id), |_| false).await;
        }
        None
    }

    /// Calls `is_usual` on each of these rows. If it returns false, the row's listener leaves the table and is served
    /// by its own task.
    async fn keep_where(&mut self, keys: Vec<usize>, mut is_usual: impl FnMut(&mut Row) -> bool) {
        for key in keys {
            if !is_usual(&mut self.rows[key]) {
                self.remove(key).into_task(&self.delivery);
            }
            self.rows_since_yield = (self.rows_since_yield + 1) % ROWS_PER_YIELD;
            if self.rows_since_yield == 0 {
                yield_now().await;
            }
        }
    }

    /// Calls `is_usual` on every listener in the table. Listeners for which it returns false are moved to their own
    /// tasks.
    pub(crate) async fn keep_all_where(&mut self, is_usual: impl FnMut(&mut Row) -> bool) {
        self.keep_where(self.rows.iter().map(|(key, _)| key).collect(), is_usual).await;
    }

    /// Moves each listener whose socket is readable to its own task. A readable socket usually means that the listener
    /// has closed the connection.
    pub(crate) async fn poll_sockets(&mut self) -> io::Result<()> {
        let mut events = Events::with_capacity(ROWS_PER_YIELD);
        loop {
            self.sockets.poll(&mut events, Some(Duration::ZERO))?;
            if events.is_empty() {
                return Ok(());
            }
            for event in &events {
                self.remove(event.token().0).into_task(&self.delivery);
            }
            yield_now().await;
        }
    }

    /// Disconnects the listeners whose hosts have stopped responding.
    pub(crate) async fn drop_dead_rows(&mut self) {
        for key in 0..self.rows.capacity() {
            if key % ROWS_PER_YIELD == 0 {
                yield_now().await;
            }
            if self.rows.get(key).is_some_and(|row| liveness::is_gone(&row.socket)) {
                let row = self.remove(key);
                DisconnectReason::Closed.log(self.delivery.context(), &row.listener.mount);
            }
        }
    }

    /// Adds a listener to the table. If the listener missed a chunk or a command while it was queued, it is moved back
    /// to its own task instead.
    pub(crate) fn insert(&mut self, row: Row) {
        let (listening, number) = (&row.listener.listening, row.listener.progress.number);
        let (id, key) = (listening.feed_id(), self.rows.vacant_key());
        let has_missed = !listening.is_newest(number) || row.has_order();
        if has_missed || self.delivery.context().handover.frozen.is_cancelled() {
            return row.into_task(&self.delivery);
        }
        let registry = self.sockets.registry();
        if let Err(error) = registry.register(&mut SourceFd(&row.socket.as_raw_fd()), Token(key), Interest::READABLE) {
            tracing::debug!(%error, "cannot add a listener's socket to the shared poll loop; a separate task serves the listener");
            return row.into_task(&self.delivery);
        }
        let line = || Group { cursor: listening.cursor(number), keys: BTreeSet::new() };
        self.groups.entry(id).or_insert_with(line).keys.insert(key);
        self.rows.insert(row);
    }

    fn remove(&mut self, key: usize) -> Row {
        let row = self.rows.remove(key);
        let id = row.listener.listening.feed_id();
        if self.groups.get_mut(&id).is_some_and(|line| line.keys.remove(&key) && line.keys.is_empty()) {
            self.groups.remove(&id);
        }
        let registry = self.sockets.registry();
        registry.deregister(&mut SourceFd(&row.socket.as_raw_fd())).expect("each row's socket is registered, and open");
        row
    }

    fn keys_of(&self, id: ChunkFeedId) -> Vec<usize> {
        self.groups.get(&id).map(|line| line.keys.iter().copied().collect()).unwrap_or_default()
    }
}
