//! Fans out applied events to the subscribers of their keys. Each batch is stored once and shared.

use std::{
    net::SocketAddr,
    sync::{Arc, Mutex},
};

use autoradio_cluster::raft::AppliedSink;
use autoradio_machine::{Event, LogIndex, Machine};
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use super::{
    event_batches::{Batch, Batches},
    limits::{HUB_BATCHES, WATCHED_BYTES_MAX, WATCHES_NODE_MAX},
    subscribers::{Subscriber, Subscribers},
    watch_buffers::WatchBuffers,
    watch_limits::WatchLimits,
};

/// Whether auth is enabled, and the auth revision. Every change of permissions changes this value.
pub(super) type AuthState = (bool, u64);

/// Delivers applied events to watches, lock waiters and election observers. The hub never waits for a subscriber. A
/// subscriber that falls too far behind reads the store's history instead.
#[derive(Debug)]
pub struct WatchHub {
    batches: Mutex<Batches>,
    /// Batches that are applied but not dispatched yet.
    pending: Mutex<Vec<Arc<Batch>>>,
    wakeup: Notify,
    subscribers: Arc<Subscribers>,
    limits: Arc<WatchLimits>,
    buffers: WatchBuffers,
    auth: watch::Sender<AuthState>,
}

impl Default for WatchHub {
    fn default() -> Self {
        Self {
            batches: Mutex::default(),
            pending: Mutex::default(),
            wakeup: Notify::new(),
            subscribers: Arc::default(),
            limits: Arc::new(WatchLimits::new(WATCHES_NODE_MAX, WATCHED_BYTES_MAX)),
            buffers: WatchBuffers::default(),
            auth: watch::Sender::new((false, 0)),
        }
    }
}

const UNPOISONED: &str = "the watch hub lock is not poisoned";

impl WatchHub {
    /// Creates a subscriber for a client on `connection`.
    pub(super) fn subscribe(&self, connection: Option<SocketAddr>) -> Subscriber {
        self.subscribers.register(connection)
    }

    /// Subscribes to changes of users, roles and passwords. A change is signalled before any event that follows it.
    pub(super) fn watch_auth(&self) -> watch::Receiver<AuthState> {
        self.auth.subscribe()
    }

    fn publish_auth(&self, machine: &Machine) {
        let now = (machine.auth_enabled(), machine.auth_revision());
        self.auth.send_if_modified(|before| std::mem::replace(before, now) != now);
    }

    /// Dispatches applied events to subscribers until `stop`.
    pub async fn run(self: Arc<Self>, stop: CancellationToken) {
        let dispatch = async {
            // If an earlier run of this task failed, its batches are lost, so make every subscriber read the history.
            self.subscribers.notify(vec![self.subscribers.resync_batch()]).await;
            loop {
                self.wakeup.notified().await;
                // Yield, so that replication of the same entries to other nodes goes first.
                tokio::task::yield_now().await;
                let pending = std::mem::take(&mut *self.pending.lock().expect(UNPOISONED));
                self.subscribers.notify(pending).await;
            }
        };
        let _stopped: Option<()> = stop.run_until_cancelled(dispatch).await;
    }

    /// The node's watch counts and limits.
    #[must_use]
    pub fn limits(&self) -> &Arc<WatchLimits> {
        &self.limits
    }

    /// The buffers of unread watch responses.
    pub(super) fn buffers(&self) -> &WatchBuffers {
        &self.buffers
    }

    fn enqueue(&self, batch: Arc<Batch>) {
        let mut pending = self.pending.lock().expect(UNPOISONED);
        // If dispatching has fallen far behind, replace the queue with one batch that makes every subscriber read the
        // history.
        if pending.len() >= HUB_BATCHES {
            let from = pending.first().map_or(batch.from, |first| first.from);
            *pending = vec![Batch::without_events(None, from, batch.through)];
        } else {
            pending.push(batch);
        }
        drop(pending);
        self.wakeup.notify_one();
    }
}

impl AppliedSink for WatchHub {
    fn applied(&self, machine: &Machine, _index: LogIndex, events: &[Event]) {
        self.publish_auth(machine);
        let through = machine.revision();
        let Some(first) = events.first() else { return };
        self.enqueue(if self.subscribers.any() {
            self.batches.lock().expect(UNPOISONED).add(events, through)
        } else {
            // No events need to be kept, because a new subscriber reads earlier changes from the store.
            Batch::without_events(Some(Vec::new()), first.kv.mod_revision, through)
        });
    }

    fn restored(&self, machine: &Machine, _index: LogIndex) {
        self.publish_auth(machine);
        self.enqueue(Batch::without_events(None, 0, machine.revision()));
    }
}
