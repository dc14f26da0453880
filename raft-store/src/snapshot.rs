//! Snapshot files. They are written atomically and verified when read. The newest two are kept.

use std::{
    io::{self, BufReader, Read, Write},
    sync::Arc,
    time::Duration,
};

use autoradio_machine::{LogIndex, Machine, SnapshotError};
use autoradio_runtime::watched::WatchReceiverExt;
use crc32c::{Crc32cReader, Crc32cWriter};
use tokio::{sync::watch, time::timeout};

use crate::{
    StoreError,
    content_file::ContentFile,
    disk::Files,
    snapshot_data::SnapshotData,
    threads::Mutex,
    types::{LogId, Snapshot, SnapshotMeta},
};

/// The format that this program writes, and the newest that it reads.
const FORMAT: u8 = 1;
const MAGIC: &[u8; 7] = b"ARSNAP\n";
const RETAINED_SNAPSHOTS: usize = 2;
const CHECKSUM_BYTES: usize = 4;
/// The header size: the magic, the format version, and the length of the metadata.
const HEADER_BYTES: usize = MAGIC.len() + 1 + 4;
/// The buffer size for verifying a file.
const READ_BYTES: usize = 64 << 10;

/// The initial and the maximum delay before retrying a failed snapshot write.
const RETRY: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(30));

/// The folder of snapshots.
#[derive(Clone)]
pub(crate) struct Snapshots {
    files: Arc<dyn Files>,
    /// Serializes access to the files, because a local snapshot and a received one may be written at the same time.
    /// Holds the end of the newest snapshot that was read or written, which openraft expects to remain available.
    file_lock: Arc<Mutex<Option<LogId>>>,
    closed: Arc<watch::Sender<bool>>,
    /// Stores the content of audio files when the state is loaded from a snapshot.
    pub(crate) content: ContentFile,
}

const UNPOISONED: &str = "the snapshot lock is not poisoned";

/// An encoded snapshot: its metadata and the serialized state machine.
pub(crate) struct StoredSnapshot {
    pub(crate) meta: SnapshotMeta,
    pub(crate) machine: SnapshotData,
}

impl StoredSnapshot {
    pub(crate) fn into_raft_snapshot(self) -> Snapshot {
        let SnapshotMeta { last_log_id, last_membership, .. } = self.meta.clone();
        Snapshot { meta: openraft::SnapshotMeta { last_log_id, last_membership }, snapshot: self }
    }

    /// The format version of the serialized state machine.
    pub(crate) fn state_format(&self) -> io::Result<u8> {
        self.machine.chunk(0, 1)?.first().copied().ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
    }
}

/// A decoded snapshot. Cheap to clone.
#[derive(Clone)]
pub(crate) struct SnapshotState {
    pub(crate) meta: SnapshotMeta,
    pub(crate) machine: Machine,
}

impl Snapshots {
    pub(crate) fn new(files: Arc<dyn Files>) -> Self {
        Self { content: ContentFile::new(files.clone()), files, file_lock: Arc::default(), closed: Arc::default() }
    }

    /// Stops all retries, at shutdown.
    pub(crate) fn close(&self) {
        self.closed.send_replace(true);
    }

    /// Writes a snapshot, retrying until it succeeds or the consensus stops. openraft treats a failure as fatal, but a
    /// full disk or a lack of file descriptors is temporary.
    pub(crate) async fn write_with_retry(&self, state: SnapshotState) -> io::Result<StoredSnapshot> {
        let (mut closed, mut wait, state) = (self.closed.subscribe(), RETRY.0, Arc::new(state));
        loop {
            // Stop retrying if file content is unreadable, because only a restart restores that content.
            self.content.check()?;
            let state = state.clone();
            let error = match self.run(move |snapshots| snapshots.write(&state)).await.map_err(io::Error::other)? {
                Ok(stored) => return Ok(stored),
                Err(error) => error,
            };
            tracing::warn!(%error, wait_ms = wait.as_millis(), "failed to write a snapshot; retrying");
            if timeout(wait, closed.until(|closed| *closed)).await.is_ok() {
                return Err(error);
            }
            wait = (wait * 2).min(RETRY.1);
        }
    }

