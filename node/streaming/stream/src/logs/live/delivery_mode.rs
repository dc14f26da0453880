//! The delivery modes of a mount. Each mode has its own chunks.

use std::sync::atomic::{AtomicU32, Ordering};

use autoradio_media::{Container, MountLog, UnchainedLog};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tracing_mutex::stdsync::Mutex;

use super::{LiveMount, SealState, UNPOISONED};
use crate::logs::chunks::Chunks;

/// The form in which a listener receives a mount's stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Delivery {
    /// Exactly as the source sent it.
    AsSent,
    /// Chained Ogg is rewritten as one continuous logical stream.
    OneChain,
}

/// The chunks and listener count of one delivery mode.
#[derive(Debug, Default)]
pub(super) struct ChunkFeed {
    pub(super) chunks: Mutex<Chunks>,
    pub(super) sealed: watch::Sender<SealState>,
    pub(super) listeners: AtomicU32,
}

impl ChunkFeed {
    pub(super) fn listeners(&self) -> u32 {
        self.listeners.load(Ordering::Relaxed)
    }
}

impl LiveMount {
    pub(super) fn feed(&self, delivery: Delivery) -> &ChunkFeed {
        match delivery {
            Delivery::AsSent => &self.as_sent,
            Delivery::OneChain => &self.one_chain,
        }
    }

    /// Chooses a listener's delivery mode. `one_chain` has an effect only on Ogg streams.
    pub(super) fn delivery_for(&self, one_chain: bool) -> Delivery {
        let is_ogg = |log: &MountLog| {
            let start = log.newest().and_then(|newest| log.epoch_start(newest.epoch));
            start.is_some_and(|start| Container::of_mime(&start.content_type) == Container::Ogg)
        };
        if one_chain && self.with_log(is_ogg) { Delivery::OneChain } else { Delivery::AsSent }
    }

    /// Calls `f` with a delivery mode's chunks and the log that they are made from.
    pub(super) fn with_chunks<R>(&self, delivery: Delivery, f: impl FnOnce(&mut Chunks, &MountLog) -> R) -> R {
        let mut chunks = self.feed(delivery).chunks.lock().expect(UNPOISONED);
        self.with_log_of(delivery, |log| f(&mut chunks, log))
    }

    fn with_log_of<R>(&self, delivery: Delivery, f: impl FnOnce(&MountLog) -> R) -> R {
        match delivery {
            Delivery::AsSent => self.with_log(f),
            Delivery::OneChain => {
                let mut unchained = self.unchained.lock().expect(UNPOISONED);
                self.with_log(|log| unchained.follow(log));
                f(unchained.log())
            }
        }
    }

    /// Turns new frames into chunks for each delivery mode that has listeners.
    pub(crate) fn seal(&self) {
        for delivery in [Delivery::AsSent, Delivery::OneChain] {
            let feed = self.feed(delivery);
            let mut chunks = feed.chunks.lock().expect(UNPOISONED);
            let number = match delivery {
                _ if feed.listeners() > 0 => self.with_log_of(delivery, |log| chunks.seal(log)),
                Delivery::AsSent => {
                    self.with_log(|log| chunks.skip(log));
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
}
