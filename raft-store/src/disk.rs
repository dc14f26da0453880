//! What lies below log and snapshots: the seam at which a disk that loses things is put in for the real one.

use std::{fs::File, io, ops::ControlFlow, path::PathBuf, sync::Arc};

/// A collection of cells in a [`Disk`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum Tree {
    /// The log's entries, in pieces.
    Log,
    /// Vote, committed and purged.
    Marks,
}

/// One change of one cell: its key, and its value, or `None` to remove it.
pub type Cell = (Vec<u8>, Option<Vec<u8>>);

/// The length of the keys of log entries that carry file content. A disk keeps those cells where it can erase them. Other keys of
/// the log have 10 bytes.
pub(crate) const CONTENT_KEY_BYTES: usize = 12;

/// Is told when what was written before is durable, or why it is not.
pub type Done = Box<dyn FnOnce(io::Result<()>) + Send>;

/// Is told whenever a disk has got something done.
pub type Moved = Arc<dyn Fn() + Send + Sync>;

/// Is shown cells in order of their keys, until it breaks or fails.
pub type Visit<'a> = dyn FnMut(&[u8], &[u8]) -> io::Result<ControlFlow<()>> + 'a;

/// Where the log keeps its cells. What was written is seen at once, and durable when a later [`Disk::sync`] is done.
/// Writes become durable in their order; each of them whole or not at all.
pub trait Disk: Send + Sync + 'static {
    /// A cell's value.
    ///
    /// # Errors
    /// The system's.
    fn get(&self, tree: Tree, key: &[u8]) -> io::Result<Option<Vec<u8>>>;

    /// Shows the cells from `start` on, those from `end` on left out.
    ///
    /// # Errors
    /// The system's, and the visitor's.
    fn scan(&self, tree: Tree, start: &[u8], end: &[u8], visit: &mut Visit<'_>) -> io::Result<()>;

    /// Shows the keys of the cells that [`Disk::scan`] shows, in any order, without reading values.
    ///
    /// # Errors
    /// The system's.
    fn scan_keys(&self, tree: Tree, start: &[u8], end: &[u8], visit: &mut dyn FnMut(&[u8])) -> io::Result<()> {
        self.scan(tree, start, end, &mut |key, _| {
            visit(key);
            Ok(ControlFlow::Continue(()))
        })
    }

    /// The last cell's key.
    ///
    /// # Errors
    /// The system's.
    fn last_key(&self, tree: Tree) -> io::Result<Option<Vec<u8>>>;

    /// Changes cells.
    ///
    /// # Errors
    /// The system's.
    fn write(&self, tree: Tree, cells: Vec<Cell>) -> io::Result<()>;

    /// Whether reading the log from `start` on, or the marks, may wait for a disk, and belongs on a thread that may be
    /// blocked.
    fn blocks(&self, _start: &[u8]) -> bool {
        false
    }

    /// Tells `done` when everything that was written before is durable. Does not block.
    fn sync(&self, done: Done);

    /// Tells `moved`, from now on, of what the disk does besides what is waited for: a sync may have to wait for that.
    fn watch(&self, _moved: Moved) {}

    /// Makes the next sync also erase old copies of removed cells. The journal has two files, so it takes two such syncs to erase
    /// all copies.
    fn erase_with_next_sync(&self) {}
}

/// Writes the bytes of a new file.
pub type Fill<'a> = dyn FnMut(&mut dyn io::Write) -> io::Result<()> + 'a;

/// An open file of [`Files`].
#[derive(Debug)]
pub enum Medium {
    /// Its bytes.
    Memory(Vec<u8>),
    /// A file of the system.
    Disk(File),
}

/// Where snapshots are kept, as files of one folder. The provided methods suit storage in memory.
pub trait Files: Send + Sync + 'static {
    /// The folder, to be named in messages.
    fn folder(&self) -> PathBuf;

    /// Whether a call may wait for a disk, and belongs on a thread that may be blocked.
    fn blocks(&self) -> bool;

    /// The files' names.
    ///
    /// # Errors
    /// The system's.
    fn list(&self) -> io::Result<Vec<String>>;

    /// A file's bytes.
    ///
    /// # Errors
    /// The system's.
    fn read(&self, name: &str) -> io::Result<Vec<u8>>;

    /// Writes a file: whatever happens, the old one or the new one is there, and the new one when this returns.
    ///
    /// # Errors
    /// The system's.
    fn replace(&self, name: &str, bytes: &[u8]) -> io::Result<()>;

    /// Removes a file.
    ///
    /// # Errors
    /// The system's.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Opens a file for reading. It stays readable after it was replaced or removed.
    ///
    /// # Errors
    /// The system's.
    fn open(&self, name: &str) -> io::Result<Medium> {
        self.read(name).map(Medium::Memory)
    }

    /// [`Files::replace`] for bytes that are produced bit by bit.
    ///
    /// # Errors
    /// The system's, and those of `fill`.
    fn replace_with(&self, name: &str, fill: &mut Fill<'_>) -> io::Result<()> {
        let mut bytes = Vec::new();
        fill(&mut bytes)?;
        self.replace(name, &bytes)
    }

    /// Creates an empty file without a name.
    ///
    /// # Errors
    /// The system's.
    fn create_temporary(&self) -> io::Result<Medium> {
        Ok(Medium::Memory(Vec::new()))
    }

    /// Creates an empty file for the content of sound files; `None` keeps that content in memory.
    ///
    /// # Errors
    /// The system's.
    fn create_content_file(&self) -> io::Result<Option<File>> {
        Ok(None)
    }
}