    /// Runs `job` on a blocking thread if the storage may block. Fails if the job panics.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        job: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> Result<T, tokio::task::JoinError> {
        if !self.files.may_block() {
            return Ok(job(self));
        }
        let snapshots = self.clone();
        tokio::task::spawn_blocking(move || job(&snapshots)).await
    }

    /// The names of the snapshot files, newest first. Names sort by log index.
    fn names(&self) -> io::Result<Vec<String>> {
        let mut names = self.files.list()?;
        names.retain(|name| name.ends_with(".snap"));
        names.sort();
        names.reverse();
        Ok(names)
    }

    pub(crate) fn write(&self, state: &SnapshotState) -> io::Result<StoredSnapshot> {
        let meta = postcard::to_vec(&state.meta).map_err(io::Error::other)?;
        let meta_length = u32::try_from(meta.len()).map_err(io::Error::other)?.to_be_bytes();
        let head = [&MAGIC[..], &[FORMAT], &meta_length, &meta].concat();
        let mut expected = self.file_lock.lock().expect(UNPOISONED);
        let (index, term) = state.meta.last_log_id.map_or((0, 0), |id| (id.index, id.leader_id.term));
        let name = format!("{}-{term:010}.snap", name_prefix(index));
        self.files.replace_with(&name, &mut |out| {
            let mut out = Crc32cWriter::new(out);
            out.write_all(&head)?;
            state.machine.write_snapshot(&mut out)?;
            let checksum = out.crc32c();
            out.write_all(&checksum.to_be_bytes())
        })?;
        *expected = state.meta.last_log_id.max(*expected);
        let file = SnapshotData::new(self.files.open(&name)?)?;
        // The new snapshot may sort behind damaged ones, if it was fetched from another node to replace them.
        for old in self.names()?.into_iter().skip(RETAINED_SNAPSHOTS).filter(|old| *old != name) {
            self.files.remove(&old)?;
        }
        let (start, end) = (head.len() as u64, file.length().saturating_sub(CHECKSUM_BYTES as u64));
        Ok(StoredSnapshot { meta: state.meta.clone(), machine: file.part(start..end.max(start)) })
    }

    /// Removes the snapshots that end before `index`. The caller must ensure that a newer snapshot exists.
    pub(crate) fn remove_before(&self, index: LogIndex) -> io::Result<()> {
        let _guard = self.file_lock.lock().expect(UNPOISONED);
        let first_kept = name_prefix(index);
        self.names()?.iter().filter(|name| **name < first_kept).try_for_each(|name| self.files.remove(name))
    }

    /// Creates an empty temporary file for an incoming snapshot.
    pub(crate) fn receiver(&self) -> SnapshotData {
        self.files.create_temporary().and_then(SnapshotData::new).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot create a temporary file; receiving the snapshot into memory instead");
            SnapshotData::in_memory(Vec::new())
        })
    }

    /// Decodes a snapshot, and stores its file content on disk instead of in memory.
    pub(crate) fn load(
        &self,
        StoredSnapshot { meta, machine: mut data }: StoredSnapshot,
    ) -> Result<SnapshotState, SnapshotError> {
        data.rewind();
        Ok(SnapshotState { meta, machine: Machine::read_snapshot(&mut data, Some(&self.content))? })
    }

    /// Returns the newest readable snapshot, and an error message for each newer snapshot that is damaged or deleted.
    pub(crate) fn newest(&self) -> Result<(Option<StoredSnapshot>, Vec<String>), StoreError> {
        let dir = self.files.folder();
        let listing = |source| StoreError::Io { what: format!("listing {}", dir.display()), source };
        let mut expected = self.file_lock.lock().expect(UNPOISONED);
        let (mut newest, mut problems) = (None, Vec::new());
        for name in self.names().map_err(listing)? {
            match self.files.open(&name).and_then(SnapshotData::new).map_err(VerifyError::from).and_then(verify) {
                Ok(stored) => {
                    newest = Some(stored);
                    break;
                }
                Err(VerifyError::Newer(found)) => return Err(StoreError::Newer { dir, found, known: FORMAT }),
                Err(VerifyError::Damaged(reason)) => problems.push(format!("{}: {reason}", dir.join(name).display())),
            }
        }
        let end = newest.as_ref().and_then(|stored| stored.meta.last_log_id);
        if end < *expected && problems.is_empty() {
            problems.push(format!("the file was deleted from {}", dir.display()));
        }
        *expected = end.max(*expected);
        Ok((newest, problems))
    }
}

fn name_prefix(index: LogIndex) -> String {
    format!("snapshot-{index:020}")
}

enum VerifyError {
    Newer(u8),
    Damaged(String),
}

impl From<io::Error> for VerifyError {
    fn from(error: io::Error) -> Self {
        Self::Damaged(error.to_string())
    }
}

/// Verifies a file's checksum and locates its metadata and state.
fn verify(mut file: SnapshotData) -> Result<StoredSnapshot, VerifyError> {
    let damaged = |reason: &str| VerifyError::Damaged(reason.to_owned());
    let end = file.length().saturating_sub(CHECKSUM_BYTES as u64);
    if end < HEADER_BYTES as u64 {
        return Err(damaged("the file is truncated"));
    }
    let mut body = BufReader::with_capacity(READ_BYTES, Crc32cReader::new((&mut file).take(end)));
    let mut head = [0; HEADER_BYTES];
    body.read_exact(&mut head)?;
    let [magic @ .., format, a, b, c, d] = head;
    if magic != *MAGIC {
        return Err(damaged("not a snapshot file"));
    }
    io::copy(&mut body, &mut io::sink())?;
    let checksum = body.into_inner().crc32c();
    if file.chunk(end, CHECKSUM_BYTES)? != checksum.to_be_bytes() {
        return Err(damaged("wrong checksum"));
    }
    if format > FORMAT {
        return Err(VerifyError::Newer(format));
    }
    let meta_length = u32::from_be_bytes([a, b, c, d]);
    let start = HEADER_BYTES as u64 + u64::from(meta_length);
    if start > end {
        return Err(damaged("the file is truncated"));
    }
    let meta = file.chunk(HEADER_BYTES as u64, meta_length as usize)?;
    let meta = postcard::from_bytes(&meta).map_err(|e| VerifyError::Damaged(e.to_string()))?;
    Ok(StoredSnapshot { meta, machine: file.part(start..end) })
}
