//! The replication state of a mount's log: which frames it lacks, and how many nodes subscribe to it.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
    time::Duration,
};

use autoradio_media::Position;
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use tokio::{sync::watch, time::timeout};
use tracing_mutex::stdsync::Mutex;

use super::{LiveMount, UNPOISONED};

/// The last known end position of another node's log is forgotten if no node reports that position for this long. By
/// then, every node that had those frames must be gone.
const KNOWN_END_TTL: Duration = Duration::from_secs(5);

/// The reported end of another node's log. The value is kept after the subscription that reported it ends, because the
/// upstream may change.
#[derive(Clone, Copy, Debug)]
struct KnownEnd {
    position: Position,
    /// When the end of the other node's log was last reported, measured on the mount's `AwakeClock`.
    reported_at: Duration,
}

impl KnownEnd {
    fn at(self, now: Duration) -> Option<Position> {
        (now < self.reported_at + KNOWN_END_TTL).then_some(self.position)
    }
}

/// The state of this node's copy of a mount's log.
#[derive(Debug, Default)]
pub struct CopyStatus {
    remote_end: Mutex<Option<KnownEnd>>,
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

impl CopyStatus {
    pub(super) fn note_remote_end(&self, upto: Position, now: Duration) {
        let mut end = self.remote_end.lock().expect(UNPOISONED);
        let position = end.and_then(|end| end.at(now)).map_or(upto, |known| known.max(upto));
        *end = Some(KnownEnd { position, reported_at: now });
    }

    pub(super) fn remote_end(&self, now: Duration) -> Option<Position> {
        self.remote_end.lock().expect(UNPOISONED).and_then(|end| end.at(now))
    }

    pub(super) fn set_history_missing(&self, is_missing: bool) {
        self.history.send_replace(if is_missing { History::Missing } else { History::Settled });
    }

    pub(crate) fn has_subscribers(&self) -> bool {
        self.subscribers.load(Ordering::Relaxed) > 0
    }

    /// Whether this node no longer needs its copy of the log. See
    /// [`MountLoad::is_leftover`](autoradio_placement::MountLoad::is_leftover).
    pub fn is_leftover(&self) -> bool {
        self.is_leftover.load(Ordering::Relaxed)
    }

    pub(crate) fn set_leftover(&self, is_leftover: bool) {
        self.is_leftover.store(is_leftover, Ordering::Relaxed);
    }

    /// Whether the log's older frames have yet to be fetched from another node.
    pub fn lacks_history(&self) -> bool {
        self.history.value() != History::Settled
    }

    /// Returns whether the older frames are still missing, like [`Self::lacks_history`]. If they are, requests an
    /// immediate fetch.
    pub fn request_history(&self) -> bool {
        self.history.send_if_modified(|history| {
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
        // `self` owns the sender, so the channel cannot close.
        let _open = self.history.subscribe().until(|history| holds(*history)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_end_expires_without_new_reports() {
        let end = KnownEnd { position: Position { epoch: 1, seq: 30 }, reported_at: Duration::from_secs(60) };
        assert_eq!([64, 65].map(|now_s| end.at(Duration::from_secs(now_s))), [Some(end.position), None]);
    }
}
