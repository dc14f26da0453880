//! The storage traits beneath the log and the snapshots. Tests and the simulation implement them to inject faults.

use std::{fs::File, io, ops::ControlFlow, path::PathBuf, sync::Arc};

/// A key space of a [`Disk`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum Tree {
    /// The log entries, split into chunks.
    Log,
    /// Log metadata, called marks: the vote, the last committed entry and the last purged entry.
    Marks,
}

/// A write to one cell (key-value pair): the key, and the new value or `None` to remove the cell.
pub type Cell = (Vec<u8>, Option<Vec<u8>>);

/// The key length of log entries that carry file content. A disk stores cells with such keys in a place where it can
/// erase them. All other log keys have 10 bytes.
pub(crate) const CONTENT_KEY_BYTES: usize = 12;

/// Called with the result of a sync.
pub type SyncCallback = Box<dyn FnOnce(io::Result<()>) + Send>;

/// Called whenever a disk makes progress on background work.
pub type ProgressCallback = Arc<dyn Fn() + Send + Sync>;

/// Called for each cell in key order, until it returns `Break` or an error.
pub type Visitor<'a> = dyn FnMut(&[u8], &[u8]) -> io::Result<ControlFlow<()>> + 'a;

/// The ordered key-value store that holds the log. A write is visible at once, and is durable when a later
/// [`Disk::sync`] completes. Each write is atomic, and writes become durable in order.
pub trait Disk: Send + Sync + 'static {
    /// Reads the value of a cell.
    fn get(&self, tree: Tree, key: &[u8]) -> io::Result<Option<Vec<u8>>>;

    /// Visits the cells with keys in `start..end`, in key order.
    ///
    /// # Errors
    /// Any IO error, or the visitor's error.
    fn scan(&self, tree: Tree, start: &[u8], end: &[u8], visit: &mut Visitor<'_>) -> io::Result<()>;

    /// Visits the same keys as [`Disk::scan`], in any order, without reading the values.
    fn scan_keys(&self, tree: Tree, start: &[u8], end: &[u8], visit: &mut dyn FnMut(&[u8])) -> io::Result<()> {
        self.scan(tree, start, end, &mut |key, _| {
            visit(key);
            Ok(ControlFlow::Continue(()))
        })
    }

    /// The greatest key in the tree.
    fn last_key(&self, tree: Tree) -> io::Result<Option<Vec<u8>>>;

    /// Writes or removes cells atomically.
    fn write(&self, tree: Tree, cells: Vec<Cell>) -> io::Result<()>;

    /// Whether a read may block on IO, and so needs a blocking thread. This applies to reads of the marks (such as the
    /// stored vote) and of the log entries from `start` on.
    fn may_block(&self, _start: &[u8]) -> bool {
        false
    }

    /// Calls `done` when all earlier writes are durable. Does not block.
    fn sync(&self, done: SyncCallback);

    /// Registers a callback for progress on background work. A sync may have to wait for that work, so progress shows
    /// that the disk is not stalled.
    fn on_progress(&self, _callback: ProgressCallback) {}

    /// Makes the next sync also erase old copies of removed cells. The journal has two files, so it takes two such
    /// syncs to erase all copies.
    fn erase_with_next_sync(&self) {}

    /// Makes the next erasure also rewrite the whole database in the background. That is done once at most, and is the
    /// only way to erase removed cells that are no file content.
    fn rebuild_with_next_erasure(&self) {}

    /// Whether the database has been rewritten, or has no need for it.
    fn is_rebuilt(&self) -> bool {
        true
    }
}

/// Writes the contents of a new file.
pub type ContentWriter<'a> = dyn FnMut(&mut dyn io::Write) -> io::Result<()> + 'a;

/// An open file of [`Files`].
#[derive(Debug)]
pub enum OpenFile {
    /// The contents of an in-memory file.
    Memory(Vec<u8>),
    /// A file in the file system.
    Disk(File),
}

/// A flat directory of snapshot files. The default methods suit in-memory storage.
pub trait Files: Send + Sync + 'static {
    /// The directory's path, for messages.
    fn folder(&self) -> PathBuf;

    /// Whether calls may block on IO and so need a blocking thread.
    fn may_block(&self) -> bool;

    /// Lists the file names.
    fn list(&self) -> io::Result<Vec<String>>;

    /// Reads a whole file.
    fn read(&self, name: &str) -> io::Result<Vec<u8>>;

    /// Replaces a file atomically. The new file is durable when this returns.
    fn replace(&self, name: &str, bytes: &[u8]) -> io::Result<()>;

    /// Removes a file.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Opens a file for reading. The handle stays readable even if the file is later replaced or removed.
    fn open(&self, name: &str) -> io::Result<OpenFile> {
        self.read(name).map(OpenFile::Memory)
    }

    /// Like [`Files::replace`], but `fill` streams the contents.
    ///
    /// # Errors
    /// Any IO error, or the error of `fill`.
    fn replace_with(&self, name: &str, fill: &mut ContentWriter<'_>) -> io::Result<()> {
        let mut bytes = Vec::new();
        fill(&mut bytes)?;
        self.replace(name, &bytes)
    }

    /// Creates an empty anonymous file.
    fn create_temporary(&self) -> io::Result<OpenFile> {
        Ok(OpenFile::Memory(Vec::new()))
    }

    /// Creates an empty file for the content of audio files. Returning `None` keeps that content in memory.
    fn create_content_file(&self) -> io::Result<Option<File>> {
        Ok(None)
    }
}
