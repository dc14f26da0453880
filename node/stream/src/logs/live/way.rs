//! The delivery modes of a mount. Each mode has its own chunks.

use std::sync::atomic::{AtomicU32, Ordering};

use autoradio_media::{Container, MountLog, OneChain};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tracing_mutex::stdsync::Mutex;

use super::{LiveMount, Sealed, UNPOISONED};
use crate::logs::chunks::Chunks;

/// The form in which a listener receives a mount's stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Way {
    /// Exactly as the source sent it.
    AsSent,
    /// With chained Ogg rewritten as a single chain.
    OneChain,
}

/// The chunks and listener count of one delivery mode.
#[derive(Debug, Default)]
pub(super) struct Line {
    pub(super) chunks: Mutex<Chunks>,
    pub(super) sealed: watch::Sender<Sealed>,
    pub(super) listeners: AtomicU32,
}

impl Line {
    pub(super) fn listeners(&self) -> u32 {
        self.listeners.load(Ordering::Relaxed)
    }
}

impl LiveMount {
    pub(super) fn line(&self, way: Way) -> &Line {
        match way {
            Way::AsSent => &self.as_sent,
            Way::OneChain => &self.one_chain,
        }
    }

    /// Chooses a listener's delivery mode. `one_chain` has an effect only on Ogg streams.
    pub(super) fn way_for(&self, one_chain: bool) -> Way {
        let is_ogg = |log: &MountLog| {
            let start = log.newest().and_then(|newest| log.epoch_start(newest.epoch));
            start.is_some_and(|start| Container::of_mime(&start.content_type) == Container::Ogg)
        };
        if one_chain && self.with_log(is_ogg) { Way::OneChain } else { Way::AsSent }
    }

    /// Calls `f` with a delivery mode's chunks and the log that they are made from.
    pub(super) fn with_chunks<R>(&self, way: Way, f: impl FnOnce(&mut Chunks, &MountLog) -> R) -> R {
        let mut chunks = self.line(way).chunks.lock().expect(UNPOISONED);
        self.with_log_of(way, |log| f(&mut chunks, log))
    }

    fn with_log_of<R>(&self, way: Way, f: impl FnOnce(&MountLog) -> R) -> R {
        match way {
            Way::AsSent => self.with_log(f),
            Way::OneChain => {
                let mut one = self.one.lock().expect(UNPOISONED);
                self.with_log(|log| one.follow(log));
                f(one.log())
            }
        }
    }

    /// Turns new frames into chunks for each delivery mode that has listeners.
    pub(crate) fn seal(&self) {
        for way in [Way::AsSent, Way::OneChain] {
            let line = self.line(way);
            let mut chunks = line.chunks.lock().expect(UNPOISONED);
            let number = match way {
                _ if line.listeners() > 0 => self.with_log_of(way, |log| chunks.seal(log)),
                Way::AsSent => {
                    self.with_log(|log| chunks.skip(log));
                    continue;
                }
                Way::OneChain => {
                    *chunks = Chunks::default();
                    *self.one.lock().expect(UNPOISONED) = OneChain::default();
                    continue;
                }
            };
            drop(chunks);
            line.sealed.send_if_modified(|sealed| std::mem::replace(&mut sealed.number, number) != number);
        }
    }
}

//~ Way>Delivery way>delivery way_for>delivery_for Line>ChunkFeed line>feed one>unchained
