//! A listener's place at a mount.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use autoradio_media::MountLog;
use autoradio_watched::{News, Watched};
use tokio::sync::watch;

use super::{Cursor, LineId, LiveMount, Sealed, UNPOISONED, Way};
use crate::logs::{
    Burst,
    chunks::{Chunk, Joined, Missed},
};

/// A listener's place.
#[derive(Debug)]
pub struct Listening {
    live: Arc<LiveMount>,
    /// Whether the listener hears only the first of several chains.
    one_chain: bool,
    is_probe: bool,
    way: Way,
    sealed: watch::Receiver<Sealed>,
}

impl Listening {
    pub(super) fn new(live: Arc<LiveMount>) -> Self {
        let way = Way::AsSent;
        live.line(way).listeners.fetch_add(1, Ordering::Relaxed);
        let sealed = live.line(way).sealed.subscribe();
        Self { live, one_chain: false, is_probe: false, way, sealed }
    }

    /// For who hears only the first of several chains, if that is so: he is sent one.
    #[must_use]
    pub fn with_one_chain(mut self, one_chain: bool) -> Self {
        self.one_chain = one_chain;
        self
    }

    /// For who only looks before he listens over another connection: he is served, and not reported.
    #[must_use]
    pub fn as_probe(mut self) -> Self {
        if !std::mem::replace(&mut self.is_probe, true) {
            self.live.probes.fetch_add(1, Ordering::Relaxed);
        }
        self
    }

    /// Chooses the way by what is on air.
    fn choose(&mut self) {
        self.set_way(self.live.way_for(self.one_chain));
    }

    /// Whose chunks it is sent.
    pub fn way(&self) -> Way {
        self.way
    }

    pub fn set_way(&mut self, way: Way) {
        if way != self.way {
            self.live.line(way).listeners.fetch_add(1, Ordering::Relaxed);
            self.live.line(self.way).listeners.fetch_sub(1, Ordering::Relaxed);
            (self.way, self.sealed) = (way, self.live.line(way).sealed.subscribe());
        }
    }

    /// Headers and burst, as soon as there is a frame to start at in a log that is not being copied; `None` if the mount ends first.
    pub async fn join(&mut self, burst: Burst) -> Option<Joined> {
        let live = self.live.clone();
        let least = |log: &MountLog| {
            let usual = burst.least(log.newest().and_then(|newest| log.container(newest.epoch)));
            live.corrected_burst(usual, log.frames().next_back().map_or(0, |frame| frame.duration_us))
        };
        let mut appends = self.live.appends();
        loop {
            appends.mark_unchanged();
            self.choose();
            // In this order: how far the log goes is noted before its frames are appended.
            if self.live.newest().is_some()
                && !self.live.catching_up()
                && let Some(joined) = self.live.with_chunks(self.way, |chunks, log| chunks.join_at(log, least(log)))
            {
                return Some(joined);
            }
            if self.sealed.look(|sealed| sealed.ended) || appends.changed().await.is_err() {
                return None;
            }
        }
    }

    /// The mount.
    pub fn live(&self) -> &LiveMount {
        &self.live
    }

    /// The chunk after `number`, waited for; `Ok(None)` when the mount ends.
    ///
    /// # Errors
    /// The listener was too slow.
    pub async fn chunk_after(&mut self, number: u64) -> Result<Option<Chunk>, Missed> {
        loop {
            if self.sealed.latest().ended {
                return Ok(None);
            }
            if let Some(chunk) = self.live.line(self.way).chunks.lock().expect(UNPOISONED).after(number)? {
                return Ok(Some(chunk));
            }
            if self.sealed.changed().await.is_err() {
                return Ok(None);
            }
        }
    }

    /// Whether no chunk has come after `number`, and one may.
    pub fn is_newest(&self, number: u64) -> bool {
        !self.sealed.look(|sealed| sealed.ended)
            && matches!(self.live.line(self.way).chunks.lock().expect(UNPOISONED).after(number), Ok(None))
    }

    /// Equal for all who are sent the same chunks.
    pub fn line_id(&self) -> LineId {
        LineId::of(&self.live, self.way)
    }

    /// Its chunks after `number`, for who sends them to many.
    pub fn cursor(&self, number: u64) -> Cursor {
        Cursor { live: self.live.clone(), way: self.way, number }
    }

    /// How long the mount has had no frame.
    #[must_use]
    pub fn silent_for(&self) -> Duration {
        self.live.silent_for().unwrap_or_default()
    }
}

impl Drop for Listening {
    fn drop(&mut self) {
        self.live.line(self.way).listeners.fetch_sub(1, Ordering::Relaxed);
        if self.is_probe {
            self.live.probes.fetch_sub(1, Ordering::Relaxed);
        }
    }
}
