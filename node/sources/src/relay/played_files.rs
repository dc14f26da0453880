//! Remembers the files that a relay has played to their end, so that it moves on to the next entry of a playlist.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, PoisonError},
};

use autoradio_text::redact;
use url::Url;

use super::rules::ENTRIES_MAX;

/// The URLs of played files, without their queries, which often hold a new token each time. Clones share the state.
#[derive(Clone, Default)]
pub(super) struct PlayedFiles(Arc<Mutex<BTreeSet<String>>>);

impl PlayedFiles {
    fn with<T>(&self, access: impl FnOnce(&mut BTreeSet<String>) -> T) -> T {
        access(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(super) fn record(&self, url: &Url) {
        self.with(|played| {
            if played.len() >= ENTRIES_MAX {
                played.clear();
            }
            played.insert(redact::bare_url(url.as_str()));
        });
    }

    pub(super) fn contains(&self, url: &Url) -> bool {
        self.with(|played| played.contains(&redact::bare_url(url.as_str())))
    }

    pub(super) fn clear(&self) {
        self.with(BTreeSet::clear);
    }
}
