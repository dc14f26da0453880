//! Notifies the subscribers whose key ranges contain a changed key, and no others.
//!
//! Waking all of them at once would keep the CPUs busy for milliseconds before the first response is written.
//! So they are woken in small groups, with a yield between groups. Subscribers on the same connection are adjacent, so
//! that their responses are written together.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicI64, AtomicUsize, Ordering},
    },
};

use autoradio_machine::Revision;
use bytes::Bytes;
use tokio::sync::Notify;
use tracing_mutex::stdsync::{Mutex, MutexGuard};

use super::{
    event_batches::Batch,
    limits::{HUB_BATCHES, NOTICES_MAX, NOTICES_PER_YIELD},
    watched_keys::WatchIndex,
};

/// Number of subscribers woken between two yields. Waking them takes a few hundred microseconds, so it barely delays
/// Raft's replication of the same changes.
const WAKEUPS_PER_YIELD: usize = 16;

/// A subscriber's connection and serial number. Subscribers are woken in the sort order of this key.
type SubscriberKey = (Option<SocketAddr>, u64);

/// All subscribers of a node.
#[derive(Debug, Default)]
pub(super) struct Subscribers {
    registry: Mutex<Registry>,
    /// The number of subscribers, for callers that must not wait for the lock.
    count: AtomicUsize,
    /// All notices up to this revision have been queued.
    through: AtomicI64,
    /// The number of queued notices across all subscribers, counted once per matching range.
    queued: AtomicUsize,
}

#[derive(Debug, Default)]
struct Registry {
    index: WatchIndex<(SubscriberKey, i64)>,
    all: BTreeMap<SubscriberKey, Arc<Mailbox>>,
    next: u64,
}

/// A subscriber's queue of notices, and the signal that wakes it.
#[derive(Debug, Default)]
struct Mailbox {
    wakeup: Notify,
    state: Mutex<MailboxState>,
}

#[derive(Debug, Default)]
struct MailboxState {
    notices: VecDeque<Notice>,
    missed: Option<Revision>,
    /// Whether the subscriber has been dropped.
    is_closed: bool,
}

/// The mailboxes to notify, each with its notices.
type Deliveries = Vec<(Arc<Mailbox>, Vec<Notice>)>;

/// A batch that affects some of a subscriber's ranges.
#[derive(Clone, Debug)]
pub(super) struct Notice {
    pub(super) batch: Arc<Batch>,
    /// The ids of the affected ranges.
    pub(super) ids: BTreeSet<i64>,
}

/// The notices that a subscriber has received since it last took them.
#[derive(Debug, Default)]
pub(super) struct Updates {
    pub(super) notices: VecDeque<Notice>,
    /// Set if change notices were dropped. After handling `notices`, the subscriber must read the store's history from
    /// this revision.
    pub(super) missed: Option<Revision>,
    /// Up to this revision, no other change affected the subscriber's ranges.
    pub(super) through: Revision,
}

impl Updates {
    /// The first revision that may affect the subscriber.
    pub(super) fn first_revision(&self) -> Option<Revision> {
        self.notices.front().map(|notice| notice.batch.from).or(self.missed)
    }
}

/// A subscription to key ranges. Dropping it unsubscribes.
#[derive(Debug)]
pub(super) struct Subscriber {
    subscribers: Arc<Subscribers>,
    subscriber_key: SubscriberKey,
    mailbox: Arc<Mailbox>,
    ranges: BTreeMap<i64, (Bytes, Bytes)>,
}

const UNPOISONED: &str = "the subscriber lock is not poisoned";

impl Subscribers {
    /// Registers a subscriber on `connection`, with no ranges yet.
    pub(super) fn register(self: &Arc<Self>, connection: Option<SocketAddr>) -> Subscriber {
        let mailbox = Arc::<Mailbox>::default();
        let mut registry = self.registry();
        let subscriber_key = (connection, registry.next);
        registry.next += 1;
        registry.all.insert(subscriber_key, mailbox.clone());
        self.count.fetch_add(1, Ordering::Relaxed);
        Subscriber { subscribers: self.clone(), subscriber_key, mailbox, ranges: BTreeMap::new() }
    }

    /// Whether there are any subscribers.
    pub(super) fn any(&self) -> bool {
        self.count.load(Ordering::Relaxed) > 0
    }

    /// A batch that makes every subscriber read the history after the last notified revision.
    pub(super) fn resync_batch(&self) -> Arc<Batch> {
        let through = self.through.load(Ordering::Acquire);
        Batch::without_events(None, through + 1, through)
    }

    /// Notifies the affected subscribers of `batches`, which must be ordered oldest first.
    pub(super) async fn notify(&self, batches: Vec<Arc<Batch>>) {
        let mut remaining = &batches[..];
        while !remaining.is_empty() {
            let (deliveries, rest) = self.deliveries(remaining);
            for group in deliveries.chunks(WAKEUPS_PER_YIELD) {
                for (mailbox, notices) in group {
                    mailbox.notify(notices, &self.queued);
                }
                tokio::task::yield_now().await;
            }
            if let [.., last] = &remaining[..remaining.len() - rest.len()] {
                // `Release` ensures that a subscriber that loads this revision also sees all the notices queued before
                // it.
                self.through.fetch_max(last.through, Ordering::Release);
            }
            remaining = rest;
        }
    }

