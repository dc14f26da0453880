//! The buffers from which a mount's listeners are served. Each delivery mode has its own chunks.

use std::{
    sync::{
        Arc, Weak,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use autoradio_media::{Container, MountLog, UnchainedLog};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tracing_mutex::stdsync::{Mutex, RwLock};

use super::UNPOISONED;
use crate::logs::{Window, chunks::Chunks};

pub(super) mod cursor;
pub(super) mod listening;

/// The form in which a listener receives a mount's stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Delivery {
    /// Exactly as the source sent it.
    AsSent,
    /// Chained Ogg is rewritten as one continuous logical stream.
    OneChain,
}

/// The state that listeners watch: the number of the newest chunk, and whether the mount has ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct SealState {
    number: u64,
    /// The mount was deleted, so all listeners must disconnect.
    ended: bool,
}

/// The chunks and listener count of one delivery mode.
#[derive(Debug, Default)]
struct ChunkFeed {
    chunks: Mutex<Chunks>,
    sealed: watch::Sender<SealState>,
    listeners: AtomicU32,
}

/// The minimum that a mount keeps when its buffers shrink.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Floor {
    pub(crate) log_us: u64,
    /// Seconds of chunks, which is how far a listener may fall behind.
    pub(crate) seals: u64,
    pub(crate) segments: usize,
}

/// A mount's listeners on this node, and the buffers that are made from its log for them.
#[derive(Debug)]
pub struct Feeds {
    log: Arc<RwLock<MountLog>>,
    as_sent: ChunkFeed,
    one_chain: ChunkFeed,
    /// The log with chained Ogg rewritten as one logical stream. It feeds `one_chain`, and is empty while `one_chain`
    /// has no listeners.
    unchained: Mutex<UnchainedLog>,
    window: Mutex<Weak<Window>>,
    /// Number of listeners that are only probes, and are not reported.
    probes: AtomicU32,
}

impl Feeds {
    pub(super) fn new(log: Arc<RwLock<MountLog>>) -> Self {
        let (as_sent, one_chain, unchained, window, probes) = Default::default();
        Self { log, as_sent, one_chain, unchained, window, probes }
    }

    /// Number of listeners on this node, including probes, which are left out of the reported count.
    pub fn listeners(&self) -> u32 {
        self.as_sent.listeners.load(Ordering::Relaxed) + self.one_chain.listeners.load(Ordering::Relaxed)
    }

    /// Number of listeners on this node, excluding probes.
    pub fn reported_listeners(&self) -> u32 {
        self.listeners().saturating_sub(self.probes.load(Ordering::Relaxed))
    }

    fn feed(&self, delivery: Delivery) -> &ChunkFeed {
        match delivery {
            Delivery::AsSent => &self.as_sent,
            Delivery::OneChain => &self.one_chain,
        }
    }

    /// Chooses a listener's delivery mode. `one_chain` has an effect only on Ogg streams.
    fn delivery_for(&self, one_chain: bool) -> Delivery {
        let is_ogg =
            |log: &MountLog| log.newest().and_then(|newest| log.container(newest.epoch)) == Some(Container::Ogg);
        if one_chain && self.with_log_of(Delivery::AsSent, is_ogg) { Delivery::OneChain } else { Delivery::AsSent }
    }

    /// Calls `f` with a delivery mode's chunks and the log that they are made from.
    fn with_chunks<R>(&self, delivery: Delivery, f: impl FnOnce(&mut Chunks, &MountLog) -> R) -> R {
        let mut chunks = self.feed(delivery).chunks.lock().expect(UNPOISONED);
        self.with_log_of(delivery, |log| f(&mut chunks, log))
    }

    fn with_log_of<R>(&self, delivery: Delivery, f: impl FnOnce(&MountLog) -> R) -> R {
        match delivery {
            Delivery::AsSent => f(&self.log.read().expect(UNPOISONED)),
            Delivery::OneChain => {
                let mut unchained = self.unchained.lock().expect(UNPOISONED);
                unchained.follow(&self.log.read().expect(UNPOISONED));
                f(unchained.log())
            }
        }
    }

