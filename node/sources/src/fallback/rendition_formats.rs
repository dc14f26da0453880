//! The formats of renditions. Each mount checks them every second, and parsing one reads the disk, so they are cached.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
};

use autoradio_machine::{ContentId, Machine, Rendition, StoredFile, Value};
use autoradio_media::Format;

/// The format is `None` for a rendition without audio.
type Formats = BTreeMap<ContentId, (StoredFile, Option<Format>)>;

/// A cache of rendition formats. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct RenditionFormats(Arc<Mutex<Formats>>);

impl RenditionFormats {
    fn lock(&self) -> MutexGuard<'_, Formats> {
        self.0.lock().expect("the format cache lock is never poisoned")
    }

    /// The format of a rendition with these chunks. `None` if it has no audio or cannot be read.
    pub(super) fn of(&self, rendition: &Rendition, chunks: &[Value]) -> Option<Format> {
        let cached = self.lock().get(&rendition.file.content).cloned();
        if let Some((_, format)) = cached {
            return format;
        }
        // The store logs a failed read, and stops the node.
        let format = Format::of_file(&rendition.content_type, &chunks.first()?.load().ok()?);
        self.lock().insert(rendition.file.content, (rendition.file, format.clone()));
        format
    }

    /// Drops the formats of renditions that were deleted.
    pub(super) fn prune(&self, machine: &Machine) {
        self.lock().retain(|_, (file, _)| machine.file_chunks(*file).is_some());
    }
}
