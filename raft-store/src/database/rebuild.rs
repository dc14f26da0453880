//! Copies the live cells into a new sled database, because sled keeps removed values in its files indefinitely.
//!
//! The copy is made in a subfolder. Deleting the old `db` file commits it. sled's files cannot move while it is open, so
//! the next start moves them back.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use super::{Database, DatabaseSyncer, Trees, UNPOISONED};
use crate::{
    files,
    sled_folder::{Blobs, open_sled},
};

const NEXT: &str = "next";
/// The mark that only a rebuilt database has.
pub(super) const REBUILT_KEY: &[u8] = b"rebuilt";

fn remove_folder(dir: &Path) -> io::Result<()> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

fn entries(dir: &Path) -> io::Result<Vec<PathBuf>> {
    fs::read_dir(dir)?.map(|entry| Ok(entry?.path())).collect()
}

/// Removes the files that belonged to the deleted `db` file in `dir`.
pub(super) fn remove_replaced_files(dir: &Path) -> io::Result<()> {
    let is_snapshot = |path: &PathBuf| path.file_name().is_some_and(|it| it.as_encoded_bytes().starts_with(b"snap."));
    entries(dir)?.into_iter().filter(is_snapshot).try_for_each(fs::remove_file)?;
    remove_folder(&dir.join("blobs"))
}

/// Moves a committed copy into `dir`, or removes an unfinished one. It can be repeated after a crash.
pub(super) fn finish(dir: &Path) -> io::Result<()> {
    let next = dir.join(NEXT);
    if !next.exists() {
        return Ok(());
    }
    if !dir.join("db").exists() {
        // `conf` moves first, so it shows whether the files in `dir` are still the old ones.
        if next.join("conf").exists() {
            remove_replaced_files(dir)?;
            files::sync_folder(dir)?;
        }
        let mut moving = entries(&next)?;
        moving.sort_by_key(|path| (path.ends_with("db"), !path.ends_with("conf")));
        for path in moving {
            fs::rename(&path, dir.join(path.file_name().unwrap_or_default()))?;
            files::sync_folder(dir)?;
        }
    }
    remove_folder(&next)
}

impl Database {
    /// Replaces the database by a copy. Nothing may write to it meanwhile. The old one stays in use after an error.
    ///
    /// # Errors
    /// The outer error means that it is unknown which database the next start will use, so writing must end.
    pub(crate) fn rebuild(&self, sync: &mut DatabaseSyncer) -> io::Result<io::Result<()>> {
        let (trees, next_sync) = match self.copy() {
            Ok(copied) => copied,
            Err(error) => return Ok(Err(error)),
        };
        fs::remove_file(self.dir.join("db"))?;
        files::sync_folder(&self.dir)?;
        *sync = next_sync;
        let old = std::mem::replace(&mut *self.trees.lock().expect(UNPOISONED), Arc::new(trees));
        old.replaced_in.get_or_init(|| self.dir.to_path_buf());
        Ok(Ok(()))
    }

    fn copy(&self) -> io::Result<(Trees, DatabaseSyncer)> {
        let (old, next) = (self.trees(), self.dir.join(NEXT));
        remove_folder(&next)?;
        let db = open_sled(&next).map_err(io::Error::other)?;
        let mut new = Trees::open(&db)?;
        for (from, to) in [(&old.log, &new.log), (&old.marks, &new.marks)] {
            for cell in from {
                let (key, value) = cell?;
                to.insert(key, value)?;
            }
        }
        new.marks.insert(REBUILT_KEY, &[])?;
        new.is_rebuilt = true;
        let (file, entry_files) = (File::open(next.join("db"))?, self.entry_files.clone());
        let mut sync = DatabaseSyncer { db, blobs: Blobs::new(next.join("blobs")), file, entry_files };
        sync.run()?;
        File::open(next.join("conf"))?.sync_all()?;
        files::sync_folder(&next)?;
        files::sync_folder(&self.dir)?;
        Ok((new, sync))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::Tree;

    fn contains(dir: &Path, text: &[u8]) -> bool {
        let has_text = |path: &PathBuf| match fs::read(path) {
            Ok(bytes) => bytes.windows(text.len()).any(|window| window == text),
            Err(_) => contains(path, text),
        };
        entries(dir).unwrap().iter().any(has_text)
    }

    fn rebuilt(dir: &Path) -> (Database, DatabaseSyncer) {
        let (database, mut sync) = Database::open(dir, true).unwrap();
        let cell = |key: u8, value: Option<Vec<u8>>| (vec![key], value.map(Into::into));
        // A large value goes into a blob file.
        let values = [b"secret".to_vec(), b"secret".repeat(100_000), b"kept".repeat(100_000)];
        database.write(Tree::Log, &Vec::from_iter((0..).zip(values).map(|(key, it)| cell(key, Some(it))))).unwrap();
        sync.run().unwrap();
        database.write(Tree::Log, &[cell(0, None), cell(1, None)]).unwrap();
        sync.run().unwrap();
        assert!(contains(dir, b"secret") && !database.is_rebuilt());
        database.rebuild(&mut sync).unwrap().unwrap();
        database.write(Tree::Log, &[cell(3, Some(b"later".to_vec()))]).unwrap();
        sync.run().unwrap();
        (database, sync)
    }

    #[test]
    fn removed_values_leave_the_disk_and_the_others_survive_an_interrupted_move() {
        for moved in [&[][..], &["conf"], &["conf", "blobs"]] {
            let dir = tempfile::tempdir().unwrap();
            let dir = dir.path();
            let open = rebuilt(dir);
            assert!(!contains(dir, b"secret") && open.0.is_rebuilt());
            drop(open);
            moved.iter().for_each(|name| fs::rename(dir.join(NEXT).join(name), dir.join(name)).unwrap());

            let (database, _sync) = Database::open(dir, false).unwrap();
            let length = |key: u8| database.get(Tree::Log, &[key]).unwrap().map(|value| value.len());
            assert_eq!([0, 1, 2, 3].map(length), [None, None, Some(400_000), Some(5)]);
            assert!(database.is_rebuilt() && !dir.join(NEXT).exists());
        }
    }

    #[test]
    fn unfinished_copy_is_discarded() {
        let dir = tempfile::tempdir().unwrap();
        let open = Database::open(dir.path(), true).unwrap();
        drop((open.0.copy().unwrap(), open));
        assert!(!Database::open(dir.path(), false).unwrap().0.is_rebuilt() && !dir.path().join(NEXT).exists());
    }
}
