//! Special handling of file chunks: the store erases their old values, and moves current values out of memory.
//!
//! An erased version keeps its metadata, with an empty value. Watchers therefore still get every event, and the
//! snapshot format does not change.

use bytes::Bytes;

use super::Mvcc;
use crate::{
    ContentStore, Revision,
    file::{CHUNKS, is_file_chunk},
};

impl Mvcc {
    /// Erases the file content that the pending changes delete or overwrite. A rollback cannot restore the content, so
    /// call this only right before [`Mvcc::commit`].
    pub(crate) fn erase_replaced_content(&mut self) {
        let chunks = self.pending.iter().filter(|key| is_file_chunk(key));
        let replaced = chunks.filter_map(|key| Some((key.clone(), self.before(key, Revision::MAX)?.mod_revision)));
        self.erase(replaced.collect());
    }

    /// Erases every deleted or overwritten value of the keys with this prefix.
    pub(crate) fn erase_old_values(&mut self, prefix: &'static str) {
        let from = (Bytes::from_static(prefix.as_bytes()), Revision::MIN);
        let old =
            self.older.range(from..).map(|(place, _)| place).take_while(|(key, _)| key.starts_with(prefix.as_bytes()));
        self.erase(old.cloned().collect());
    }

    /// Moves the newest value of a key out of memory.
    pub(crate) fn offload(&mut self, key: &[u8], store: &dyn ContentStore) {
        if let Some(value) = self.live.get_mut(key).and_then(|version| version.value.as_mut()) {
            value.offload(store);
        }
    }

    /// Whether any file chunk exists, or any was deleted since the last compaction.
    pub(crate) fn has_chunks(&self) -> bool {
        let first = Bytes::from_static(CHUNKS.as_bytes());
        [&self.live, &self.tombstones]
            .iter()
            .any(|keys| keys.get_next(&first).is_some_and(|(key, _)| is_file_chunk(key)))
    }

    fn erase(&mut self, versions: Vec<(Bytes, Revision)>) {
        for place in versions {
            if let Some(value) = self.older.get_mut(&place).and_then(|version| version.value.as_mut()) {
                self.bytes -= std::mem::take(value).len() as u64;
            }
        }
    }
}
