//! A listener's handle to a mount.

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

/// Reads a mount's burst and chunks. Counts as a listener until it is dropped.
#[derive(Debug)]
pub struct Listening {
    live: Arc<LiveMount>,
    /// Whether the player stops after the first chain of a chained Ogg stream.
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

    /// Sets whether the player needs Ogg rewritten as a single chain, because it stops after the first one.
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
            self.live.probes.fetch_add(1, Ordering::Relaxed);
        }
        self
    }

    /// Chooses the delivery mode for the stream's current container.
    fn choose(&mut self) {
        self.set_way(self.live.way_for(self.one_chain));
    }

    /// The delivery mode whose chunks this listener receives.
    pub fn way(&self) -> Way {
        self.way
    }

    /// Switches the listener to the chunks of another delivery mode.
    pub fn set_way(&mut self, way: Way) {
        if way != self.way {
            self.live.line(way).listeners.fetch_add(1, Ordering::Relaxed);
            self.live.line(self.way).listeners.fetch_sub(1, Ordering::Relaxed);
            (self.way, self.sealed) = (way, self.live.line(way).sealed.subscribe());
        }
    }

    /// Waits until the log has a join point and has caught up, then returns the headers and burst. Returns `None` if
    /// the mount ends first.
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
            // The order of these checks matters: the remote end is recorded before the frames are appended.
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

    /// The mount that the listener receives.
    pub fn live(&self) -> &LiveMount {
        &self.live
    }

    /// Waits for the chunk after `number`. Returns `Ok(None)` when the mount ends.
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

    /// Whether `number` is the newest chunk and the mount has not ended.
    pub fn is_newest(&self, number: u64) -> bool {
        !self.sealed.look(|sealed| sealed.ended)
            && matches!(self.live.line(self.way).chunks.lock().expect(UNPOISONED).after(number), Ok(None))
    }

    /// An id that is equal for all listeners that receive the same chunks.
    pub fn line_id(&self) -> LineId {
        LineId::of(&self.live, self.way)
    }

    /// A cursor over this listener's chunks, positioned after `number`.
    pub fn cursor(&self, number: u64) -> Cursor {
        Cursor { live: self.live.clone(), way: self.way, number }
    }

    /// Time since the mount's last frame, or zero if it has had none.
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

//~ Listening>ListenerHandle way>delivery set_way>set_delivery choose>choose_delivery line_id>feed_id silent_for>idle_for least>minimum usual>uncorrected
