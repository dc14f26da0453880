//! Finds the log entries that autoradio's first release wrote, so that they are applied by that release's rules.
//!
//! These entries have the same format as later ones. A data folder is attributed to the first release if neither its
//! snapshot nor its log shows that a later release has used it. The node then records where the log ends, and marks
//! every entry up to that point when it reads the entry. The mark is replicated with the entry, so a node that lagged
//! or joins later applies the same rules.
//!
//! If release `5b3473c` has already replayed such a log by its own rules, later entries depend on that result, so the
//! entries are not marked. A node that skipped `5b3473c` may learn later that the rest of the cluster ran that release.
//! The node then replays its log again without marks.

use std::io;

use autoradio_machine::{Command, Level};
use bytes::Bytes;
use openraft::EntryPayload;
use serde::{Deserialize, Serialize};

use super::{LogStore, READ_BYTES_MAX, UNPOISONED};
use crate::types::{Entry, LogId};

const MARK: &str = "first-release";
/// The newest snapshot format of the first release.
const SNAPSHOT_FORMAT_MAX: u8 = 4;

/// The end of the log entries that were written by autoradio's first release.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Boundary {
    /// The id of the last entry that the first release wrote, or `None` if the first release did not create this
    /// folder. Later leaders write greater ids, so the first release's entries are those with ids up to and including
    /// this one.
    last: Option<LogId>,
    /// Whether this version has appended to the log. Until then, the operator may restart an earlier release, which may
    /// append more entries.
    is_final: bool,
}

impl LogStore {
    /// Determines where the first release's entries end. `snapshot_format` is the format of the newest snapshot. Blocks
    /// on disk IO.
    pub(crate) fn find_first_release(&self, snapshot_format: Option<u8>) -> io::Result<()> {
        let stored = self.mark::<Boundary>(MARK)?.unwrap_or_default();
        // A snapshot in a newer format shows that a later release has used the folder, unless a boundary is stored. In
        // that case, this version built the snapshot from the marked entries.
        let has_later_snapshot = stored.last.is_none() && snapshot_format > Some(SNAPSHOT_FORMAT_MAX);
        let boundary = if stored.is_final || has_later_snapshot {
            stored
        } else if self.is_of_first_release(snapshot_format.is_some())? {
            Boundary { last: self.last()?.max(self.purged()?), is_final: false }
        } else {
            Boundary::default()
        };
        if boundary != stored {
            self.set_mark(MARK, &boundary)?;
        }
        *self.first_release.lock().expect(UNPOISONED) = Some(boundary);
        Ok(())
    }

    /// Whether this data folder was previously used by autoradio's first release.
    fn is_upgraded_from_first_release(&self) -> bool {
        self.boundary().is_some_and(|boundary| boundary.last.is_some())
    }

    /// Fails if `entries` show that the cluster ran release `5b3473c` while this node was down. The node then restarts,
    /// and replays its log without the first release's rules.
    pub(super) async fn check_skipped_release(&self, entries: &[Entry]) -> io::Result<()> {
        let announces_second_release =
            |bytes: &Bytes| matches!(Command::decode(bytes), Ok(Command::MemberLevel { level: Level::SECOND, .. }));
        if !self.is_upgraded_from_first_release() || !entries.iter().flat_map(commands).any(announces_second_release) {
            return Ok(());
        }
        self.set_mark(MARK, &Boundary { last: None, is_final: true })?;
        self.sync_and_update(|_| Ok(())).await?;
        Err(io::Error::other(
            "the other nodes ran release 5b3473c while this node was down; restart this node so that it replays \
             its log the way that release does",
        ))
    }

    fn is_of_first_release(&self, has_snapshot: bool) -> io::Result<bool> {
        let (mut next, mut has_state) = (0, has_snapshot);
        loop {
            let entries = self.read_entries(next.., READ_BYTES_MAX)?;
            let Some(last) = entries.last() else { return Ok(has_state) };
            next = last.log_id.index + 1;
            if entries.iter().flat_map(commands).any(Command::proves_later_release) {
                return Ok(false);
            }
            has_state |= entries.iter().flat_map(commands).next().is_some();
        }
    }

    fn boundary(&self) -> Option<Boundary> {
        *self.first_release.lock().expect(UNPOISONED)
    }

    /// Permanently fixes the boundary between log entries written by autoradio's first release and later entries. Call
    /// this before every append. No separate sync is needed, because writes become durable in order.
    pub(super) fn finalize_first_release(&self) -> io::Result<()> {
        let Some(boundary) = self.boundary().filter(|boundary| !boundary.is_final) else { return Ok(()) };
        let boundary = Boundary { is_final: true, ..boundary };
        self.set_mark(MARK, &boundary)?;
        *self.first_release.lock().expect(UNPOISONED) = Some(boundary);
        Ok(())
    }

