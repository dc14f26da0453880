//! The in-memory disk: its current contents, its durable contents and its injected faults.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use fastrand::Rng;

use crate::{
    History, Loss, State,
    history::Event,
    loss::Pending,
    state::{BLOCK, Op, ROOT},
};

/// Limit on the data in a recorded history, so that a runaway test fails with EIO instead of exhausting memory.
const HISTORY_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// The faults that the disk injects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Faults {
    /// How long each fsync takes.
    pub sync_delay: Duration,
    /// Each fsync fails with EIO and makes nothing durable.
    pub sync_fails: bool,
    /// Each write fails with EIO.
    pub write_fails: bool,
    /// Each read fails with EIO.
    pub read_fails: bool,
}

/// An in-memory disk. Clones are cheap and share the same disk.
#[derive(Clone, Debug)]
pub struct Disk {
    inner: Arc<Mutex<Inner>>,
}

#[derive(Debug)]
pub(crate) struct Inner {
    pub(crate) live: State,
    pending: Pending,
    pub(crate) faults: Faults,
    pub(crate) capacity_bytes: u64,
    /// Incremented by each power failure. File handles from an earlier generation are invalid.
    pub(crate) generation: u64,
    /// True from a power failure until the disk is powered on again.
    off: bool,
    open: BTreeMap<u64, u32>,
    next_ino: u64,
    history: Option<(History, u64)>,
}

impl Disk {
    /// Creates an empty disk.
    #[must_use]
    pub fn new(capacity_bytes: u64) -> Self {
        let inner = Inner {
            live: State::default(),
            pending: Pending::default(),
            faults: Faults::default(),
            capacity_bytes,
            generation: 0,
            off: false,
            open: BTreeMap::new(),
            next_ino: ROOT + 1,
            history: None,
        };
        Self { inner: Arc::new(Mutex::new(inner)) }
    }

    /// Creates an empty disk that records every operation in a [`History`].
    #[must_use]
    pub fn recording(capacity_bytes: u64) -> Self {
        let disk = Self::new(capacity_bytes);
        disk.lock().history = Some((History::default(), 0));
        disk
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Inner> {
        // A poisoned lock is harmless here: the panic fails the test anyway.
        self.inner.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    /// Simulates a power failure. `loss` decides which unsynced data is lost. All operations fail with EIO until
    /// [`Disk::power_on`].
    pub fn cut_power(&self, loss: Loss, seed: u64) {
        let mut inner = self.lock();
        let left = inner.pending.survivors(loss, &mut Rng::with_seed(seed));
        inner.live = left.clone();
        inner.pending = Pending::of(left);
        inner.open.clear();
        inner.generation += 1;
        inner.off = true;
    }

    /// Powers the disk on again. Files that were opened before the power failure stay unusable.
    pub fn power_on(&self) {
        self.lock().off = false;
    }

    /// Replaces the set of injected faults.
    pub fn set_faults(&self, faults: Faults) {
        self.lock().faults = faults;
    }

    /// Changes the capacity. A capacity below the used space makes the disk full.
    pub fn set_capacity(&self, bytes: u64) {
        self.lock().capacity_bytes = bytes;
    }

    /// Bytes in use.
    #[must_use]
    pub fn used_bytes(&self) -> u64 {
        self.lock().live.used_bytes()
    }

    /// Adds a numbered marker to the history, for example after a write was acknowledged.
    pub fn mark(&self, number: u64) {
        self.lock().record(Event::Mark(number), 0);
    }

    /// Returns the history so far. It is empty unless the disk is recording.
    #[must_use]
    pub fn history(&self) -> History {
        self.lock().history.as_ref().map(|(history, _)| history.clone()).unwrap_or_default()
    }

    /// Flips one bit of a file in both the current and the durable state, to simulate bit rot.
    ///
    /// # Errors
    /// The file does not exist, or ends before `offset`.
    pub fn flip_bit(&self, path: &Path, offset: u64) -> io::Result<()> {
        let mut inner = self.lock();
        let found = inner.live.at(path).and_then(|ino| Some((ino, inner.live.file(ino)?.read(offset, 1))));
        let Some((ino, byte)) = found else { return Err(io::ErrorKind::NotFound.into()) };
        let Some(byte) = byte.first() else { return Err(io::ErrorKind::UnexpectedEof.into()) };
        let op = Op::Write { ino, offset, data: [byte ^ 1].into() };
        inner.live.apply(&op);
        inner.pending.durable.apply(&op);
        Ok(())
    }
}

/// A filesystem error. Each variant maps to an errno.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FsError {
    Io,
    Full,
    NotFound,
    Exists,
    NotEmpty,
}

impl Inner {
    fn record(&mut self, event: Event, bytes: u64) {
        if let Some((history, held)) = &mut self.history {
            *held += bytes;
            if *held <= HISTORY_BYTES_MAX {
                history.events.push(event);
            }
        }
    }

