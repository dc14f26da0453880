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
    database::{Database, Sync},
    disk::{Cell, Disk, Done, Moved, Tree, Visit},
    flusher::{self, Flusher},
    journal::Journal,
    memtable::Memtable,
    sled_folder::fault,
    threads::{Mutex, thread::JoinHandle},
};

pub(crate) const UNPOISONED: &str = "the memtable lock is not poisoned";

/// The log and its marks, stored in a folder.
pub(crate) struct SledDisk {
    recent: Arc<Mutex<Memtable>>,
    database: Database,
    flusher: Flusher,
    /// The callback for checkpoint progress.
    watched: Watched,
    /// Whether the next sync is to erase a file of the journal.
    erase: Arc<AtomicBool>,
}

type Watched = Arc<OnceLock<Moved>>;

/// Writes the journal and starts checkpoints. Runs on the flusher thread.
struct Writer {
    recent: Arc<Mutex<Memtable>>,
    journal: Journal,
    carrier: Checkpointer,
    erase: Arc<AtomicBool>,
}

impl Writer {
    fn sync(&mut self) -> io::Result<()> {
        self.carrier.check()?;
        let erase = self.erase.swap(false, Ordering::AcqRel);
        if erase {
            self.carrier.keep_pace(usize::MAX)?;
            self.journal.erase_other()?;
            // Rotation needs a frame to write, so remove a mark that never exists.
            self.recent.lock().expect(UNPOISONED).write(Tree::Marks, vec![(b"erase".to_vec(), None)])?;
        }
        let (number, body, picture) = {
            let mut recent = self.recent.lock().expect(UNPOISONED);
            let Some((number, body)) = recent.take() else { return Ok(()) };
            // Rotate only after the other file's checkpoint has finished. This frame then starts the new file, and
            // makes the whole memtable durable.
            let is_left = (erase || !self.journal.has_room(&body)) && self.carrier.is_idle();
            (number, body, is_left.then(|| recent.picture()))
        };
        if let Some(picture) = picture {
            self.journal.turn();
            self.journal.append(number, &body)?;
            return self.carrier.begin(number - 1, picture);
        }
        if !self.journal.has_room(&body) {
            // The full file grows until the checkpoint finishes, at half the checkpoint's rate. Small writes thus
            // hardly wait for a slow disk, and no file grows much beyond twice its preallocated size.
            self.carrier.keep_pace(body.len().saturating_mul(2))?;
        }
        self.journal.append(number, &body)
    }
}

impl SledDisk {
    /// Opens the disk in `dir`, and creates it only if `new` is set. Also returns the flusher thread, which the caller
    /// should join after dropping the disk.
    pub(crate) fn open(dir: &Path, new: bool) -> Result<(Self, JoinHandle<()>), StoreError> {
        let (database, sync) = Database::open(dir, new)?;
        let (watched, erase) = (Watched::default(), Arc::default());
        let (recent, writer) =
            Self::replay(dir, &database, sync, &watched, &erase).map_err(|error| fault(dir, error))?;
        let (flusher, thread) = Flusher::start(writer)
            .map_err(|source| StoreError::Io { what: "starting the thread that syncs the log".into(), source })?;
        Ok((Self { recent, database, flusher, watched, erase }, thread))
    }

    /// Rebuilds the memtable from the journal frames after the last checkpoint, and returns it with the sync function.
    fn replay(
        dir: &Path,
        database: &Database,
        sync: Sync,
        watched: &Watched,
        erase: &Arc<AtomicBool>,
    ) -> io::Result<(Arc<Mutex<Memtable>>, flusher::Sync)> {
        let (id, carried) = database.journal()?;
        let (journal, found) = Journal::open(dir, id, carried)?;
        let mut recent = Memtable::after(found.last, database.last_key(Tree::Log, |_| true)?);
        for frame in &found.frames {
            recent.replay(frame.number, &frame.body)?;
        }
        let recent = Arc::new(Mutex::new(recent));
        let watched = watched.clone();
        let moved = move || {
            if let Some(moved) = watched.get() {
                moved();
            }
        };
        let mut carrier = Checkpointer::start(recent.clone(), database.clone(), sync, Arc::new(moved))?;
        if found.other > carried {
            let picture = recent.lock().expect(UNPOISONED).picture();
            carrier.begin(found.other, picture)?;
        }
        let mut writer = Writer { recent: recent.clone(), journal, carrier, erase: erase.clone() };
        Ok((recent, Box::new(move || writer.sync())))
    }
}

