//! Stores each log entry that carries file content in its own file. sled holds only an empty value for such an entry.
//!
//! sled would keep large values in memory far beyond its cache size, and on disk long after their removal.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use autoradio_runtime::atomic_file;
use data_encoding::HEXLOWER;

use crate::{files, threads::Mutex};

const UNPOISONED: &str = "the removed keys lock is not poisoned";

/// Handle to the folder of entry files. Clones share the same state.
#[derive(Clone)]
pub(crate) struct EntryFiles {
    dir: PathBuf,
    /// Keys whose removal from sled is not durable yet. Their entry files must stay until the removal is durable.
    removed: Arc<Mutex<Vec<Vec<u8>>>>,
}

impl EntryFiles {
    /// Opens or creates the folder for entry files, inside sled's folder.
    pub(crate) fn open(log_dir: &Path) -> io::Result<Self> {
        let dir = log_dir.join("entries");
        if !dir.exists() {
            fs::create_dir(&dir)?;
        }
        atomic_file::remove_unfinished(&dir, "")?;
        Ok(Self { dir, removed: Arc::default() })
    }

    /// Makes the entry folder itself durable. Call this once, before the first entry file is written.
    pub(crate) fn sync_parent(&self) -> io::Result<()> {
        self.dir.parent().map_or(Ok(()), files::sync_folder)
    }

    fn path(&self, key: &[u8]) -> PathBuf {
        self.dir.join(HEXLOWER.encode(key))
    }

    pub(crate) fn read(&self, key: &[u8]) -> io::Result<Vec<u8>> {
        let path = self.path(key);
        fs::read(&path).map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))
    }

    /// Writes an entry file, which is durable when this returns.
    pub(crate) fn write(&self, key: &[u8], value: &[u8]) -> io::Result<()> {
        files::replace(&self.path(key), value)
    }

    pub(crate) fn remove_after_sync(&self, key: &[u8]) {
        self.removed.lock().expect(UNPOISONED).push(key.to_vec());
    }

    /// Deletes the entry files of removed keys. The caller must have synced sled after the keys were removed.
    pub(crate) fn finish_removals(&self) -> io::Result<()> {
        let removed = std::mem::take(&mut *self.removed.lock().expect(UNPOISONED));
        if removed.is_empty() {
            return Ok(());
        }
        removed.iter().try_for_each(|key| files::remove_if_present(&self.path(key)))?;
        files::sync_folder(&self.dir)
    }
}
