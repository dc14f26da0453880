//! The production [`Disk`]: a fast write-ahead journal in front of sled.
//!
//! Writes go to a memtable, which serves reads until the database has them. A sync appends one frame to the journal.
//! When a journal file is full, a background checkpoint copies the memtable into the database.

use std::{
    collections::BTreeSet,
    io,
    ops::ControlFlow,
    path::Path,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
};

use crate::{
    StoreError,
    checkpoint::Checkpointer,
    database::{Database, DatabaseSyncer},
    disk::{Cell, Disk, ProgressCallback, SyncCallback, Tree, Visitor},
    flusher::{self, Flusher},
    journal::Journal,
    memtable::Memtable,
    sled_folder::to_store_error,
    threads::{Mutex, thread::JoinHandle},
};

pub(crate) const UNPOISONED: &str = "the memtable lock is not poisoned";

/// Stores the Raft log and its metadata in a folder.
pub(crate) struct SledDisk {
    memtable: Arc<Mutex<Memtable>>,
    database: Database,
    flusher: Flusher,
    /// The callback for checkpoint progress.
    progress_slot: ProgressSlot,
    /// Whether the next sync must erase one of the journal's files.
    erase: Arc<AtomicBool>,
    /// Whether the next checkpoint must rebuild the database.
    rebuild: Arc<AtomicBool>,
}

type ProgressSlot = Arc<OnceLock<ProgressCallback>>;

/// Writes the journal and starts checkpoints. Runs on the flusher thread.
struct JournalWriter {
    memtable: Arc<Mutex<Memtable>>,
    journal: Journal,
    checkpointer: Checkpointer,
    erase: Arc<AtomicBool>,
}

impl JournalWriter {
    fn sync(&mut self) -> io::Result<()> {
        self.checkpointer.check()?;
        let erase = self.erase.swap(false, Ordering::AcqRel);
        if erase {
            self.checkpointer.keep_pace(usize::MAX)?;
            self.journal.erase_other()?;
            // The journal rotates only when it writes a frame. Force a frame by removing a mark that never exists.
            self.memtable.lock().expect(UNPOISONED).write(Tree::Marks, vec![(b"erase".to_vec(), None)])?;
        }
        let (number, body, contents) = {
            let mut memtable = self.memtable.lock().expect(UNPOISONED);
            let Some((number, body)) = memtable.take_frame() else { return Ok(()) };
            // Rotate only after the other file's checkpoint has finished. This frame then starts the new file, and
            // makes the whole memtable durable.
            let should_rotate = (erase || !self.journal.has_room(&body)) && self.checkpointer.is_idle();
            (number, body, should_rotate.then(|| memtable.snapshot()))
        };
        if let Some(contents) = contents {
            self.journal.rotate();
            self.journal.append(number, &body)?;
            return self.checkpointer.begin(number - 1, contents);
        }
        if !self.journal.has_room(&body) {
            // Throttle writes while the full journal file waits for the checkpoint to finish. The file may grow at half
            // the checkpoint's rate. Small writes therefore hardly wait for a slow disk, and no file grows much beyond
            // twice its preallocated size.
            self.checkpointer.keep_pace(body.len().saturating_mul(2))?;
        }
        self.journal.append(number, &body)
    }
}

impl SledDisk {
    /// Opens the disk in `dir`, and creates it only if `new` is set. Also returns the flusher thread, which the caller
    /// should join after dropping the disk.
    pub(crate) fn open(dir: &Path, new: bool) -> Result<(Self, JoinHandle<()>), StoreError> {
        let (database, sync) = Database::open(dir, new)?;
        let (progress_slot, erase, rebuild) = (ProgressSlot::default(), Arc::default(), Arc::default());
        let (memtable, writer) = Self::replay(dir, &database, sync, &progress_slot, &erase, &rebuild)
            .map_err(|error| to_store_error(dir, error))?;
        let (flusher, thread) = Flusher::start(writer)
            .map_err(|source| StoreError::Io { what: "starting the thread that syncs the log".into(), source })?;
        Ok((Self { memtable, database, flusher, progress_slot, erase, rebuild }, thread))
    }

