//! The multi-version store, as in etcd: the versions of every key, and the keys changed at each revision.
//!
//! Writes are pending under the next revision until [`Mvcc::commit`] or [`Mvcc::rollback`] is called. Reads at the
//! newest revision see pending writes, so the operations of a transaction see each other's effects.
//!
//! The maps are persistent, so cloning is free and a reader never blocks a writer. Live keys, tombstones and older
//! versions are in separate maps, so that reads of current values do not slow down as history grows.

mod file_content;
mod version;

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use imbl::OrdMap;

pub(crate) use self::version::{Pair, Version};
use crate::{
    Event, EventKind, KeyValue, LeaseId, RangeRequest, RangeResponse, Refusal, Revision, Value,
    budget::Budget,
    file::is_file_chunk,
    own_keys::{OWN_PREFIXES, Protection},
    quota::VERSION_BYTES,
    range::select,
    span::Span,
};

/// The revision of an empty store, as in etcd.
const FIRST_REVISION: Revision = 1;

/// Number of key changes that one compaction command covers, rounded up to whole revisions. The batch is limited
/// because each command blocks all nodes at the same time, for tens of milliseconds.
const COMPACTION_BATCH_CHANGES: usize = 10_000;

/// A read of the history is limited to a number of changes. This many bytes of file content count as one change, so
/// that one read returns about a megabyte at most.
const CONTENT_BYTES_PER_CHANGE: usize = 100;

/// All keys with all versions that are not compacted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Mvcc {
    /// The newest version of each existing key.
    live: OrdMap<Bytes, Version>,
    /// The tombstones of deleted keys, until they are compacted. A queue workload may leave a million per day.
    tombstones: OrdMap<Bytes, Version>,
    /// All earlier versions, by key and mod revision.
    older: OrdMap<(Bytes, Revision), Version>,
    /// The keys that each revision changed, in order. The map starts at the compacted revision.
    changes: OrdMap<Revision, Arc<[Bytes]>>,
    current: Revision,
    /// The compacted revision. It is -1 until the first compaction, so that `Compact(0)` works once, as in etcd.
    compacted: Revision,
    /// The bytes that count towards the quota, for all versions including pending ones.
    bytes: u64,
    /// The total size of the newest versions of existing keys, as counted for the quota.
    live_bytes: u64,
    pending: Vec<Bytes>,
    /// The index of each key in `pending`. Without it, deleting many keys would take quadratic time.
    pending_indexes: BTreeMap<Bytes, u32>,
}

impl Default for Mvcc {
    fn default() -> Self {
        Self {
            live: OrdMap::new(),
            tombstones: OrdMap::new(),
            older: OrdMap::new(),
            changes: OrdMap::new(),
            current: FIRST_REVISION,
            compacted: -1,
            bytes: 0,
            live_bytes: 0,
            pending: Vec::new(),
            pending_indexes: BTreeMap::new(),
        }
    }
}

/// A key with its newest version.
type Newest<'a> = (&'a Bytes, &'a Version);

/// Merges two iterators that are sorted by key and have no key in common.
fn merged<'a>(
    live: impl Iterator<Item = Newest<'a>>,
    tombstones: impl Iterator<Item = Newest<'a>>,
) -> impl Iterator<Item = Newest<'a>> {
    let (mut live, mut tombstones) = (live.peekable(), tombstones.peekable());
    std::iter::from_fn(move || match (live.peek(), tombstones.peek()) {
        (Some((one, _)), Some((other, _))) if other < one => tombstones.next(),
        (None, _) => tombstones.next(),
        _ => live.next(),
    })
}

impl Mvcc {
    /// Builds a store from the versions of each key, oldest first.
    pub(crate) fn from_parts(keys: BTreeMap<Bytes, Vec<Version>>, current: Revision, compacted: Revision) -> Self {
        let mut store = Self { current, compacted, ..Self::default() };
        let mut changes: BTreeMap<Revision, Vec<(u32, Bytes)>> = BTreeMap::new();
        for (key, mut versions) in keys {
            for version in versions.iter().filter(|v| v.mod_revision >= compacted) {
                changes.entry(version.mod_revision).or_default().push((version.sub, key.clone()));
            }
            store.bytes += versions.iter().map(|version| weight(&key, version)).sum::<u64>();
            let Some(newest) = versions.pop() else { continue };
            store.live_bytes += live_weight(&key, &newest);
            store.older.extend(versions.into_iter().map(|version| ((key.clone(), version.mod_revision), version)));
            store.replace_newest(&key, newest);
        }
        store.changes = changes
            .into_iter()
            .map(|(revision, mut keys)| {
                keys.sort();
                (revision, keys.into_iter().map(|(_, key)| key).collect::<Arc<[Bytes]>>())
            })
            .collect();
        store
    }

