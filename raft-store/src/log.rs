//! The Raft log and its metadata (marks), stored as key-value pairs (cells) of a [`Disk`].
//!
//! Entries are split into chunks, so that sled rarely needs a separate blob file. An entry with file content is the
//! exception: it is a single cell with a longer key, and its value is stored outside sled. Each record has its own
//! checksum. A [`Watermark`], stored separately, reveals whether the disk has lost durable data.

mod check;
mod first_release;
mod record;

use std::{
    fmt::Debug,
    io,
    ops::{Bound, ControlFlow, RangeBounds},
    sync::Arc,
};

use autoradio_machine::{Command, Level, Machine, NodeId};
use openraft::{
    EntryPayload, LogState, OptionalSend, RaftLogReader,
    storage::{IOFlushed, RaftLogStorage},
};
use serde::{Serialize, de::DeserializeOwned};
use tokio::sync::oneshot;

use crate::{
    disk::{CONTENT_KEY_BYTES, Disk, Tree},
    disk_waits::{DiskWaits, WaitGuard},
    last_proposal::LastProposal,
    shared::SharedMachine,
    threads::Mutex,
    types::{Entry, LogId, TypeConfig, Vote},
    unsynced_appends::UnsyncedAppends,
    votes::{Ballot, ballot},
    watermark::Watermark,
};

use record::{decode, encode};

const CHUNK_BYTES: usize = 100 * 1024;
/// Maximum size of one append to a follower, unless a single entry is larger. The limit is small so that a lost message
/// is cheap to resend.
const READ_BYTES_MAX: usize = 512 * 1024;

const VOTE: &str = "vote";
const COMMITTED: &str = "committed";
const PURGED: &str = "purged";

/// openraft's log storage. Clones share the same log.
#[derive(Clone)]
pub(crate) struct LogStore {
    disk: Arc<dyn Disk>,
    /// Updated on the flusher thread after each sync.
    watermark: Option<Arc<Mutex<Watermark>>>,
    node_id: NodeId,
    unsynced: UnsyncedAppends,
    /// Pending disk operations of any kind. A node whose disk is stalled cannot lead.
    waits: DiskWaits,
    last_proposal: LastProposal,
    end: LogEnd,
    /// The last vote that was saved since the start. Its ballot is durable, but its `committed` flag may not be.
    saved_vote: Arc<Mutex<Option<Vote>>>,
    first_release: Arc<Mutex<Option<first_release::Boundary>>>,
    /// The state machine, from which the log reads the cluster's feature level.
    applied: Arc<Mutex<Option<SharedMachine>>>,
}

/// The id of the last log entry. It stays readable after the log is closed. Clones share the same value.
#[derive(Clone, Debug, Default)]
pub(crate) struct LogEnd(Arc<Mutex<Option<LogId>>>);

impl LogEnd {
    pub(crate) fn get(&self) -> Option<LogId> {
        *self.0.lock().expect("the log end lock is not poisoned")
    }

    fn set(&self, last: Option<LogId>) {
        *self.0.lock().expect("the log end lock is not poisoned") = last;
    }
}

const UNPOISONED: &str = "the log's locks are not poisoned";

impl LogStore {
    pub(crate) fn new(disk: Arc<dyn Disk>, watermark: Option<Watermark>, node_id: NodeId) -> Self {
        let waits = DiskWaits::default();
        let watching = waits.clone();
        disk.on_progress(Arc::new(move || watching.record_progress()));
        Self {
            disk,
            watermark: watermark.map(|watermark| Arc::new(Mutex::new(watermark))),
            node_id,
            unsynced: UnsyncedAppends::default(),
            waits,
            last_proposal: LastProposal::default(),
            end: LogEnd::default(),
            saved_vote: Arc::default(),
            first_release: Arc::default(),
            applied: Arc::default(),
        }
    }

    /// Returns a handle that always holds the id of the last log entry.
    pub(crate) fn end(&self) -> LogEnd {
        self.end.clone()
    }

    /// The entries that this node has appended and not synced yet.
    pub(crate) fn unsynced(&self) -> UnsyncedAppends {
        self.unsynced.clone()
    }

    pub(crate) fn waits(&self) -> DiskWaits {
        self.waits.clone()
    }

    /// The outcome of the last entry that this node proposed as leader.
    pub(crate) fn last_proposal(&self) -> LastProposal {
        self.last_proposal.clone()
    }

    fn saved_vote(&self) -> Option<Vote> {
        *self.saved_vote.lock().expect(UNPOISONED)
    }

    /// Whether the saved vote makes this node the leader. If so, this node proposed the entries that are appended.
    fn is_leader(&self) -> bool {
        self.saved_vote().is_some_and(|vote| vote.committed && vote.leader_id.node_id == self.node_id)
    }