    pub(super) fn mark_first_release(&self, entries: &mut [Entry]) {
        let Some(last) = self.boundary().and_then(|boundary| boundary.last) else { return };
        for entry in entries.iter_mut().filter(|entry| entry.log_id <= last) {
            if let EntryPayload::Normal(payload) = &mut entry.payload {
                payload.0.iter_mut().for_each(|command| *command = Command::mark_first_release(command));
            }
        }
    }
}

fn commands(entry: &Entry) -> &[Bytes] {
    if let EntryPayload::Normal(payload) = &entry.payload { &payload.0 } else { &[] }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::{journal_over_sled::SledDisk, types::Payload};
    use autoradio_machine::Rules;

    const WRITE: Command = Command::Compact { revision: 1 };
    const LATER: Command = Command::MemberLevel { id: 1, level: Level::SECOND };

    struct Folder(Arc<SledDisk>, #[expect(dead_code, reason = "removed when dropped")] tempfile::TempDir);

    fn entry(term: u64, index: u64, command: &Command) -> Entry {
        let log_id = crate::types::log_id(term, 1, index);
        Entry { log_id, payload: EntryPayload::Normal(Payload(vec![command.encode().into()])) }
    }

    impl Folder {
        fn with(entries: impl IntoIterator<Item = Entry>) -> Self {
            let dir = tempfile::tempdir().unwrap();
            let folder = Self(Arc::new(SledDisk::open(&dir.path().join("log"), true).unwrap().0), dir);
            folder.append_as_earlier_release(entries);
            folder
        }

        fn append_as_earlier_release(&self, entries: impl IntoIterator<Item = Entry>) {
            LogStore::new(self.0.clone(), None, 1).write_entries(entries).unwrap();
        }

        fn open(&self, snapshot_format: Option<u8>) -> LogStore {
            let log = LogStore::new(self.0.clone(), None, 1);
            log.find_first_release(snapshot_format).unwrap();
            log
        }
    }

    /// For each log entry, whether it is marked as written by the first release.
    fn marks(log: &LogStore) -> Vec<bool> {
        let is_marked = |entry: Entry| match entry.payload {
            EntryPayload::Normal(payload) => Command::decode_logged(&payload.0[0]).unwrap().0 == Rules::FirstRelease,
            _ => false,
        };
        log.read_entries(.., usize::MAX).unwrap().into_iter().map(is_marked).collect()
    }

    #[test]
    fn only_entries_from_before_the_upgrade_are_marked() {
        let folder = Folder::with([entry(1, 1, &WRITE), entry(1, 2, &WRITE)]);
        let log = folder.open(Some(4));
        // A new leader replaces the uncommitted second entry.
        log.write_entries([entry(2, 2, &WRITE), entry(2, 3, &WRITE)]).unwrap();
        for log in [log, folder.open(Some(4)), folder.open(Some(5))] {
            assert_eq!(marks(&log), [true, false, false]);
            assert!(log.is_upgraded_from_first_release());
        }
    }

    #[test]
    fn folders_of_later_releases_and_new_folders_are_not_marked() {
        for (entries, snapshot_format) in [
            (vec![entry(1, 1, &WRITE), entry(1, 2, &LATER)], None),
            (vec![entry(1, 1, &WRITE), entry(2, 2, &LATER)], Some(4)),
            (vec![entry(1, 1, &WRITE)], Some(5)),
            (vec![], None),
        ] {
            let log = Folder::with(entries).open(snapshot_format);
            assert!(!marks(&log).contains(&true) && !log.is_upgraded_from_first_release());
        }
    }

    #[test]
    fn a_new_node_that_restarts_while_it_catches_up_marks_nothing() {
        let folder = Folder::with([]);
        folder.open(None).write_entries([entry(1, 1, &WRITE)]).unwrap();
        assert_eq!(marks(&folder.open(None)), [false]);
    }

    #[tokio::test]
    async fn a_node_that_skipped_the_second_release_replays_its_log_as_the_others_did() {
        let folder = Folder::with([entry(1, 1, &WRITE)]);
        let (log, current) = (folder.open(None), Command::MemberLevel { id: 1, level: Level::LATEST });
        log.check_skipped_release(&[entry(2, 2, &current)]).await.unwrap();
        assert!(log.check_skipped_release(&[entry(2, 2, &LATER)]).await.is_err());
        let log = folder.open(None);
        assert_eq!(marks(&log), [false]);
        log.check_skipped_release(&[entry(2, 2, &LATER)]).await.unwrap();
    }

    #[test]
    fn an_earlier_release_may_run_again_until_this_one_has_appended() {
        let folder = Folder::with([entry(1, 1, &WRITE)]);
        assert_eq!(marks(&folder.open(None)), [true]);
        folder.append_as_earlier_release([entry(2, 2, &WRITE)]);
        assert_eq!(marks(&folder.open(None)), [true, true]);
        folder.append_as_earlier_release([entry(3, 3, &LATER)]);
        assert_eq!(marks(&folder.open(None)), [false; 3]);
    }
}