    /// Rebuilds the memtable from the journal frames after the last checkpoint, and returns it with the sync function.
    fn replay(
        dir: &Path,
        database: &Database,
        sync: DatabaseSyncer,
        progress_slot: &ProgressSlot,
        erase: &Arc<AtomicBool>,
        rebuild: &Arc<AtomicBool>,
    ) -> io::Result<(Arc<Mutex<Memtable>>, flusher::SyncFn)> {
        let (id, checkpoint) = database.journal()?;
        let (journal, found) = Journal::open(dir, id, checkpoint)?;
        let mut memtable = Memtable::new(found.last, database.last_key(Tree::Log, |_| true)?);
        for frame in &found.frames {
            memtable.replay(frame.number, &frame.body)?;
        }
        let memtable = Arc::new(Mutex::new(memtable));
        let progress_slot = progress_slot.clone();
        let callback = move || {
            if let Some(callback) = progress_slot.get() {
                callback();
            }
        };
        let mut checkpointer =
            Checkpointer::start(memtable.clone(), database.clone(), sync, Arc::new(callback), rebuild.clone())?;
        if found.other > checkpoint {
            let contents = memtable.lock().expect(UNPOISONED).snapshot();
            checkpointer.begin(found.other, contents)?;
        }
        let mut writer = JournalWriter { memtable: memtable.clone(), journal, checkpointer, erase: erase.clone() };
        Ok((memtable, Box::new(move || writer.sync())))
    }
}

/// Visits a cell unless it was removed.
fn visit_if_present(visit: &mut Visitor<'_>, key: &[u8], value: Option<&[u8]>) -> io::Result<ControlFlow<()>> {
    value.map_or(Ok(ControlFlow::Continue(())), |value| visit(key, value))
}

impl Disk for SledDisk {
    fn get(&self, tree: Tree, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let memtable = self.memtable.lock().expect(UNPOISONED).get(tree, key);
        memtable.map_or_else(|| self.database.get(tree, key), |value| Ok(value.map(|value| value.to_vec())))
    }

    fn scan(&self, tree: Tree, start: &[u8], end: &[u8], visit: &mut Visitor<'_>) -> io::Result<()> {
        // Read the memtable before the database. A cell that is checkpointed meanwhile is then found twice instead of
        // being missed.
        let (memtable, all) = {
            let memtable = self.memtable.lock().expect(UNPOISONED);
            (memtable.range(tree, start, end), tree == Tree::Log && memtable.has_all_from(start))
        };
        let (mut memtable, mut ended) = (memtable.iter().peekable(), false);
        let end = if all { start } else { end };
        self.database.scan(tree, start, end, &mut |key, value| {
            let mut flow = ControlFlow::Continue(());
            let mut is_newer = false;
            while flow.is_continue()
                && let Some((newer, value)) = memtable.next_if(|(newer, _)| newer.as_slice() <= key)
            {
                is_newer = newer == key;
                flow = visit_if_present(visit, newer, value.as_deref())?;
            }
            if flow.is_continue() && !is_newer {
                flow = visit(key, value)?;
            }
            ended = flow.is_break();
            Ok(flow)
        })?;
        for (key, value) in memtable {
            if ended || visit_if_present(visit, key, value.as_deref())?.is_break() {
                break;
            }
        }
        Ok(())
    }

    fn scan_keys(&self, tree: Tree, start: &[u8], end: &[u8], visit: &mut dyn FnMut(&[u8])) -> io::Result<()> {
        // Read the memtable first, as in `scan`.
        let (memtable, all) = {
            let memtable = self.memtable.lock().expect(UNPOISONED);
            (memtable.range(tree, start, end), tree == Tree::Log && memtable.has_all_from(start))
        };
        memtable.iter().filter(|(_, value)| value.is_some()).for_each(|(key, _)| visit(key));
        let memtable: BTreeSet<&[u8]> = memtable.iter().map(|(key, _)| key.as_slice()).collect();
        self.database.scan_keys(tree, start, if all { start } else { end }, &mut |key| {
            if !memtable.contains(key) {
                visit(key);
            }
        })
    }

    fn last_key(&self, tree: Tree) -> io::Result<Option<Vec<u8>>> {
        let (newest, removed) = {
            let memtable = self.memtable.lock().expect(UNPOISONED);
            (memtable.last_key(tree), memtable.removed(tree))
        };
        Ok(self.database.last_key(tree, |key| !removed.contains(key))?.max(newest))
    }

    fn write(&self, tree: Tree, cells: Vec<Cell>) -> io::Result<()> {
        self.memtable.lock().expect(UNPOISONED).write(tree, cells)
    }

    fn may_block(&self, start: &[u8]) -> bool {
        !self.memtable.lock().expect(UNPOISONED).has_all_from(start)
    }

    fn sync(&self, done: SyncCallback) {
        self.flusher.wait(done);
    }

    fn on_progress(&self, callback: ProgressCallback) {
        // Only one log uses a disk, so the callback is set only once.
        drop(self.progress_slot.set(callback));
    }

    fn erase_with_next_sync(&self) {
        self.erase.store(true, Ordering::Release);
    }

    fn rebuild_with_next_erasure(&self) {
        self.rebuild.store(true, Ordering::Release);
    }

    fn is_rebuilt(&self) -> bool {
        self.database.is_rebuilt()
    }
}

#[cfg(test)]
mod tests;
