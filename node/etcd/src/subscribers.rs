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
    limits::{HUB_BATCHES, NOTICES_AT_ONCE, NOTICES_MAX},
    watched_keys::Index,
};

/// Subscribers woken between two yields. That takes a few hundred microseconds, so Raft is never delayed for long in
/// replicating the same changes.
const AT_A_TIME: usize = 16;

/// A subscriber's connection and serial number. Subscribers are woken in this order.
type Place = (Option<SocketAddr>, u64);

/// All subscribers of a node.
#[derive(Debug, Default)]
pub(super) struct Subscribers {
    hung: Mutex<Hung>,
    /// The number of subscribers, for callers that must not wait for the lock.
    count: AtomicUsize,
    /// All notices up to this revision have been queued.
    through: AtomicI64,
    /// The number of queued notices across all subscribers, counted once per matching range.
    untaken: AtomicUsize,
}

#[derive(Debug, Default)]
struct Hung {
    index: Index<(Place, i64)>,
    all: BTreeMap<Place, Arc<Drum>>,
    next: u64,
}

/// A subscriber's queue of notices, and the signal that wakes it.
#[derive(Debug, Default)]
struct Drum {
    rung: Notify,
    heard: Mutex<Heard>,
}

#[derive(Debug, Default)]
struct Heard {
    notices: VecDeque<Notice>,
    missed: Option<Revision>,
    /// Whether the subscriber has been dropped.
    is_gone: bool,
}

/// The mailboxes to notify, each with its notices.
type Due = Vec<(Arc<Drum>, Vec<Notice>)>;

/// A batch that affects some of a subscriber's ranges.
#[derive(Clone, Debug)]
pub(super) struct Notice {
    pub(super) batch: Arc<Batch>,
    /// The ids of the affected ranges.
    pub(super) ids: BTreeSet<i64>,
}

/// The notices that a subscriber has received since it last took them.
#[derive(Debug, Default)]
pub(super) struct News {
    pub(super) notices: VecDeque<Notice>,
    /// If set, notices were dropped, and the history must be read from this revision after `notices` are handled.
    pub(super) missed: Option<Revision>,
    /// Up to this revision, no other change affected the subscriber's ranges.
    pub(super) through: Revision,
}

impl News {
    /// The first revision that may affect the subscriber.
    pub(super) fn from(&self) -> Option<Revision> {
        self.notices.front().map(|notice| notice.batch.from).or(self.missed)
    }
}

/// A subscription to key ranges. Dropping it unsubscribes.
#[derive(Debug)]
pub(super) struct Subscriber {
    ears: Arc<Subscribers>,
    place: Place,
    drum: Arc<Drum>,
    ranges: BTreeMap<i64, (Bytes, Bytes)>,
}

const UNPOISONED: &str = "the subscriber lock is not poisoned";

impl Subscribers {
    /// Registers a subscriber on `connection`, with no ranges yet.
    pub(super) fn hang(self: &Arc<Self>, connection: Option<SocketAddr>) -> Subscriber {
        let drum = Arc::<Drum>::default();
        let mut hung = self.hung();
        let place = (connection, hung.next);
        hung.next += 1;
        hung.all.insert(place, drum.clone());
        self.count.fetch_add(1, Ordering::Relaxed);
        Subscriber { ears: self.clone(), place, drum, ranges: BTreeMap::new() }
    }

    /// Whether there are any subscribers.
    pub(super) fn any(&self) -> bool {
        self.count.load(Ordering::Relaxed) > 0
    }

    /// A batch that makes every subscriber read the history after the last notified revision.
    pub(super) fn look(&self) -> Arc<Batch> {
        let through = self.through.load(Ordering::Acquire);
        Batch::without_events(None, through + 1, through)
    }

    /// Notifies the affected subscribers of `batches`, which must be ordered oldest first.
    pub(super) async fn tell(&self, batches: Vec<Arc<Batch>>) {
        let mut untold = &batches[..];
        while !untold.is_empty() {
            let (due, rest) = self.due(untold);
            for some in due.chunks(AT_A_TIME) {
                for (drum, notices) in some {
                    drum.tell(notices, &self.untaken);
                }
                tokio::task::yield_now().await;
            }
            if let [.., last] = &untold[..untold.len() - rest.len()] {
                // A subscriber that reads this revision also sees all the notices queued before it.
                self.through.fetch_max(last.through, Ordering::Release);
            }
            untold = rest;
        }
    }

