//! Caches the formats of renditions (transcoded fallback files). Each mount checks these formats every second, and
//! detecting a format reads from disk.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
};

use autoradio_machine::{ContentId, Machine, Rendition, StoredFile, Value};
use autoradio_media::Format;

/// How many chunks are searched for the first frame. A key frame can be larger than a chunk.
const CHUNKS_MAX: usize = 16;

/// The format of each transcoded file, by content id. The format is `None` if the file has no audio.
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
        let (mut start, mut format) = (Vec::new(), None);
        for chunk in chunks.iter().take(CHUNKS_MAX) {
            // A read error needs no handling here, because the store logs it and stops the node.
            start.extend_from_slice(&chunk.load().ok()?);
            format = Format::of_file(&rendition.content_type, &start.clone().into());
            if format.is_some() {
                break;
            }
        }
        self.lock().insert(rendition.file.content, (rendition.file, format.clone()));
        format
    }

    /// Drops the formats of renditions that were deleted.
    pub(super) fn prune(&self, machine: &Machine) {
        self.lock().retain(|_, (file, _)| machine.file_chunks(*file).is_some());
    }
}