    /// The ballot of the last candidate that this node voted for, or of the last leader that it followed. `None` for a
    /// new node.
    pub(crate) fn last_ballot(&self) -> io::Result<Option<Ballot>> {
        let vote = self.mark::<Vote>(VOTE)?;
        let is_new = vote.is_none() && self.last()?.is_none() && self.purged()?.is_none();
        Ok((!is_new).then(|| vote.as_ref().map(ballot).unwrap_or_default()))
    }

    /// The last purged entry. A snapshot must reach at least this far.
    pub(crate) fn purged(&self) -> io::Result<Option<LogId>> {
        self.mark(PURGED)
    }

    fn mark<T: DeserializeOwned>(&self, name: &str) -> io::Result<Option<T>> {
        self.disk.get(Tree::Marks, name.as_bytes())?.map(|bytes| decode(name.as_bytes(), &bytes)).transpose()
    }

    fn set_mark<T: Serialize>(&self, name: &str, value: &T) -> io::Result<()> {
        self.disk.write(Tree::Marks, vec![(name.into(), Some(encode(name.as_bytes(), value)?))])
    }

    /// Waits until all earlier writes are durable and `update` has been applied to the watermark.
    async fn sync_and_update(
        &self,
        update: impl FnOnce(&mut Watermark) -> io::Result<()> + Send + 'static,
    ) -> io::Result<()> {
        let (sender, receiver) = oneshot::channel();
        let (watermark, wait) = (self.watermark.clone(), self.waits.begin());
        self.disk.sync(Box::new(move |result| {
            drop(wait);
            let updated = result.and_then(|()| match watermark {
                Some(watermark) => update(&mut watermark.lock().expect(UNPOISONED)),
                None => Ok(()),
            });
            // Sending fails only if the caller was cancelled.
            drop(sender.send(updated));
        }));
        receiver.await.map_err(|_| io::Error::other("the log was closed"))?
    }

    /// Makes the commit index durable, so that after a restart the node can apply the log up to that index without
    /// contacting a leader.
    pub(crate) async fn sync_committed(&self) -> io::Result<()> {
        self.sync_and_update(|_| Ok(())).await
    }

    /// See [`Disk::rebuild_with_next_erasure`].
    pub(crate) async fn rebuild(&self) -> io::Result<()> {
        self.disk.rebuild_with_next_erasure();
        self.erase_removed().await
    }

    pub(crate) fn is_rebuilt(&self) -> bool {
        self.disk.is_rebuilt()
    }

    /// Syncs the disk and erases old copies of removed cells. See [`Disk::erase_with_next_sync`].
    pub(crate) async fn erase_removed(&self) -> io::Result<()> {
        self.disk.erase_with_next_sync();
        self.sync_and_update(|_| Ok(())).await
    }

    /// Calls `done` when all earlier writes are durable. The watermark is updated only after that call, so the update
    /// does not delay `done`.
    fn sync_then_update(
        &self,
        update: impl FnOnce(&mut Watermark) -> io::Result<()> + Send + 'static,
        done: impl FnOnce(io::Result<()>) + Send + 'static,
    ) {
        let (watermark, unsynced, wait) = (self.watermark.clone(), self.unsynced(), self.waits.begin());
        self.disk.sync(Box::new(move |result| {
            drop(wait);
            let is_durable = result.is_ok();
            done(result);
            if is_durable
                && let Some(watermark) = watermark
                && let Err(error) = update(&mut watermark.lock().expect(UNPOISONED))
            {
                unsynced.fail(&error);
            }
        }));
    }

    pub(crate) fn follow_level_of(&self, machine: SharedMachine) {
        *self.applied.lock().expect(UNPOISONED) = Some(machine);
    }

    /// Whether the cluster's feature level allows entry files. Release `5b3473c` cannot open a folder with entry files,
    /// and a node may be downgraded to that release until the level is raised.
    fn may_use_entry_files(&self) -> bool {
        self.applied.lock().expect(UNPOISONED).as_ref().is_some_and(|it| it.with(Machine::level) >= Level::THIRD)
    }

    /// Writes entries and returns the ids of the first and the last.
    fn write_entries(&self, entries: impl IntoIterator<Item = Entry>) -> io::Result<Option<(LogId, LogId)>> {
        self.finalize_first_release()?;
        let (mut cells, mut ends) = (Vec::new(), None);
        for entry in entries {
            let index = entry.log_id.index;
            let record = encode(&index.to_be_bytes(), &entry)?;
            if self.may_use_entry_files() && carries_file_content(&entry) {
                cells.push((content_key(index), Some(record)));
            } else {
                for (chunk, bytes) in (0u16..).zip(record.chunks(CHUNK_BYTES)) {
                    cells.push((key(index, chunk).to_vec(), Some(bytes.to_vec())));
                }
            }
            ends = ends.map_or(Some((entry.log_id, entry.log_id)), |(first, _)| Some((first, entry.log_id)));
        }
        self.disk.write(Tree::Log, cells)?;
        if let Some((_, last)) = ends {
            self.end.set(Some(last));
        }
        Ok(ends)
    }

