//! A listener's handle to a mount.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use autoradio_media::{MountLog, Position};
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use tokio::sync::watch;

use super::{
    Delivery, SealState, UNPOISONED,
    cursor::{ChunkFeedId, Cursor},
};
use crate::logs::{
    Burst, LiveMount,
    chunks::{BurstPart, Chunk, Lagged, ListenerStart},
};

/// Reads a mount's burst and chunks. Counts as a listener until it is dropped.
#[derive(Debug)]
pub struct ListenerHandle {
    live: Arc<LiveMount>,
    /// Whether the player stops after the first chain of a chained Ogg stream.
    one_chain: bool,
    is_probe: bool,
    delivery: Delivery,
    sealed: watch::Receiver<SealState>,
}

impl ListenerHandle {
    pub(in crate::logs) fn new(live: Arc<LiveMount>) -> Self {
        let delivery = Delivery::AsSent;
        live.feeds.feed(delivery).listeners.fetch_add(1, Ordering::Relaxed);
        let sealed = live.feeds.feed(delivery).sealed.subscribe();
        Self { live, one_chain: false, is_probe: false, delivery, sealed }
    }

    /// Sets whether Ogg must be rewritten as a single chain, for a player that stops after the first chain.
    #[must_use]
    pub fn with_one_chain(mut self, one_chain: bool) -> Self {
        self.one_chain = one_chain;
        self
    }

    /// Marks a probe: a client that inspects the stream before it listens on another connection. Probes are served but
    /// not reported.
    #[must_use]
    pub fn as_probe(mut self) -> Self {
        if !std::mem::replace(&mut self.is_probe, true) {
            self.live.feeds.probes.fetch_add(1, Ordering::Relaxed);
        }
        self
    }

    /// The delivery mode whose chunks this listener receives.
    pub fn delivery(&self) -> Delivery {
        self.delivery
    }

    /// Switches the listener to another delivery mode, so that it reads that mode's chunks.
    pub fn set_delivery(&mut self, delivery: Delivery) {
        if delivery != self.delivery {
            self.live.feeds.feed(delivery).listeners.fetch_add(1, Ordering::Relaxed);
            self.live.feeds.feed(self.delivery).listeners.fetch_sub(1, Ordering::Relaxed);
            (self.delivery, self.sealed) = (delivery, self.live.feeds.feed(delivery).sealed.subscribe());
        }
    }

    /// Waits until the log has a join point and has caught up, then returns the headers and burst. Returns `None` if
    /// the mount ends first.
    pub async fn join(&mut self, burst: Burst) -> Option<ListenerStart> {
        let live = self.live.clone();
        let minimum = |log: &MountLog| {
            let uncorrected = burst.minimum(log.newest().and_then(|newest| log.container(newest.epoch)));
            live.playout.corrected_burst(uncorrected, log.frames().next_back().map_or(0, |frame| frame.duration_us))
        };
        let mut appends = self.live.appends();
        loop {
            appends.mark_unchanged();
            self.set_delivery(live.feeds.delivery_for(self.one_chain));
            // The order of these checks matters, because replication records the end of the upstream's log before it
            // appends frames.
            if self.live.newest().is_some()
                && !self.live.catching_up()
                && self.live.skip_surplus()
                && let Some(joined) =
                    self.live.feeds.with_chunks(self.delivery, |chunks, log| chunks.join_at(log, minimum(log)))
            {
                live.playout.note_new_listener();
                return Some(joined);
            }
            if self.sealed.with_value(|sealed| sealed.ended) || appends.changed().await.is_err() {
                return None;
            }
        }
    }

    /// The part of a large burst that follows the frame `after`. See [`ListenerStart::rest`].
    pub fn burst_after(&self, after: Position) -> BurstPart {
        self.live.feeds.with_chunks(self.delivery, |chunks, log| chunks.burst_after(log, after))
    }

    /// The mount that the listener receives.
    pub fn live(&self) -> &LiveMount {
        &self.live
    }

    /// Waits for the chunk after `number`. Returns `Ok(None)` when the mount ends.
    ///
    /// # Errors
    /// The listener was too slow.
    pub async fn chunk_after(&mut self, number: u64) -> Result<Option<Chunk>, Lagged> {
        loop {
            if self.sealed.latest().ended {
                return Ok(None);
            }
            if let Some(chunk) = self.live.feeds.feed(self.delivery).chunks.lock().expect(UNPOISONED).after(number)? {
                return Ok(Some(chunk));
            }
            if self.sealed.changed().await.is_err() {
                return Ok(None);
            }
        }
    }

    /// How many chunks follow chunk `number`.
    pub fn count_after(&self, number: u64) -> u64 {
        self.live.feeds.feed(self.delivery).chunks.lock().expect(UNPOISONED).count_after(number)
    }

    /// Whether `number` is the newest chunk and the mount has not ended.
    pub fn is_newest(&self, number: u64) -> bool {
        !self.sealed.with_value(|sealed| sealed.ended)
            && matches!(self.live.feeds.feed(self.delivery).chunks.lock().expect(UNPOISONED).after(number), Ok(None))
    }

    /// An id that is the same for all listeners that receive the same chunks.
    pub fn feed_id(&self) -> ChunkFeedId {
        ChunkFeedId::of(&self.live, self.delivery)
    }

    /// A cursor over this listener's chunks, positioned after `number`.
    pub fn cursor(&self, number: u64) -> Cursor {
        Cursor { live: self.live.clone(), delivery: self.delivery, number }
    }

    /// Time since the mount's last frame, or zero if it has had none.
    pub fn idle_for(&self) -> Duration {
        self.live.idle_for().unwrap_or_default()
    }
}

impl Drop for ListenerHandle {
    fn drop(&mut self) {
        self.live.feeds.feed(self.delivery).listeners.fetch_sub(1, Ordering::Relaxed);
        if self.is_probe {
            self.live.feeds.probes.fetch_sub(1, Ordering::Relaxed);
        }
    }
}
