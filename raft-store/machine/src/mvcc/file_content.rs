//! What the store does differently for the pieces of files: it erases their values from the history.
//!
//! An erased version keeps its place and its numbers, with an empty value. Watchers therefore still get every event, and
//! the snapshot format does not change.

use bytes::Bytes;

use super::Mvcc;
use crate::{
    Revision,
    file::{PIECES, is_file_piece},
};

impl Mvcc {
    /// Erases the file content that the pending changes delete or overwrite. A rollback cannot bring it back, so call this
    /// only right before [`Mvcc::commit`].
    pub(crate) fn erase_replaced_content(&mut self) {
        let pieces = self.pending.iter().filter(|key| is_file_piece(key));
        let replaced = pieces.filter_map(|key| Some((key.clone(), self.before(key, Revision::MAX)?.mod_revision)));
        self.erase(replaced.collect());
    }

    /// Erases the content of every piece that was deleted or overwritten earlier.
    pub(crate) fn erase_old_content(&mut self) {
        let from = (Bytes::from_static(PIECES.as_bytes()), Revision::MIN);
        let old = self.older.range(from..).map(|(place, _)| place).take_while(|(key, _)| is_file_piece(key));
        self.erase(old.cloned().collect());
    }

    fn erase(&mut self, versions: Vec<(Bytes, Revision)>) {
        for place in versions {
            if let Some(value) = self.older.get_mut(&place).and_then(|version| version.value.as_mut()) {
                self.bytes -= std::mem::take(value).len() as u64;
            }
        }
    }
}
