//! The sled database that holds the log's cells after they have been checkpointed from the journal.
//!
//! sled's `flush()` only calls sync_file_range, which does not guarantee durability. Every flush is therefore followed
//! by an fdatasync on our own descriptor of sled's `db` file. This module also syncs sled's blob files.

mod rebuild;

use std::{
    fs::File,
    hash::{BuildHasher, RandomState},
    io,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};

use crate::{
    StoreError,
    disk::{CONTENT_KEY_BYTES, Tree, Visitor},
    entry_files::EntryFiles,
    files,
    journal::Journal,
    memtable::SharedCell,
    sled_folder::{Blobs, from_sled_error, open_sled, remove_leftovers},
    threads::Mutex,
};

/// The folder's format version. Version 2 added record checksums, 3 the journal, and 4 [`EntryFiles`].
pub(crate) const FORMAT: u8 = 4;
/// The data folder's format version until its first entry file is written. Keeping this version lets the previous
/// release still open the folder.
const FORMAT_WITHOUT_ENTRY_FILES: u8 = 3;
/// Key of the format version, written when the database is created. sled opens a database with a corrupt start as if it
/// were empty. The absence of this key reveals that corruption. Without this check, a node could forget its vote and
/// vote twice.
const FORMAT_KEY: &[u8] = b"made";
/// Key of the journal's id.
const JOURNAL_ID_KEY: &[u8] = b"journal";
/// Key of the number of the last checkpointed journal frame.
const CHECKPOINT_KEY: &[u8] = b"carried";

/// The log and its metadata (marks), as two trees of one sled database. Clones share the same database.
#[derive(Clone)]
pub(crate) struct Database {
    dir: Arc<Path>,
    trees: Arc<Mutex<Arc<Trees>>>,
    entry_files: EntryFiles,
}

const UNPOISONED: &str = "the lock of the trees is not poisoned";

struct Trees {
    log: sled::Tree,
    marks: sled::Tree,
    is_rebuilt: bool,
    /// The folder of these trees, once a rebuild has replaced them. Their last reader removes their files.
    replaced_in: OnceLock<PathBuf>,
}

impl Trees {
    fn open(db: &sled::Db) -> sled::Result<Self> {
        let (log, marks) = (db.open_tree("log")?, db.open_tree("marks")?);
        Ok(Self { is_rebuilt: marks.contains_key(rebuild::REBUILT_KEY)?, log, marks, replaced_in: OnceLock::new() })
    }

    fn get(&self, tree: Tree) -> &sled::Tree {
        match tree {
            Tree::Log => &self.log,
            Tree::Marks => &self.marks,
        }
    }
}

impl Drop for Trees {
    fn drop(&mut self) {
        if let Some(Err(error)) = self.replaced_in.get().map(|dir| rebuild::remove_replaced_files(dir)) {
            tracing::warn!(%error, "cannot remove the log's old files; the next start tries again");
        }
    }
}

/// Makes the writes to a [`Database`] durable.
pub(crate) struct DatabaseSyncer {
    db: sled::Db,
    blobs: Blobs,
    file: File,
    entry_files: EntryFiles,
}

impl DatabaseSyncer {
    /// When this returns, all earlier writes are durable.
    pub(crate) fn run(&mut self) -> io::Result<()> {
        let before = self.blobs.names()?;
        self.db.flush().map_err(io::Error::other)?;
        self.blobs.sync(before)?;
        self.file.sync_data()?;
        self.entry_files.finish_removals()
    }
}

impl Database {
    /// Opens the database in `dir`. It is created only if `new` is set, which means that the node itself is new. A new
    /// or older-format database also gets an empty journal.
    pub(crate) fn open(dir: &Path, new: bool) -> Result<(Self, DatabaseSyncer), StoreError> {
        let is_damaged = |reason: &str| StoreError::Damaged { dir: dir.to_owned(), reason: reason.into() };
        let io_error = |what: &str| {
            let what = format!("{what} {}", dir.display());
            move |source| StoreError::Io { what, source }
        };
        rebuild::finish(dir).map_err(io_error("moving the rebuilt database in"))?;
        let fresh = !dir.join("db").exists();
        if fresh && !new {
            return Err(is_damaged("the log database is missing"));
        }
        remove_leftovers(dir).map_err(io_error("removing sled's temporary files in"))?;
        let db = open_sled(dir)?;
        if fresh {
            // Sync sled's `conf` file and its folder, because sled never does. Without `conf`, the database would not
            // open after a power failure.
            File::open(dir.join("conf")).and_then(|f| f.sync_all()).map_err(io_error("syncing the file conf in"))?;
            files::sync_folder(dir).map_err(io_error("syncing"))?;
        }
        let file = File::open(dir.join("db")).map_err(io_error("opening db in"))?;
        let trees = Arc::new(Trees::open(&db).map_err(|e| from_sled_error(dir, &e))?);
        let entry_files = EntryFiles::open(dir).map_err(io_error("opening the entry files in"))?;
        let database =
            Self { dir: dir.into(), trees: Arc::new(Mutex::new(trees.clone())), entry_files: entry_files.clone() };
        let mut sync = DatabaseSyncer { blobs: Blobs::new(dir.join("blobs")), db, file, entry_files };
        match trees.marks.get(FORMAT_KEY).map_err(|e| from_sled_error(dir, &e))?.as_deref() {
            Some(&[FORMAT_WITHOUT_ENTRY_FILES | FORMAT]) => {}
            Some(&[found]) if found > FORMAT => {
                return Err(StoreError::Newer { dir: dir.to_owned(), found, known: FORMAT });
            }
            None if !fresh => return Err(is_damaged("the start of the log database is unreadable")),
            // Record the format before the journal is used, so that an older release cannot open the folder and ignore
            // the journal.
            _ => {
                Journal::create(dir).map_err(io_error("creating the journal in"))?;
                let id = RandomState::new().hash_one(std::process::id());
                let mut marks = sled::Batch::default();
                marks.insert(FORMAT_KEY, &[FORMAT_WITHOUT_ENTRY_FILES]);
                marks.insert(JOURNAL_ID_KEY, &id.to_be_bytes());
                trees.marks.apply_batch(marks).map_err(|e| from_sled_error(dir, &e))?;
                sync.run().map_err(io_error("syncing"))?;
            }
        }
        Ok((database, sync))
    }