    /// Processes batches from the start of `batches`. Returns their notices, in the order in which subscribers are
    /// woken, and the unprocessed batches. It may stop before the last batch, so that other tasks can run when many
    /// subscribers watch keys that change often.
    fn deliveries<'a>(&self, mut batches: &'a [Arc<Batch>]) -> (Deliveries, &'a [Arc<Batch>]) {
        let registry = self.registry();
        let mut deliveries: BTreeMap<SubscriberKey, Vec<Notice>> = BTreeMap::new();
        let (mut found, mut count) = (Vec::new(), 0);
        while let [batch, rest @ ..] = batches
            && count < NOTICES_PER_YIELD
        {
            batches = rest;
            match &batch.keys {
                Some(keys) => registry.index.find(&sorted(keys), &mut found),
                None => registry.all.keys().for_each(|subscriber_key| {
                    deliveries
                        .entry(*subscriber_key)
                        .or_default()
                        .push(Notice { batch: batch.clone(), ids: BTreeSet::new() });
                }),
            }
            count += found.len();
            for (subscriber_key, id) in found.drain(..) {
                let notices = deliveries.entry(subscriber_key).or_default();
                match notices.last_mut().filter(|notice| Arc::ptr_eq(&notice.batch, batch)) {
                    Some(notice) => {
                        notice.ids.insert(id);
                    }
                    None => notices.push(Notice { batch: batch.clone(), ids: [id].into() }),
                }
            }
        }
        let deliveries = deliveries
            .into_iter()
            .filter_map(|(subscriber_key, notices)| Some((registry.all.get(&subscriber_key)?.clone(), notices)));
        (deliveries.collect(), batches)
    }

    fn registry(&self) -> MutexGuard<'_, Registry> {
        self.registry.lock().expect(UNPOISONED)
    }
}

/// Sorts and deduplicates the keys.
fn sorted(keys: &[Bytes]) -> Vec<&[u8]> {
    let mut keys: Vec<&[u8]> = keys.iter().map(|key| &key[..]).collect();
    keys.sort_unstable();
    keys.dedup();
    keys
}

impl Mailbox {
    /// Queues `notices` and wakes the subscriber. `queued` counts the notices of all subscribers.
    fn notify(&self, notices: &[Notice], queued: &AtomicUsize) {
        let mut state = self.state.lock().expect(UNPOISONED);
        if state.is_closed {
            return;
        }
        for notice in notices {
            let all = notice.batch.keys.is_none();
            let has_room = state.notices.len() < HUB_BATCHES && queued.load(Ordering::Relaxed) < NOTICES_MAX;
            if state.missed.is_none() && !all && has_room {
                queued.fetch_add(notice.ids.len(), Ordering::Relaxed);
                state.notices.push_back(notice.clone());
            } else {
                state.missed.get_or_insert(notice.batch.from);
            }
        }
        drop(state);
        self.wakeup.notify_one();
    }

    /// Empties the mailbox and returns its contents.
    fn take(&self, queued: &AtomicUsize, is_closed: bool) -> MailboxState {
        let emptied = MailboxState { is_closed, ..MailboxState::default() };
        let state = std::mem::replace(&mut *self.state.lock().expect(UNPOISONED), emptied);
        queued.fetch_sub(state.notices.iter().map(|notice| notice.ids.len()).sum(), Ordering::Relaxed);
        state
    }
}

impl Subscriber {
    /// Adds a range under `id`. The caller must read earlier changes from the store.
    pub(super) fn add_range(&mut self, id: i64, key: &Bytes, end: &Bytes) {
        self.remove_range(id);
        self.ranges.insert(id, (key.clone(), end.clone()));
        self.subscribers.registry().index.add(key, end, (self.subscriber_key, id));
    }

    pub(super) fn remove_range(&mut self, id: i64) {
        if let Some((key, end)) = self.ranges.remove(&id) {
            self.subscribers.registry().index.remove(&key, &end, (self.subscriber_key, id));
        }
    }

    /// Waits for new notices. Returns at once if any arrived since the last call returned.
    pub(super) async fn notified(&self) {
        self.mailbox.wakeup.notified().await;
    }

    /// Takes all queued notices.
    pub(super) fn take(&self) -> Updates {
        // Load the revision before taking the notices, so that all notices up to that revision are in the result.
        let through = self.subscribers.through.load(Ordering::Acquire);
        let MailboxState { notices, missed, .. } = self.mailbox.take(&self.subscribers.queued, false);
        Updates { notices, missed, through }
    }
}

impl Drop for Subscriber {
    fn drop(&mut self) {
        drop(self.mailbox.take(&self.subscribers.queued, true));
        let mut registry = self.subscribers.registry();
        registry.all.remove(&self.subscriber_key);
        self.subscribers.count.fetch_sub(1, Ordering::Relaxed);
        for (id, (key, end)) in std::mem::take(&mut self.ranges) {
            registry.index.remove(&key, &end, (self.subscriber_key, id));
        }
    }
}

#[cfg(test)]
mod tests;
