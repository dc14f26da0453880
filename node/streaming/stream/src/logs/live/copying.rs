//! The replication state of a mount's log: whether its older frames are still missing, and how many nodes subscribe to
//! it.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
    time::Duration,
};

use autoradio_media::{MountLog, Position};
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use tokio::{sync::watch, time::timeout};

use super::{LiveMount, UNPOISONED};

#[derive(Debug, Default)]
pub(super) struct CopyStatus {
    history: watch::Sender<History>,
    subscribers: AtomicU32,
    is_leftover: AtomicBool,
}

/// Whether this node has fetched the log's history, that is, the frames older than the position at which replication
/// started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum History {
    /// The history has been fetched, or is unavailable.
    #[default]
    Settled,
    /// The history is queued to be fetched in the background.
    Missing,
    /// An HLS player or another node is waiting for the history.
    Wanted,
}

/// Guard that counts another node as a subscriber while it copies a mount from this node.
#[derive(Debug)]
pub struct Subscriber(Arc<LiveMount>);

impl Subscriber {
    /// Counts a subscriber of the mount until the guard is dropped.
    pub fn new(live: Arc<LiveMount>) -> Self {
        live.copying.subscribers.fetch_add(1, Ordering::Relaxed);
        Self(live)
    }

    /// The mount that is being copied.
    pub fn live(&self) -> &LiveMount {
        &self.0
    }
}

impl Drop for Subscriber {
    fn drop(&mut self) {
        self.0.copying.subscribers.fetch_sub(1, Ordering::Relaxed);
    }
}

impl LiveMount {
    pub(crate) fn has_subscribers(&self) -> bool {
        self.copying.subscribers.load(Ordering::Relaxed) > 0
    }

    /// Whether this node is about to stop copying the log. See
    /// [`MountLoad::is_leftover`](autoradio_placement::MountLoad::is_leftover).
    pub(crate) fn is_leftover(&self) -> bool {
        self.copying.is_leftover.load(Ordering::Relaxed)
    }

    pub(crate) fn set_leftover(&self, is_leftover: bool) {
        self.copying.is_leftover.store(is_leftover, Ordering::Relaxed);
    }

    /// Empties the log, because the upstream node has skipped ahead to `first`.
    pub(crate) fn restart_at(&self, first: Position) {
        if self.log.write().expect(UNPOISONED).restart_at(first) {
            self.copying.history.send_replace(History::Missing);
        }
    }

    /// Ends the wait for the history, and prepends the older frames to the log if they were fetched. Returns whether
    /// they were prepended.
    pub(crate) fn settle_history(&self, older: Option<MountLog>) -> bool {
        let fits = older.is_some_and(|older| self.log.write().expect(UNPOISONED).prepend(older));
        self.copying.history.send_replace(History::Settled);
        fits
    }

    /// Whether the log's older frames have yet to be fetched from another node.
    pub fn lacks_history(&self) -> bool {
        self.copying.history.value() != History::Settled
    }

    /// Returns whether the older frames are still missing, like [`LiveMount::lacks_history`]. If they are, requests an
    /// immediate fetch.
    pub fn request_history(&self) -> bool {
        self.copying.history.send_if_modified(|history| {
            let is_missing = *history == History::Missing;
            if is_missing {
                *history = History::Wanted;
            }
            is_missing
        });
        self.lacks_history()
    }

    /// Requests the frames that are older than this node's copy of the log, and waits for them. Returns false on
    /// timeout.
    pub(crate) async fn wait_for_history(&self, limit: Duration) -> bool {
        !self.request_history() || timeout(limit, self.until_history(|it| it == History::Settled)).await.is_ok()
    }

    pub(crate) async fn until_history_is_missing(&self) {
        self.until_history(|history| history != History::Settled).await;
    }

    pub(crate) async fn until_history_is_wanted(&self) {
        self.until_history(|history| history == History::Wanted).await;
    }

    async fn until_history(&self, holds: impl Fn(History) -> bool + Send + Sync) {
        // The mount owns the sender, so the channel cannot close.
        let _open = self.copying.history.subscribe().until(|history| holds(*history)).await;
    }
}
