//! Reads consecutive frames of one epoch, and switches to another copy when one fails.

use std::collections::VecDeque;

use autoradio_files::{DataError, FormatError, layout::timestamp, rules::copies::Holder};
use autoradio_machine::MountName;

use super::locate::{all_holders, fetch, locate};
use crate::{block::Contents, disk::Selection, error::RecordingError, kind::StoredFile, shared::Shared};

#[derive(Debug)]
pub(crate) struct Cursor {
    mount: MountName,
    /// The files that can still be read, sorted by their first frame.
    files: VecDeque<StoredFile>,
    next_seq: u64,
    last_seq: u64,
    /// The time before which blocks are skipped. It is 0 after the first block.
    from_ms: u64,
    /// The failed copy that reaches furthest, and its error. Another copy may hold only the first of its frames.
    failure: Option<(StoredFile, String)>,
}

impl Cursor {
    /// `files` must belong to one epoch, be sorted, and hold all frames from `first_seq` to `last_seq`.
    pub(crate) fn new(
        mount: MountName,
        files: Vec<StoredFile>,
        (first_seq, last_seq): (u64, u64),
        from_ms: u64,
    ) -> Self {
        let start = files.iter().find(|stored| stored.file.end_ms >= from_ms).map_or(0, |it| it.file.first_seq);
        Self { mount, files: files.into(), next_seq: first_seq.max(start), last_seq, from_ms, failure: None }
    }

    /// The next blocks, or `None` at the end.
    pub(crate) async fn next(&mut self, shared: &Shared) -> Result<Option<Contents>, RecordingError> {
        let mut has_searched = false;
        while self.next_seq <= self.last_seq {
            let Some(stored) = self.best_copy(shared) else {
                let failure = self.failure.as_ref().filter(|(stored, _)| stored.file.last_seq >= self.next_seq);
                let near = failure.map(|(stored, _)| stored).or(self.files.front()).map(|stored| stored.file);
                let near = near.unwrap_or_default();
                if std::mem::replace(&mut has_searched, true) {
                    let reason = failure.map_or_else(|| "no copy was found".into(), |(_, error)| error.clone());
                    return Err(RecordingError::Unreadable {
                        mount: self.mount.clone(),
                        time: timestamp(near.start_ms),
                        reason,
                    });
                }
                // The files may have been moved or repaired since they were listed.
                let range_ms = (near.start_ms, near.end_ms + 1);
                let found = locate(shared, &all_holders(shared), &self.mount, range_ms, &|_, _| true).await;
                self.files
                    .extend(found.runs.into_iter().filter(|run| run.epoch == near.epoch).flat_map(|run| run.files));
                self.files.make_contiguous().sort_by_key(|stored| stored.file.first_seq);
                continue;
            };
            match self.read(shared, stored).await {
                Ok(contents) if contents.blocks.is_empty() => {}
                Ok(contents) => return Ok(Some(contents)),
                Err(error) => {
                    tracing::debug!(mount = %self.mount, file = %stored.file, %error, "cannot read a copy of a recording");
                    self.files.retain(|other| *other != stored);
                    if self.failure.as_ref().is_none_or(|(other, _)| other.file.last_seq <= stored.file.last_seq) {
                        self.failure = Some((stored, error.to_string()));
                    }
                }
            }
        }
        Ok(None)
    }

    /// The nearest copy of the next frame: on this node, then on another node, then in the archive.
    fn best_copy(&mut self, shared: &Shared) -> Option<StoredFile> {
        let seq = self.next_seq;
        while self.files.front().is_some_and(|stored| stored.file.last_seq < seq) {
            self.files.pop_front();
        }
        let started = self.files.iter().take_while(|stored| stored.file.first_seq <= seq);
        let local = Holder::Node(shared.me());
        started.filter(|stored| stored.file.last_seq >= seq).min_by_key(|it| (it.holder != local, it.holder)).copied()
    }

    async fn read(&mut self, shared: &Shared, stored: StoredFile) -> Result<Contents, DataError> {
        let (first_seq, last_seq, from_ms) = (self.next_seq, self.last_seq.min(stored.file.last_seq), self.from_ms);
        let selection = Selection::Blocks { first_seq, last_seq, from_ms };
        let mut contents = fetch(shared, &self.mount, stored, selection).await?.contents()?;
        let wanted = contents.blocks.into_iter().skip_while(|block| block.end_us() / 1_000 < from_ms);
        contents.blocks = wanted.filter_map(|block| block.slice(first_seq, last_seq)).collect();
        match contents.blocks.last() {
            Some(last) => (self.next_seq, self.from_ms) = (last.last_seq() + 1, 0),
            None if from_ms > 0 => self.next_seq = last_seq + 1,
            None => return Err(FormatError::Damaged.into()),
        }
        Ok(contents)
    }
}