    fn history_full(&self) -> bool {
        self.history.as_ref().is_some_and(|(_, held)| *held > HISTORY_BYTES_MAX)
    }

    /// Checks that the disk is on and that a handle opened in `generation` is still valid.
    pub(crate) fn check_usable(&self, generation: u64) -> Result<(), FsError> {
        if self.off || generation != self.generation || self.history_full() { Err(FsError::Io) } else { Ok(()) }
    }

    fn execute(&mut self, op: Op) {
        self.live.apply(&op);
        let bytes = if let Op::Write { data, .. } = &op { data.len() as u64 } else { 0 };
        self.record(Event::Applied(op.clone()), bytes);
        self.pending.push(op);
    }

    pub(crate) fn write(&mut self, ino: u64, offset: u64, data: &[u8]) -> Result<(), FsError> {
        if self.faults.write_fails {
            return Err(FsError::Io);
        }
        let missing = self.live.file(ino).ok_or(FsError::Io)?.missing_blocks(offset, data.len());
        if missing > 0 && self.live.used_bytes() + missing * BLOCK as u64 > self.capacity_bytes {
            return Err(FsError::Full);
        }
        self.execute(Op::Write { ino, offset, data: data.into() });
        Ok(())
    }

    pub(crate) fn resize(&mut self, ino: u64, len: u64) -> Result<(), FsError> {
        self.live.file(ino).ok_or(FsError::NotFound)?;
        self.execute(Op::Resize { ino, len });
        Ok(())
    }

    pub(crate) fn create(&mut self, parent: u64, name: &std::ffi::OsStr, folder: bool) -> Result<u64, FsError> {
        self.live.folder(parent).ok_or(FsError::NotFound)?;
        if self.live.find(parent, name).is_some() {
            return Err(FsError::Exists);
        }
        let ino = self.next_ino;
        self.next_ino += 1;
        self.execute(Op::Create { parent, name: name.into(), ino, folder });
        Ok(ino)
    }

    pub(crate) fn remove(&mut self, parent: u64, name: &std::ffi::OsStr) -> Result<(), FsError> {
        let ino = self.live.find(parent, name).ok_or(FsError::NotFound)?;
        if self.live.folder(ino).is_some_and(|names| !names.is_empty()) {
            return Err(FsError::NotEmpty);
        }
        self.execute(Op::Remove { parent, name: name.into() });
        self.sweep();
        Ok(())
    }

    pub(crate) fn rename(&mut self, from: (u64, &std::ffi::OsStr), to: (u64, &std::ffi::OsStr)) -> Result<(), FsError> {
        self.live.find(from.0, from.1).ok_or(FsError::NotFound)?;
        let op = Op::Rename { from: (from.0, from.1.into()), to: (to.0, to.1.into()) };
        self.execute(op);
        self.sweep();
        Ok(())
    }

    /// Makes a file's contents or a directory's entries durable.
    pub(crate) fn sync(&mut self, ino: u64) -> Result<(), FsError> {
        if self.faults.sync_fails {
            return Err(FsError::Io);
        }
        if self.live.folder(ino).is_some() {
            self.record(Event::SyncedNames, 0);
            self.pending.sync_names();
            let mut retained = self.live.named();
            retained.extend(self.open.keys());
            self.pending.durable.sweep(&retained);
        } else {
            self.record(Event::SyncedFile(ino), 0);
            self.pending.sync_file(ino);
        }
        Ok(())
    }

    pub(crate) fn opened(&mut self, ino: u64) {
        *self.open.entry(ino).or_default() += 1;
    }

    pub(crate) fn closed(&mut self, ino: u64) {
        if let Some(count) = self.open.get_mut(&ino) {
            *count -= 1;
            if *count == 0 {
                self.open.remove(&ino);
                self.sweep();
            }
        }
    }

    fn sweep(&mut self) {
        let open: BTreeSet<u64> = self.open.keys().copied().collect();
        self.live.sweep(&open);
    }
}
