//! Remembers the files that a relay has played to their end, so that it moves on to the next entry of a playlist.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
};

use autoradio_text::redact;
use url::Url;

use super::rules::ENTRIES_MAX;

/// Identifies a playlist entry across downloads of the playlist.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EntryId {
    /// The URL without its query, which often holds a new token each time.
    bare_url: String,
    /// Distinguishes a repeated jingle, and files whose URLs differ only in the query.
    occurrence: usize,
}

/// Assigns ids to the entries of one pass through a playlist.
#[derive(Default)]
pub(super) struct EntryIds(BTreeMap<String, usize>);

impl EntryIds {
    pub(super) fn assign(&mut self, url: &Url) -> EntryId {
        let bare_url = redact::bare_url(url.as_str());
        let occurrence = *self.0.entry(bare_url.clone()).and_modify(|count| *count += 1).or_default();
        EntryId { bare_url, occurrence }
    }
}

/// The kind of an entry that was played to its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Played {
    /// All of a declared length arrived.
    File,
    /// The response had no length, so it was either a file or a live stream that ended.
    FileOrStream,
}

/// The entries that were played to their end. Clones share the state.
#[derive(Clone, Default)]
pub(super) struct PlayedFiles(Arc<Mutex<BTreeMap<EntryId, Played>>>);

impl PlayedFiles {
    fn with<T>(&self, access: impl FnOnce(&mut BTreeMap<EntryId, Played>) -> T) -> T {
        access(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(super) fn record(&self, entry: EntryId, kind: Played) {
        self.with(|played| {
            if played.len() >= ENTRIES_MAX {
                played.clear();
            }
            played.insert(entry, kind);
        });
    }

    pub(super) fn get(&self, entry: &EntryId) -> Option<Played> {
        self.with(|played| played.get(entry).copied())
    }

    /// Forgets the entries that may be live streams.
    pub(super) fn forget_streams(&self) {
        self.with(|played| played.retain(|_, kind| *kind == Played::File));
    }

    pub(super) fn clear(&self) {
        self.with(BTreeMap::clear);
    }
}