    /// Removes the key-value pairs with keys in `start..end`, and reports progress to `wait`.
    fn remove(&self, start: &[u8], end: &[u8], wait: &WaitGuard) -> io::Result<()> {
        let mut cells = Vec::new();
        self.disk.scan_keys(Tree::Log, start, end, &mut |key| {
            wait.report_progress();
            cells.push((key.to_vec(), None));
        })?;
        self.disk.write(Tree::Log, cells)
    }

    /// Runs a job that reads the log from `start` on. The job runs inline if that part of the log is in memory.
    /// Otherwise it runs on a blocking thread, so that a slow disk stalls no other task. That happens when old entries
    /// are read for a lagging follower, or for the purge after each snapshot.
    async fn run_read<T: Send + 'static>(
        &self,
        start: &[u8],
        job: impl FnOnce(&Self, &WaitGuard) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let wait = self.waits.begin_reading();
        if !self.disk.may_block(start) {
            return job(self, &wait);
        }
        let log = self.clone();
        tokio::task::spawn_blocking(move || job(&log, &wait)).await.map_err(io::Error::other)?
    }

    /// Reads the entries in `range`. Stops at the first entry boundary after `max_bytes`.
    fn read_entries(&self, range: impl RangeBounds<u64>, max_bytes: usize) -> io::Result<Vec<Entry>> {
        let (start, end) = half_open(&range);
        if start >= end {
            return Ok(Vec::new());
        }
        let (mut entries, mut read) = (Vec::new(), 0usize);
        let (mut name, mut bytes): ([u8; 8], Vec<u8>) = ([0; 8], Vec::new());
        self.disk.scan(Tree::Log, &key(start, 0), &key(end, 0), &mut |found, chunk| {
            // The first chunk of an entry completes the previous entry.
            if found.ends_with(&[0, 0]) && !bytes.is_empty() {
                entries.push(decode(&name, &bytes)?);
                bytes.clear();
                if read > max_bytes {
                    return Ok(ControlFlow::Break(()));
                }
            }
            if bytes.is_empty() {
                name = *found.first_chunk().ok_or_else(|| invalid("a log key is too short"))?;
            }
            read = read.saturating_add(chunk.len());
            bytes.extend_from_slice(chunk);
            Ok(ControlFlow::Continue(()))
        })?;
        if !bytes.is_empty() {
            entries.push(decode(&name, &bytes)?);
        }
        self.mark_first_release(&mut entries);
        Ok(entries)
    }

    fn last(&self) -> io::Result<Option<LogId>> {
        let Some(found) = self.disk.last_key(Tree::Log)? else { return Ok(None) };
        let (index, _) = found.split_first_chunk::<8>().ok_or_else(|| invalid("a log key is too short"))?;
        Ok(self.read_entries(u64::from_be_bytes(*index).., usize::MAX)?.last().map(|entry| entry.log_id))
    }

    /// Removes the entry at index `from`, and all later ones.
    async fn truncate_from(&self, from: u64) -> io::Result<()> {
        // Reset the watermark first, because it must never point to a removed entry.
        self.sync_and_update(Watermark::forget_entries).await?;
        // Finding the new last entry may need a disk read before `from`, hence the empty start key.
        let removed = self.run_read(&[], move |log, wait| {
            log.remove(&key(from, 0), &key(u64::MAX, u16::MAX), wait)?;
            Ok(log.last()?.max(log.purged()?))
        });
        self.end.set(removed.await?);
        self.sync_and_update(|_| Ok(())).await
    }

    /// Removes a tail from an earlier term than the snapshot's last entry. It can never be committed, and openraft does
    /// not start with it. A former leader has such a tail after it has fetched another node's snapshot.
    pub(crate) async fn remove_superseded_tail(&self, snapshot_end: LogId) -> io::Result<()> {
        let last = self.run_read(&[], |log, _| log.last()).await?;
        if last.is_some_and(|last| last < snapshot_end && last.index >= snapshot_end.index) {
            self.truncate_from(snapshot_end.index).await?;
        }
        Ok(())
    }
}

