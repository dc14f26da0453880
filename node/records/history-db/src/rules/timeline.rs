//! Merges the parts of a play or a source session that different origins recorded.

use std::collections::BTreeMap;

use crate::record::{Source, Track, WriterId};

/// The longest gap within a play or a source session. It covers a lost heartbeat and a failover.
pub(crate) const MAX_GAP_MS: i64 = 60_000;
/// An overlap of up to this length with the next entry is clock skew, and is cut off. A longer overlap means that a
/// partitioned cluster had two origins.
const MAX_SKEW_MS: i64 = 3_000;
/// The number of a mount's latest entries that an overlapping part is compared with.
const RECENT: usize = 4;

/// The content of a timeline entry.
pub(crate) trait Subject {
    /// Whether two adjacent parts are the same play or session.
    fn is_same(&self, other: &Self) -> bool;
    /// Takes over the details that a later part adds.
    fn absorb(&mut self, _later: &Self) {}
}

/// A source, with its DJ's id.
impl Subject for (Source, Option<u64>) {
    fn is_same(&self, other: &Self) -> bool {
        self == other
    }
}

impl Subject for Track {
    fn is_same(&self, other: &Self) -> bool {
        let other_recording = !self.isrc.is_empty() && !other.isrc.is_empty() && self.isrc != other.isrc;
        let same_name = !self.text.is_empty() || (self.artist == other.artist && self.title == other.title);
        self.text == other.text && same_name && !other_recording
    }

    fn absorb(&mut self, later: &Self) {
        let fields = [&mut self.title, &mut self.artist, &mut self.album, &mut self.label, &mut self.isrc];
        for (own, new) in fields.into_iter().zip([&later.title, &later.artist, &later.album, &later.label, &later.isrc])
        {
            if !new.is_empty() {
                own.clone_from(new);
            }
        }
    }
}

pub(crate) struct Entry<T> {
    pub mount: String,
    pub start_ms: i64,
    pub end_ms: i64,
    pub open: bool,
    pub subject: T,
    /// The writer and the end of the entry's first part.
    pub first_part: (WriterId, i64),
}

pub(crate) struct Timeline<T> {
    entries: Vec<Entry<T>>,
    /// The indexes of each mount's entries.
    mounts: BTreeMap<String, Vec<usize>>,
}

impl<T: Subject> Timeline<T> {
    pub(crate) fn new() -> Self {
        Self { entries: Vec::new(), mounts: BTreeMap::new() }
    }

    /// Adds a part, and returns the entry that contains it. Parts must arrive in order of start time.
    pub(crate) fn push(&mut self, part: Entry<T>) -> Option<&Entry<T>> {
        if part.end_ms <= part.start_ms && !part.open {
            return None;
        }
        let indexes = self.mounts.entry(part.mount.clone()).or_default();
        for (age, index) in indexes.iter().rev().take(RECENT).enumerate() {
            let entry = &mut self.entries[*index];
            let gap_ms = part.start_ms - entry.end_ms;
            if entry.subject.is_same(&part.subject) && (gap_ms < 0 || (age == 0 && gap_ms <= MAX_GAP_MS)) {
                entry.subject.absorb(&part.subject);
                if part.end_ms >= entry.end_ms {
                    (entry.end_ms, entry.open) = (part.end_ms, part.open);
                }
                return self.entries.get(*index);
            }
        }
        if let Some(last) = indexes.last().map(|index| &mut self.entries[*index])
            && last.start_ms < part.start_ms
            && last.end_ms - part.start_ms <= MAX_SKEW_MS
        {
            (last.end_ms, last.open) = (last.end_ms.min(part.start_ms), false);
        }
        indexes.push(self.entries.len());
        self.entries.push(part);
        self.entries.last()
    }

    /// Whether the part, or a later one of its mount, can change an entry that started before `time_ms`.
    pub(crate) fn can_change_before(&self, part: &Entry<T>, time_ms: i64) -> bool {
        let recent = self.mounts.get(&part.mount).into_iter().flatten().rev().take(RECENT);
        recent
            .map(|index| &self.entries[*index])
            .any(|entry| entry.start_ms < time_ms && part.start_ms <= entry.end_ms + MAX_GAP_MS)
    }

    pub(crate) fn count(&self) -> usize {
        self.entries.len()
    }

    /// Returns the merged entries in order of start time.
    pub(crate) fn finish(self) -> Vec<Entry<T>> {
        self.entries
    }
}