    fn trees(&self) -> Arc<Trees> {
        self.trees.lock().expect(UNPOISONED).clone()
    }

    /// Whether this database has ever been rebuilt.
    pub(crate) fn is_rebuilt(&self) -> bool {
        self.trees().is_rebuilt
    }

    fn number(&self, name: &[u8]) -> io::Result<Option<u64>> {
        let Some(found) = self.trees().marks.get(name)? else { return Ok(None) };
        let invalid = || io::Error::new(io::ErrorKind::InvalidData, "the journal's metadata is corrupt");
        Ok(Some(u64::from_be_bytes(*found.first_chunk().ok_or_else(invalid)?)))
    }

    /// Returns the journal's id and the number of the last checkpointed frame.
    pub(crate) fn journal(&self) -> io::Result<(u64, u64)> {
        let lost = || io::Error::new(io::ErrorKind::InvalidData, "the journal's id is missing");
        Ok((self.number(JOURNAL_ID_KEY)?.ok_or_else(lost)?, self.number(CHECKPOINT_KEY)?.unwrap_or(0)))
    }

    /// Records that the database contains all journal frames up to `upto`.
    pub(crate) fn set_checkpoint(&self, upto: u64) -> io::Result<()> {
        self.trees().marks.insert(CHECKPOINT_KEY, &upto.to_be_bytes())?;
        Ok(())
    }

    pub(crate) fn get(&self, tree: Tree, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        match self.trees().get(tree).get(key)? {
            Some(value) if value.is_empty() && has_entry_file(tree, key) => self.read_entry_file(key),
            value => Ok(value.map(|value| value.to_vec())),
        }
    }

    /// Reads a cell's value from its entry file. Returns `None` if the cell was removed after sled listed it.
    fn read_entry_file(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        match self.entry_files.read(key) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && !self.trees().log.contains_key(key)? => Ok(None),
            read => read.map(Some),
        }
    }

    fn write_entry_file(&self, key: &[u8], value: &[u8]) -> io::Result<()> {
        if self.trees().marks.get(FORMAT_KEY)?.as_deref() != Some(&[FORMAT]) {
            self.entry_files.sync_parent()?;
            self.trees().marks.insert(FORMAT_KEY, &[FORMAT])?;
        }
        self.entry_files.write(key, value)
    }

    /// Visits the cells with keys in `start..end`.
    pub(crate) fn scan(&self, tree: Tree, start: &[u8], end: &[u8], visit: &mut Visitor<'_>) -> io::Result<()> {
        if start >= end {
            return Ok(());
        }
        for found in self.trees().get(tree).range(start..end) {
            let (key, value) = found?;
            // A cell with an entry file normally has an empty value in sled. The previous release checkpoints the whole
            // value into sled, so a non-empty value is used as it is.
            let next = if value.is_empty() && has_entry_file(tree, &key) {
                let Some(value) = self.read_entry_file(&key)? else { continue };
                visit(&key, &value)?
            } else {
                visit(&key, &value)?
            };
            if next.is_break() {
                break;
            }
        }
        Ok(())
    }

    /// Visits the same keys as [`Database::scan`], without reading any entry file.
    pub(crate) fn scan_keys(
        &self,
        tree: Tree,
        start: &[u8],
        end: &[u8],
        visit: &mut dyn FnMut(&[u8]),
    ) -> io::Result<()> {
        if start < end {
            self.trees().get(tree).range(start..end).keys().try_for_each(|key| key.map(|key| visit(&key)))?;
        }
        Ok(())
    }

    /// The greatest key for which `is_live` returns true.
    pub(crate) fn last_key(&self, tree: Tree, is_live: impl Fn(&[u8]) -> bool) -> io::Result<Option<Vec<u8>>> {
        for found in self.trees().get(tree).iter().keys().rev() {
            let key = found?;
            if is_live(&key) {
                return Ok(Some(key.to_vec()));
            }
        }
        Ok(None)
    }

    /// Writes key-value pairs atomically. Keep batches small: sled does not free the disk space and memory of the old
    /// values until the whole batch is written.
    pub(crate) fn write(&self, tree: Tree, cells: &[SharedCell]) -> io::Result<()> {
        let mut batch = sled::Batch::default();
        for (key, value) in cells {
            match value {
                Some(value) if has_entry_file(tree, key) => {
                    self.write_entry_file(key, value)?;
                    batch.insert(key.as_slice(), &[]);
                }
                Some(value) => batch.insert(key.as_slice(), value.as_ref()),
                None => {
                    batch.remove(key.as_slice());
                    if has_entry_file(tree, key) {
                        self.entry_files.remove_after_sync(key);
                    }
                }
            }
        }
        Ok(self.trees().get(tree).apply_batch(batch)?)
    }
}

fn has_entry_file(tree: Tree, key: &[u8]) -> bool {
    tree == Tree::Log && key.len() == CONTENT_KEY_BYTES
}