    /// Turns new frames into chunks for each delivery mode that has listeners.
    pub(crate) fn seal(&self, write_interval: Duration) {
        // The next chunk can then share the log's memory.
        self.log.write().expect(UNPOISONED).pack();
        for delivery in [Delivery::AsSent, Delivery::OneChain] {
            let feed = self.feed(delivery);
            let mut chunks = feed.chunks.lock().expect(UNPOISONED);
            let number = match delivery {
                _ if feed.listeners.load(Ordering::Relaxed) > 0 => {
                    self.with_log_of(delivery, |log| chunks.seal(log, write_interval))
                }
                Delivery::AsSent => {
                    chunks.skip(&self.log.read().expect(UNPOISONED));
                    continue;
                }
                Delivery::OneChain => {
                    *chunks = Chunks::default();
                    *self.unchained.lock().expect(UNPOISONED) = UnchainedLog::default();
                    continue;
                }
            };
            drop(chunks);
            feed.sealed.send_if_modified(|sealed| std::mem::replace(&mut sealed.number, number) != number);
        }
    }

    /// Skips `surplus` in each delivery mode that has listeners. Returns the longest skip.
    pub(super) fn skip_ahead(&self, surplus: Duration) -> Option<Duration> {
        [Delivery::AsSent, Delivery::OneChain]
            .into_iter()
            .filter(|it| self.feed(*it).listeners.load(Ordering::Relaxed) > 0)
            .filter_map(|it| self.with_chunks(it, |chunks, log| chunks.skip_ahead(log, surplus)))
            .max()
    }

    pub(super) fn end(&self) {
        for feed in [&self.as_sent, &self.one_chain] {
            feed.sealed.send_modify(|sealed| sealed.ended = true);
        }
    }

    /// Counts the window's segments as one of this mount's buffers.
    pub(in crate::logs) fn set_window(&self, window: &Arc<Window>) {
        *self.window.lock().expect(UNPOISONED) = Arc::downgrade(window);
    }

    /// Stops counting and shrinking the HLS segments.
    pub(crate) fn forget_window(&self) {
        *self.window.lock().expect(UNPOISONED) = Weak::new();
    }

    pub(super) fn has_window(&self) -> bool {
        self.window.lock().expect(UNPOISONED).strong_count() > 0
    }

    fn window(&self) -> Option<Arc<Window>> {
        self.window.lock().expect(UNPOISONED).upgrade()
    }

    /// The size of each of the mount's buffers.
    pub(crate) fn buffer_bytes(&self) -> [usize; 5] {
        let [as_sent, one_chain] =
            [&self.as_sent, &self.one_chain].map(|it| it.chunks.lock().expect(UNPOISONED).bytes());
        let unchained = self.unchained.lock().expect(UNPOISONED).log().bytes();
        let segments = self.window().map_or(0, |window| window.bytes());
        [self.with_log_of(Delivery::AsSent, MountLog::bytes), unchained, as_sent, one_chain, segments]
    }

    /// Drops the oldest data of each buffer that exceeds `bytes_max`, but keeps the `floor`.
    pub(crate) fn shrink_buffers(&self, bytes_max: usize, floor: Floor) {
        self.log.write().expect(UNPOISONED).shrink(bytes_max, floor.log_us);
        self.unchained.lock().expect(UNPOISONED).shrink(bytes_max, floor.log_us);
        for feed in [&self.as_sent, &self.one_chain] {
            feed.chunks.lock().expect(UNPOISONED).shrink(bytes_max, floor.seals);
        }
        if let Some(window) = self.window() {
            window.shrink(bytes_max, floor.segments);
        }
    }

    pub(super) fn save(&self) -> (Chunks, Chunks, UnchainedLog) {
        let as_sent = self.as_sent.chunks.lock().expect(UNPOISONED).clone();
        let one_chain = self.one_chain.chunks.lock().expect(UNPOISONED).clone();
        let one = self.unchained.lock().expect(UNPOISONED).clone();
        (as_sent, one_chain, one)
    }

    pub(super) fn restore(&self, as_sent: Chunks, one_chain: Chunks, one: UnchainedLog) {
        *self.unchained.lock().expect(UNPOISONED) = one;
        *self.as_sent.chunks.lock().expect(UNPOISONED) = as_sent;
        *self.one_chain.chunks.lock().expect(UNPOISONED) = one_chain;
    }
}