/// Visits a cell unless it was removed.
fn show(visit: &mut Visit<'_>, key: &[u8], value: Option<&[u8]>) -> io::Result<ControlFlow<()>> {
    value.map_or(Ok(ControlFlow::Continue(())), |value| visit(key, value))
}

impl Disk for SledDisk {
    fn get(&self, tree: Tree, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let recent = self.recent.lock().expect(UNPOISONED).get(tree, key);
        recent.map_or_else(|| self.database.get(tree, key), |value| Ok(value.map(|value| value.to_vec())))
    }

    fn scan(&self, tree: Tree, start: &[u8], end: &[u8], visit: &mut Visit<'_>) -> io::Result<()> {
        // Read the memtable first. A cell that is checkpointed meanwhile is then found in both places rather than in
        // neither.
        let (recent, all) = {
            let recent = self.recent.lock().expect(UNPOISONED);
            (recent.range(tree, start, end), tree == Tree::Log && recent.has_all_from(start))
        };
        let (mut recent, mut ended) = (recent.iter().peekable(), false);
        let end = if all { start } else { end };
        self.database.scan(tree, start, end, &mut |key, value| {
            let mut shown = ControlFlow::Continue(());
            let mut is_newer = false;
            while shown.is_continue()
                && let Some((newer, value)) = recent.next_if(|(newer, _)| newer.as_slice() <= key)
            {
                is_newer = newer == key;
                shown = show(visit, newer, value.as_deref())?;
            }
            if shown.is_continue() && !is_newer {
                shown = visit(key, value)?;
            }
            ended = shown.is_break();
            Ok(shown)
        })?;
        for (key, value) in recent {
            if ended || show(visit, key, value.as_deref())?.is_break() {
                break;
            }
        }
        Ok(())
    }

    fn scan_keys(&self, tree: Tree, start: &[u8], end: &[u8], visit: &mut dyn FnMut(&[u8])) -> io::Result<()> {
        // Read the memtable first, as in `scan`.
        let (recent, all) = {
            let recent = self.recent.lock().expect(UNPOISONED);
            (recent.range(tree, start, end), tree == Tree::Log && recent.has_all_from(start))
        };
        recent.iter().filter(|(_, value)| value.is_some()).for_each(|(key, _)| visit(key));
        let recent: BTreeSet<&[u8]> = recent.iter().map(|(key, _)| key.as_slice()).collect();
        self.database.scan_keys(tree, start, if all { start } else { end }, &mut |key| {
            if !recent.contains(key) {
                visit(key);
            }
        })
    }

    fn last_key(&self, tree: Tree) -> io::Result<Option<Vec<u8>>> {
        let (newest, removed) = {
            let recent = self.recent.lock().expect(UNPOISONED);
            (recent.last_key(tree), recent.removed(tree))
        };
        Ok(self.database.last_key(tree, |key| !removed.contains(key))?.max(newest))
    }

    fn write(&self, tree: Tree, cells: Vec<Cell>) -> io::Result<()> {
        self.recent.lock().expect(UNPOISONED).write(tree, cells)
    }

    fn blocks(&self, start: &[u8]) -> bool {
        !self.recent.lock().expect(UNPOISONED).has_all_from(start)
    }

    fn sync(&self, done: Done) {
        self.flusher.wait(done);
    }

    fn watch(&self, moved: Moved) {
        // Only one log uses a disk, so the callback is set only once.
        drop(self.watched.set(moved));
    }

    fn erase_with_next_sync(&self) {
        self.erase.store(true, Ordering::Release);
    }
}

#[cfg(test)]
mod tests;

//~ Watched>ProgressSlot watched>progress_slot moved>callback recent>memtable carrier>checkpointer carried>checkpoint picture>contents is_left>should_rotate show>visit_if_present shown>flow Writer>JournalWriter
