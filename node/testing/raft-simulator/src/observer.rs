//! Checks that all nodes apply the same events.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use autoradio_check::{Change, Revision, WatchHistory};
use autoradio_machine::{Event, EventKind, LogIndex, Machine};
use autoradio_placement::seeded_hash::mix;
use autoradio_store::Observer;

use crate::{client::KEYS, findings::Findings, net::UNPOISONED};

/// A global record of the applied events.
#[derive(Default)]
pub(crate) struct History {
    /// The hash of all events up to each log index.
    chains: BTreeMap<LogIndex, u64>,
    /// The changes that each node process has applied.
    watched: Vec<WatchHistory>,
    snapshots_taken: usize,
}

/// The record that all nodes share. Clones refer to the same record.
#[derive(Clone, Default)]
pub(crate) struct SharedHistory(Arc<Mutex<History>>);

impl SharedHistory {
    /// The changes that each node process has applied, in the form that the watch checker takes.
    pub(crate) fn watched(&self) -> Vec<WatchHistory> {
        self.0.lock().expect(UNPOISONED).watched.clone()
    }

    /// How often a node installed another node's snapshot.
    pub(crate) fn snapshots_taken(&self) -> usize {
        self.0.lock().expect(UNPOISONED).snapshots_taken
    }
}

/// Observes the consensus of one node process.
pub(crate) struct ApplyObserver {
    name: String,
    book: SharedHistory,
    findings: Findings,
    at: Mutex<Progress>,
}

/// A process's progress through the log.
#[derive(Clone, Copy, Default)]
struct Progress {
    /// The hash of the events so far.
    chain: u64,
    index: LogIndex,
    /// The index in `watched` of the changes since the last start or snapshot.
    watched: Option<usize>,
}

impl ApplyObserver {
    pub(crate) fn new(name: String, book: SharedHistory, findings: Findings) -> Self {
        Self { name, book, findings, at: Mutex::default() }
    }
}

fn fold(chain: u64, event: &Event) -> u64 {
    let kv = &event.kv;
    let numbers = [
        u64::from(event.kind == EventKind::Put),
        kv.create_revision.unsigned_abs(),
        kv.mod_revision.unsigned_abs(),
        kv.version.unsigned_abs(),
        kv.lease.unsigned_abs(),
        event.prev_kv.as_ref().map_or(0, |kv| kv.mod_revision.unsigned_abs()),
    ];
    let chain = numbers.into_iter().fold(chain, |h, n| mix(h ^ n).wrapping_add(n));
    kv.key.iter().chain(&kv.value).fold(chain, |h, b| (h ^ u64::from(*b)).wrapping_mul(0x0100_0000_01b3))
}

/// A change of one of the clients' keys.
fn change(event: &Event) -> Option<Change> {
    let key = std::str::from_utf8(&event.kv.key).ok().filter(|key| key.starts_with(KEYS))?.to_owned();
    let value = (event.kind == EventKind::Put).then(|| crate::client::value(&event.kv.value)).flatten();
    Some(Change { revision: event.kv.mod_revision, key, value })
}

impl Observer for ApplyObserver {
    fn applied(&self, machine: &Machine, index: LogIndex, events: &[Event]) {
        let mut at = self.at.lock().expect(UNPOISONED);
        let mut book = self.book.0.lock().expect(UNPOISONED);
        if index <= at.index {
            self.findings.add_internal(format!("{} applied entry {index} after {}", self.name, at.index));
        }
        let chain = events.iter().fold(at.chain, fold);
        (at.chain, at.index) = (chain, index);
        if *book.chains.entry(index).or_insert(chain) != chain {
            self.findings
                .add_internal(format!("{} applied different events than other nodes up to entry {index}", self.name));
        }
        let Some(watched) = at.watched.and_then(|place| book.watched.get_mut(place)) else { return };
        watched.changes.extend(events.iter().filter_map(change));
        watched.through = machine.revision();
    }

    fn restored(&self, machine: &Machine, index: LogIndex) {
        let mut at = self.at.lock().expect(UNPOISONED);
        let mut book = self.book.0.lock().expect(UNPOISONED);
        book.snapshots_taken += usize::from(at.watched.is_some());
        let known = if index == 0 { Some(0) } else { book.chains.get(&index).copied() };
        let Some(chain) = known else {
            self.findings
                .add_internal(format!("{} has a snapshot of entry {index}, which no node has applied", self.name));
            return;
        };
        let revision: Revision = machine.revision();
        let number = book.watched.len();
        book.watched.push(WatchHistory {
            watcher: format!("{} from revision {revision}", self.name),
            from: revision + 1,
            through: revision,
            changes: Vec::new(),
        });
        *at = Progress { chain, index, watched: Some(number) };
    }
}