    /// Each key with all its versions, oldest first.
    pub(crate) fn versions(&self) -> impl Iterator<Item = (&Bytes, Vec<&Version>)> {
        let mut older = self.older.iter().peekable();
        merged(self.live.iter(), self.tombstones.iter()).map(move |(key, newest)| {
            let mut versions = Vec::new();
            while let Some((_, version)) = older.next_if(|((of, _), _)| of == key) {
                versions.push(version);
            }
            versions.push(newest);
            (key, versions)
        })
    }

    /// The number of keys that have versions, including tombstones.
    pub(crate) fn len(&self) -> usize {
        self.live.len() + self.tombstones.len()
    }

    /// The number of existing keys, excluding those that the cluster owns.
    pub(crate) fn keys(&self) -> usize {
        self.live.len() - OWN_PREFIXES.iter().flat_map(|own| self.newest(own.keys)).count()
    }

    pub(crate) fn current(&self) -> Revision {
        self.current
    }

    pub(crate) fn compacted(&self) -> Revision {
        self.compacted
    }

    /// The size of all versions in bytes, as counted against the storage quota.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The quota size of the newest versions of existing keys.
    pub(crate) fn live_bytes(&self) -> u64 {
        self.live_bytes
    }

    /// The newest version of a key, pending ones included.
    pub(crate) fn get(&self, key: &[u8]) -> Option<Pair<'_>> {
        let (key, version) = self.live.get_key_value(key)?;
        Pair::of(key, version)
    }

    /// The newest version of a key, even if it is a tombstone.
    fn last(&self, key: &Bytes) -> Option<&Version> {
        self.live.get(key).or_else(|| self.tombstones.get(key))
    }

    /// The newest version of each key-value pair in a range, ordered by key. Includes pending changes.
    pub(crate) fn newest(&self, span: Span<'_>) -> impl Iterator<Item = Pair<'_>> {
        let live = span.parts().flat_map(|part| self.live.range::<_, [u8]>(part.bounds()));
        live.filter_map(|(key, version)| Pair::of(key, version))
    }

    /// The pairs of a range at a revision, by key. Yields `None` for a key that did not exist then.
    fn at(&self, span: Span<'_>, revision: Revision) -> impl Iterator<Item = Option<Pair<'_>>> {
        let all = span.parts().flat_map(|part| {
            let (live, tombstones) =
                (self.live.range::<_, [u8]>(part.bounds()), self.tombstones.range::<_, [u8]>(part.bounds()));
            merged(live, tombstones)
        });
        all.map(move |(key, newest)| {
            let version = if newest.mod_revision <= revision { Some(newest) } else { self.before(key, revision) };
            Pair::of(key, version?)
        })
    }

    /// A key as it was before the pending changes.
    pub(crate) fn committed<'a>(&'a self, key: &'a Bytes) -> Option<Pair<'a>> {
        let newest = self.last(key).filter(|version| version.mod_revision <= self.current);
        Pair::of(key, newest.or_else(|| self.before(key, self.current))?)
    }

    /// Among a key's superseded versions, returns the newest one that was written at or before `revision`.
    fn before(&self, key: &Bytes, revision: Revision) -> Option<&Version> {
        let ((of, _), version) = self.older.get_prev(&(key.clone(), revision))?;
        (of == key).then_some(version)
    }

    /// Rejects revisions that are compacted or in the future.
    pub(crate) fn check_revision(&self, revision: Revision) -> Result<(), Refusal> {
        if revision > self.current {
            return Err(Refusal::FutureRevision);
        }
        if revision > 0 && revision < self.compacted {
            return Err(Refusal::Compacted { compact_revision: self.compacted });
        }
        Ok(())
    }

    /// Reads a range, and charges the budget for the keys scanned and the bytes returned.
    pub(crate) fn range(
        &self,
        request: &RangeRequest,
        protection: Protection,
        budget: &mut Budget,
    ) -> Result<RangeResponse, Refusal> {
        if request.key.is_empty() {
            return Err(Refusal::EmptyKey);
        }
        self.check_revision(request.revision)?;
        let spans = protection.spans(Span { start: &request.key, end: &request.range_end });
        // Treat a request for the current revision as a read of the newest state, which is faster. Paginating clients
        // pass that revision explicitly.
        let is_now = request.revision <= 0 || (request.revision == self.current && self.pending.is_empty());
        if is_now {
            select(spans.flat_map(|span| self.newest(span)).map(Some), request, budget)
        } else {
            select(spans.flat_map(|span| self.at(span, request.revision)), request, budget)
        }
    }

    /// Puts one key under the pending revision.
    pub(crate) fn put(&mut self, key: &Bytes, value: Bytes, lease: LeaseId) {
        let (revision, sub) = (self.current + 1, self.mark_pending(key));
        let (create_revision, version) = self.live.get(key).map_or((revision, 1), |last| {
            // A second put in the same transaction does not increment the version.
            let more = i64::from(last.mod_revision != revision);
            (last.create_revision, last.version + more)
        });
        let value = Some(Value::Resident(value));
        self.write(key, Version { mod_revision: revision, sub, create_revision, version, lease, value });
    }

    /// Adds a version of a key and updates the size totals. Replaces any version of that key from the same revision.
    fn write(&mut self, key: &Bytes, version: Version) {
        self.bytes += weight(key, &version);
        self.live_bytes += live_weight(key, &version);
        let revision = version.mod_revision;
        let Some(before) = self.replace_newest(key, version) else { return };
        self.live_bytes -= live_weight(key, &before);
        if before.mod_revision == revision {
            self.bytes -= weight(key, &before);
        } else {
            self.older.insert((key.clone(), before.mod_revision), before);
        }
    }

    /// Makes a version the newest of its key, and returns the previous one.
    fn replace_newest(&mut self, key: &Bytes, version: Version) -> Option<Version> {
        let (to, from) = if version.value.is_some() {
            (&mut self.live, &mut self.tombstones)
        } else {
            (&mut self.tombstones, &mut self.live)
        };
        let before = to.insert(key.clone(), version);
        // Check first, because `remove` copies shared tree nodes even if the key is absent.
        if before.is_some() || !from.contains_key(key) { before } else { from.remove(key) }
    }

    /// Deletes one key under the pending revision, if it exists.
    pub(crate) fn delete(&mut self, key: &Bytes) {
        if self.get(key).is_none() {
            return;
        }
        let (mod_revision, sub) = (self.current + 1, self.mark_pending(key));
        let tombstone = Version { mod_revision, sub, create_revision: 0, version: 0, lease: 0, value: None };
        self.write(key, tombstone);
    }

    /// The keys that have pending changes.
    pub(crate) fn pending(&self) -> &[Bytes] {
        &self.pending
    }

    /// Adds a key to the pending changes unless it is listed already, and returns its index.
    fn mark_pending(&mut self, key: &Bytes) -> u32 {
        if let Some(place) = self.pending_indexes.get(key) {
            return *place;
        }
        let place = u32::try_from(self.pending.len()).expect("memory runs out before 2^32 keys are pending");
        self.pending.push(key.clone());
        self.pending_indexes.insert(key.clone(), place);
        place
    }

    /// Commits any pending changes as the next revision, and returns their events.
    pub(crate) fn commit(&mut self) -> Vec<Event> {
        if self.pending.is_empty() {
            return Vec::new();
        }
        self.current += 1;
        self.pending_indexes.clear();
        let keys = std::mem::take(&mut self.pending);
        let event = |key| self.event(key, self.current, true).expect("a value that was just written is in memory");
        let events = keys.iter().filter_map(event).collect();
        self.changes.insert(self.current, keys.into());
        events
    }

    /// Discards the pending changes.
    pub(crate) fn rollback(&mut self) {
        self.pending_indexes.clear();
        for key in std::mem::take(&mut self.pending) {
            let Some(undone) = self.live.remove(&key).or_else(|| self.tombstones.remove(&key)) else { continue };
            self.bytes -= weight(&key, &undone);
            self.live_bytes -= live_weight(&key, &undone);
            if let Some(place) = self.before(&key, Revision::MAX).map(|version| (key.clone(), version.mod_revision))
                && let Some(version) = self.older.remove(&place)
            {
                self.live_bytes += live_weight(&key, &version);
                self.replace_newest(&key, version);
            }
        }
    }

    /// The event of a key at a revision. Its `prev_kv` omits file content, so that deleting a file does not read the
    /// whole file.
    fn event(&self, key: &Bytes, revision: Revision, with_prev: bool) -> Result<Option<Event>, Refusal> {
        let newest = self.last(key).filter(|version| version.mod_revision == revision);
        let Some(version) = newest.or_else(|| self.older.get(&(key.clone(), revision))) else { return Ok(None) };
        let before = if with_prev { self.before(key, revision - 1) } else { None };
        let prev_kv = before.and_then(|version| Pair::of(key, version)).map(Pair::to_kv);
        let (kind, kv) = match Pair::of(key, version) {
            Some(pair) => (EventKind::Put, pair.with_value(pair.whole_value.load()?)),
            None => (EventKind::Delete, KeyValue { key: key.clone(), mod_revision: revision, ..KeyValue::default() }),
        };
        Ok(Some(Event { kind, kv, prev_kv }))
    }

    /// Returns the events of revisions `from..=through`, and the last revision covered. Stops after `limit` revisions
    /// with events (0 for no limit), or after scanning `changes_max` changes.
    pub(crate) fn history(
        &self,
        span: Span<'_>,
        from: Revision,
        through: Revision,
        limit: usize,
        changes_max: usize,
    ) -> Result<(Vec<Event>, Revision), Refusal> {
        if from < self.compacted {
            return Err(Refusal::Compacted { compact_revision: self.compacted });
        }
        let mut events = Vec::new();
        let (mut revisions, mut scanned) = (0, 0);
        // Clamp the end of the range, because the map panics on a range that ends before it begins.
        for (revision, keys) in self.changes.range(from..=through.max(from)).take_while(|(r, _)| **r <= through) {
            // Omit `prev_kv` at the compacted revision, because compaction has removed the previous values.
            let with_prev = *revision > self.compacted;
            let before = events.len();
            for key in keys.iter().filter(|key| span.contains(key)) {
                let Some(event) = self.event(key, *revision, with_prev)? else { continue };
                if is_file_chunk(key) {
                    scanned += event.kv.value.len() / CONTENT_BYTES_PER_CHANGE;
                }
                events.push(event);
            }
            revisions += usize::from(events.len() > before);
            scanned += keys.len();
            if (limit > 0 && revisions == limit) || scanned >= changes_max {
                return Ok((events, *revision));
            }
        }
        Ok((events, through))
    }

    /// Advances the revision without changing any key.
    pub(crate) fn skip(&mut self, revisions: Revision) {
        self.current = self.current.saturating_add(revisions);
    }

    /// The revision that the next compaction command should compact to. This is `revision`, or a lower revision if
    /// there are too many changes for one command.
    pub(crate) fn compaction_step(&self, revision: Revision) -> Revision {
        if revision > self.current {
            return revision;
        }
        let mut scanned = 0;
        for (changed, keys) in self.changes.range::<_, Revision>(..revision) {
            scanned += keys.len();
            if scanned >= COMPACTION_BATCH_CHANGES && *changed > self.compacted {
                return *changed;
            }
        }
        revision
    }

    pub(crate) fn compact(&mut self, revision: Revision) -> Result<(), Refusal> {
        if revision <= self.compacted {
            return Err(Refusal::Compacted { compact_revision: self.compacted });
        }
        if revision > self.current {
            return Err(Refusal::FutureRevision);
        }
        self.compacted = revision;
        // Only keys changed up to `revision` can have obsolete versions, so the rest of the store is not scanned.
        while let Some((changed, keys)) = self.changes.get_min().cloned().filter(|(changed, _)| *changed <= revision) {
            keys.iter().for_each(|key| self.compact_key(key, revision));
            if changed == revision {
                break;
            }
            self.changes.remove(&changed);
        }
        Ok(())
    }

    /// Removes the versions of a key that are not visible at `revision` or later.
    fn compact_key(&mut self, key: &Bytes, revision: Revision) {
        // The newest version at `revision` stays readable. A tombstone stays only if it was written exactly at
        // `revision`, because watchers may still request that delete event.
        let stays = |version: &Version| version.value.is_some() || version.mod_revision == revision;
        let newest = self.last(key).filter(|version| version.mod_revision <= revision);
        let last = newest.or_else(|| self.before(key, revision));
        let Some((last, stays)) = last.map(|last| (last.mod_revision, stays(last))) else { return };
        let through = if stays { last - 1 } else { last };
        while let Some(place) = self.before(key, through).map(|version| (key.clone(), version.mod_revision)) {
            self.bytes -= self.older.remove(&place).map_or(0, |gone| weight(key, &gone));
        }
        if !stays && let Some(gone) = self.tombstones.get(key).filter(|version| version.mod_revision == last) {
            self.bytes -= weight(key, gone);
            self.tombstones.remove(key);
        }
    }

    /// Checksum over every version up to `revision`.
    pub(crate) fn hash(&self, revision: Revision) -> Result<u32, Refusal> {
        self.check_revision(revision)?;
        let revision = if revision > 0 { revision } else { self.current };
        let mut hash = 0;
        for (key, versions) in self.versions() {
            for v in versions.into_iter().filter(|v| v.mod_revision <= revision) {
                hash = crc32c::crc32c_append(hash, key);
                for number in [v.mod_revision, v.create_revision, v.version, v.lease, i64::from(v.value.is_some())] {
                    hash = crc32c::crc32c_append(hash, &number.to_be_bytes());
                }
                if let Some(value) = &v.value {
                    hash = crc32c::crc32c_append(hash, &value.load()?);
                }
            }
        }
        Ok(hash)
    }
}

/// A version's size for the quota.
fn weight(key: &Bytes, version: &Version) -> u64 {
    VERSION_BYTES + (key.len() + version.value.as_ref().map_or(0, Value::len)) as u64
}

/// The size that a key's newest version counts towards the quota; 0 for a tombstone.
fn live_weight(key: &Bytes, newest: &Version) -> u64 {
    if newest.value.is_some() { weight(key, newest) } else { 0 }
}