    /// Builds the notices for the first batches, in wake-up order, and returns the remaining batches.
    /// Stopping early lets other tasks run when many subscribers watch keys that change often.
    fn due<'a>(&self, mut batches: &'a [Arc<Batch>]) -> (Due, &'a [Arc<Batch>]) {
        let hung = self.hung();
        let mut due: BTreeMap<Place, Vec<Notice>> = BTreeMap::new();
        let (mut found, mut count) = (Vec::new(), 0);
        while let [batch, rest @ ..] = batches
            && count < NOTICES_AT_ONCE
        {
            batches = rest;
            match &batch.keys {
                Some(keys) => hung.index.find(&sorted(keys), &mut found),
                None => hung.all.keys().for_each(|place| {
                    due.entry(*place).or_default().push(Notice { batch: batch.clone(), ids: BTreeSet::new() });
                }),
            }
            count += found.len();
            for (place, id) in found.drain(..) {
                let notices = due.entry(place).or_default();
                match notices.last_mut().filter(|notice| Arc::ptr_eq(&notice.batch, batch)) {
                    Some(notice) => {
                        notice.ids.insert(id);
                    }
                    None => notices.push(Notice { batch: batch.clone(), ids: [id].into() }),
                }
            }
        }
        let due = due.into_iter().filter_map(|(place, notices)| Some((hung.all.get(&place)?.clone(), notices)));
        (due.collect(), batches)
    }

    fn hung(&self) -> MutexGuard<'_, Hung> {
        self.hung.lock().expect(UNPOISONED)
    }
}

/// Sorts and deduplicates the keys.
fn sorted(keys: &[Bytes]) -> Vec<&[u8]> {
    let mut keys: Vec<&[u8]> = keys.iter().map(|key| &key[..]).collect();
    keys.sort_unstable();
    keys.dedup();
    keys
}

impl Drum {
    /// Queues `notices` and wakes the subscriber. `queued` counts the notices of all subscribers.
    fn tell(&self, notices: &[Notice], untaken: &AtomicUsize) {
        let mut heard = self.heard.lock().expect(UNPOISONED);
        if heard.is_gone {
            return;
        }
        for notice in notices {
            let all = notice.batch.keys.is_none();
            let has_room = heard.notices.len() < HUB_BATCHES && untaken.load(Ordering::Relaxed) < NOTICES_MAX;
            if heard.missed.is_none() && !all && has_room {
                untaken.fetch_add(notice.ids.len(), Ordering::Relaxed);
                heard.notices.push_back(notice.clone());
            } else {
                heard.missed.get_or_insert(notice.batch.from);
            }
        }
        drop(heard);
        self.rung.notify_one();
    }

    /// Empties the mailbox and returns its contents.
    fn take(&self, untaken: &AtomicUsize, is_gone: bool) -> Heard {
        let left = Heard { is_gone, ..Heard::default() };
        let heard = std::mem::replace(&mut *self.heard.lock().expect(UNPOISONED), left);
        untaken.fetch_sub(heard.notices.iter().map(|notice| notice.ids.len()).sum(), Ordering::Relaxed);
        heard
    }
}

impl Subscriber {
    /// Adds a range under `id`. The caller must read earlier changes from the store.
    pub(super) fn listen(&mut self, id: i64, key: &Bytes, end: &Bytes) {
        self.ignore(id);
        self.ranges.insert(id, (key.clone(), end.clone()));
        self.ears.hung().index.add(key, end, (self.place, id));
    }

    /// Removes the range with this `id`.
    pub(super) fn ignore(&mut self, id: i64) {
        if let Some((key, end)) = self.ranges.remove(&id) {
            self.ears.hung().index.remove(&key, &end, (self.place, id));
        }
    }

    /// Waits for new notices. Returns at once if any arrived since the last call returned.
    pub(super) async fn rung(&self) {
        self.drum.rung.notified().await;
    }

    /// Takes all queued notices.
    pub(super) fn take(&self) -> News {
        // Read the revision before the notices, so that it never covers a notice that is not taken.
        let through = self.ears.through.load(Ordering::Acquire);
        let Heard { notices, missed, .. } = self.drum.take(&self.ears.untaken, false);
        News { notices, missed, through }
    }
}

impl Drop for Subscriber {
    fn drop(&mut self) {
        drop(self.drum.take(&self.ears.untaken, true));
        let mut hung = self.ears.hung();
        hung.all.remove(&self.place);
        self.ears.count.fetch_sub(1, Ordering::Relaxed);
        for (id, (key, end)) in std::mem::take(&mut self.ranges) {
            hung.index.remove(&key, &end, (self.place, id));
        }
    }
}

#[cfg(test)]
mod tests;

//~ AT_A_TIME>WAKEUPS_PER_YIELD Place>SubscriberKey place>subscriber_key Hung>Registry hung>registry untaken>queued Drum>Mailbox drum>mailbox rung#0>wakeup rung#2>notified Heard>MailboxState heard>state is_gone>is_closed Due>Deliveries due>deliveries News>Updates ears>subscribers hang>register look>resync_batch tell>notify untold>remaining some>group listen>add_range ignore>remove_range from#0>first_revision left>emptied
