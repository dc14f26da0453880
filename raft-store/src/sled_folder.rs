//! Opens sled's folder, and syncs the files that sled does not make durable itself.

use std::{
    collections::BTreeSet,
    ffi::OsString,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use crate::{StoreError, files};

/// How long to wait for sled's file lock, which a dropped database releases with a short delay.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);
const CACHE_BYTES: u64 = 32 * 1024 * 1024;
/// sled's blob files. sled writes each large tree node to its own file, and syncs neither the file nor the folder.
pub(crate) struct Blobs {
    dir: PathBuf,
    synced: BTreeSet<OsString>,
}

impl Blobs {
    pub(crate) fn new(dir: PathBuf) -> Self {
        Self { dir, synced: BTreeSet::new() }
    }

    /// Lists the blob files.
    pub(crate) fn names(&self) -> io::Result<BTreeSet<OsString>> {
        fs::read_dir(&self.dir)?.map(|entry| entry.map(|entry| entry.file_name())).collect()
    }

    /// Syncs the new blob files. `before` lists the blobs that existed before the last flush, and so are known to be
    /// complete. Newer blobs may still be growing, so the next call syncs them again.
    pub(crate) fn sync(&mut self, before: BTreeSet<OsString>) -> io::Result<()> {
        let names = self.names()?;
        let new: Vec<_> = names.difference(&self.synced).collect();
        for name in &new {
            match File::open(self.dir.join(name)) {
                Ok(file) => file.sync_all()?,
                // sled has already deleted the blob.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        if !new.is_empty() {
            files::sync_folder(&self.dir)?;
        }
        self.synced = before;
        Ok(())
    }
}

/// Removes the temporary files that sled leaves if it crashes while writing its own snapshot. sled would treat them as
/// corrupt snapshots and refuse to open. Removing them is safe, because they only duplicate data in the database.
pub(crate) fn remove_leftovers(dir: &Path) -> io::Result<()> {
    let entries = match fs::read_dir(dir) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error),
    };
    for entry in entries {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "generating") {
            tracing::info!(file = %path.display(), "removing an unfinished sled snapshot left by a crash");
            fs::remove_file(&path)?;
        }
    }
    Ok(())
}

/// Rejects the files that make sled panic: those that it takes for a blob or a snapshot, and whose name is not UTF-8.
fn check_names(dir: &Path) -> io::Result<()> {
    for (folder, prefix) in [(dir.join("blobs"), ""), (dir.to_owned(), "snap.")] {
        let entries = match fs::read_dir(&folder) {
            // sled creates a missing folder, or reports the damage.
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => continue,
            entries => entries?,
        };
        for entry in entries {
            let name = entry?.file_name();
            if name.to_str().is_none() && name.as_encoded_bytes().starts_with(prefix.as_bytes()) {
                let path = folder.join(name);
                return Err(io::Error::other(format!(
                    "{path:?} does not belong to the log; move it out of the folder"
                )));
            }
        }
    }
    Ok(())
}

/// Opens the sled database. Fails with `InUse` if another process keeps it locked.
pub(crate) fn open_sled(dir: &Path) -> Result<sled::Db, StoreError> {
    check_names(dir)
        .map_err(|source| StoreError::Io { what: format!("opening the log in {}", dir.display()), source })?;
    let start = Instant::now();
    loop {
        let config = sled::Config::new()
            .path(dir)
            .cache_capacity(CACHE_BYTES)
            .mode(sled::Mode::HighThroughput)
            .flush_every_ms(None);
        match config.open() {
            Ok(db) => return Ok(db),
            Err(sled::Error::Io(error)) if error.to_string().contains("could not acquire lock") => {
                if start.elapsed() > LOCK_TIMEOUT {
                    return Err(StoreError::InUse { dir: dir.to_owned() });
                }
                // Sleeping is fine, because this runs on a blocking thread.
                std::thread::sleep(Duration::from_millis(20));
            }
            Err(error) => return Err(from_sled_error(dir, &error)),
        }
    }
}

/// Converts a sled error.
pub(crate) fn from_sled_error(dir: &Path, error: &sled::Error) -> StoreError {
    to_store_error(dir, error.clone().into())
}

/// Classifies an error from reading the log as corruption or as a disk failure.
pub(crate) fn to_store_error(dir: &Path, source: io::Error) -> StoreError {
    use io::ErrorKind::{InvalidData, InvalidInput, NotFound, Other, UnexpectedEof};
    match source.kind() {
        // These error kinds mean that one of sled's files is missing or truncated. sled reports its internal errors as
        // `Other`.
        InvalidData | InvalidInput | NotFound | Other | UnexpectedEof => {
            StoreError::Damaged { dir: dir.to_owned(), reason: source.to_string() }
        }
        _ => StoreError::Io { what: format!("reading the log in {}", dir.display()), source },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A blob that was synced only while half written could lose its value and all later entries in a power failure.
    #[test]
    fn a_blob_that_came_during_a_flush_is_synced_again_after_the_next() {
        let dir = tempfile::tempdir().unwrap();
        let mut blobs = Blobs::new(dir.path().to_owned());
        fs::write(dir.path().join("1"), "whole").unwrap();
        let before = blobs.names().unwrap();
        fs::write(dir.path().join("2"), "half").unwrap();
        blobs.sync(before).unwrap();
        assert_eq!(blobs.synced, ["1".into()].into());
        blobs.sync(blobs.names().unwrap()).unwrap();
        assert_eq!(blobs.synced, ["1".into(), "2".into()].into());
    }
}