/// Converts a range to half-open bounds.
fn half_open(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let start = match range.start_bound() {
        Bound::Included(index) => *index,
        Bound::Excluded(index) => index.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(index) => index.saturating_add(1),
        Bound::Excluded(index) => *index,
        Bound::Unbounded => u64::MAX,
    };
    (start, end)
}

fn key(index: u64, chunk: u16) -> [u8; 10] {
    let mut key = [0; 10];
    key[..8].copy_from_slice(&index.to_be_bytes());
    key[8..].copy_from_slice(&chunk.to_be_bytes());
    key
}

/// The key of a log entry that carries file content. The key ends in zeros, so every release treats it as the key of
/// the entry's first chunk.
fn content_key(index: u64) -> Vec<u8> {
    let mut key = index.to_be_bytes().to_vec();
    key.resize(CONTENT_KEY_BYTES, 0);
    key
}

fn carries_file_content(entry: &Entry) -> bool {
    let EntryPayload::Normal(payload) = &entry.payload else { return false };
    payload.0.iter().any(|command| Command::decode(command).is_ok_and(|command| command.carries_file_content()))
}

fn invalid(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what.to_owned())
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        let (start, end) = half_open(&range);
        self.run_read(&key(start, 0), move |log, _| log.read_entries(start..end, usize::MAX)).await
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.run_read(&key(start, 0), move |log, _| log.read_entries(start..end, READ_BYTES_MAX)).await
    }

    /// A vote from before the start has its `committed` flag cleared. A restarted node thus knows no leader, and a
    /// restarted leader must win a new election.
    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        if let Some(vote) = self.saved_vote() {
            return Ok(Some(vote));
        }
        Ok(self.mark::<Vote>(VOTE)?.map(|vote| Vote { committed: false, ..vote }))
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let last_purged_log_id = self.purged()?;
        // Use the purge mark if it is newer than the last stored entry. That can happen after a crash between syncing
        // the mark and removing the entries.
        let last_log_id = self.last()?.max(last_purged_log_id);
        self.end.set(last_log_id);
        Ok(LogState { last_purged_log_id, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    /// Persists a vote. Skips the write if only the `committed` flag changed, because a restart clears that flag anyway.
    /// This saves two sequential syncs per election: one on the leader and one on its voters.
    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let vote = *vote;
        if self.saved_vote().is_none_or(|saved| ballot(&saved) != ballot(&vote)) {
            self.set_mark(VOTE, &vote)?;
            // This sync also makes all earlier appends durable.
            self.sync_and_update(move |watermark| watermark.advance(Some(vote), None)).await?;
        }
        *self.saved_vote.lock().expect(UNPOISONED) = Some(vote);
        Ok(())
    }

    /// Saves the commit mark: the last log entry that the node applies when it restarts (openraft #1511). The mark is
    /// synced only after a configuration change, by [`LogStore::sync_committed`].
    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        match committed {
            Some(id) => self.set_mark(COMMITTED, &id),
            None => Ok(()),
        }
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        self.mark(COMMITTED)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        self.unsynced.wait_for_room().await?;
        let entries: Vec<_> = entries.into_iter().collect();
        self.check_skipped_release(&entries).await?;
        let mut proposed = None;
        let entries = entries.into_iter().inspect(|entry| {
            proposed = matches!(entry.payload, EntryPayload::Normal(_)).then_some(entry.log_id).or(proposed);
        });
        let Some((first, last)) = self.write_entries(entries)? else {
            self.sync_then_update(|_| Ok(()), |result| callback.io_completed(result));
            return Ok(());
        };
        if let Some(entry) = proposed
            && self.is_leader()
        {
            self.last_proposal.track(entry);
        }
        let unsynced = self.unsynced();
        unsynced.begin(first.index);
        let done = move |result: io::Result<()>| {
            unsynced.end(first.index, result.as_ref().copied());
            callback.io_completed(result);
        };
        self.sync_then_update(move |watermark| watermark.advance(None, Some(last)), done);
        Ok(())
    }

    async fn truncate_after(&mut self, last_kept: Option<LogId>) -> io::Result<()> {
        self.truncate_from(last_kept.map_or(0, |id| id.index.saturating_add(1))).await
    }

    /// Removes the entries up to `upto`. The purge mark is synced first, because missing entries without the mark would
    /// look like corruption.
    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.set_mark(PURGED, &upto)?;
        self.sync_and_update(|_| Ok(())).await?;
        // Advance the end of the log to `upto` if needed, because an installed snapshot may be ahead of the log.
        self.end.set(self.end.get().max(Some(upto)));
        let end = key(upto.index.saturating_add(1), 0);
        self.run_read(&[], move |log, wait| log.remove(&[], &end, wait)).await
    }
}

#[cfg(test)]
mod tests;
