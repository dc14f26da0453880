//! Remembers the hashes of a folder's files between runs, so that a sync reads only the files that have changed.

use std::{
    collections::HashMap,
    env,
    fs::{self, DirBuilder},
    io,
    os::unix::{ffi::OsStrExt, fs::DirBuilderExt},
    path::{self, Path, PathBuf},
};

use autoradio_runtime::atomic_file::{self, Options};
use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};

use crate::{
    base::input,
    programme::library::walk::{LocalFile, Stamp},
};

/// The most files of one folder. The library holds no more tracks.
const ENTRIES_MAX: usize = 200_000;
/// A larger cache file is not read. This leaves 1,300 bytes for each entry.
const FILE_BYTES_MAX: u64 = 256 << 20;
/// The most folders that have a cache file. The file that was written longest ago is removed.
const FOLDERS_MAX: usize = 64;

#[derive(Debug, Default)]
pub(super) struct HashCache {
    /// `None` if the user has no cache folder.
    file: Option<PathBuf>,
    /// By path in the library.
    entries: HashMap<String, (Stamp, String)>,
    is_changed: bool,
}

/// The folder of the cache files, as the XDG Base Directory Specification places it.
pub(super) fn user_folder() -> Option<PathBuf> {
    let absolute = |name| env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    Some(absolute("XDG_CACHE_HOME").or_else(|| Some(absolute("HOME")?.join(".cache")))?.join("autoradio/sync"))
}

impl HashCache {
    /// Loads the cache for a `local` folder and its `folder` in the library. A missing or damaged file counts as empty.
    pub(super) fn load(cache_folder: Option<PathBuf>, local: &Path, folder: &str) -> Self {
        let local = path::absolute(local).unwrap_or_else(|_| local.into()).components().collect::<PathBuf>();
        let key = Sha256::digest([local.as_os_str().as_bytes(), b"\0", folder.as_bytes()].concat());
        let file = cache_folder.map(|cache_folder| cache_folder.join(HEXLOWER.encode(&key[..16]) + ".json"));
        let stored = file.as_ref().and_then(|file| input::read(file, FILE_BYTES_MAX).ok());
        let entries = stored.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default();
        Self { file, entries, is_changed: false }
    }

    pub(super) fn get(&self, file: &LocalFile) -> Option<&str> {
        self.entries.get(&file.path).filter(|(stamp, _)| *stamp == file.stamp).map(|(_, hash)| hash.as_str())
    }

    pub(super) fn insert(&mut self, file: &LocalFile, hash: String) {
        if !self.is_full() || self.entries.contains_key(&file.path) {
            self.entries.insert(file.path.clone(), (file.stamp, hash));
            self.is_changed = true;
        }
    }

    pub(super) fn is_full(&self) -> bool {
        self.entries.len() >= ENTRIES_MAX
    }

    pub(super) fn remove(&mut self, file: &LocalFile) {
        self.is_changed |= self.entries.remove(&file.path).is_some();
    }

    pub(super) fn retain(&mut self, has_path: impl Fn(&str) -> bool) {
        let before = self.entries.len();
        self.entries.retain(|path, _| has_path(path));
        self.is_changed |= self.entries.len() < before;
    }

    /// Writes the changes. After a failure, it tries again only when there are further changes.
    pub(super) fn save(&mut self) -> io::Result<()> {
        if !std::mem::take(&mut self.is_changed) {
            return Ok(());
        }
        let file = self.file.as_ref().ok_or_else(|| io::Error::other("neither XDG_CACHE_HOME nor HOME is set"))?;
        let folder = file.parent().unwrap_or(file);
        DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        let options = Options { has_several_writers: true, ..Options::UNSYNCED };
        atomic_file::replace(file, &serde_json::to_vec(&self.entries)?, options)?;
        let dated = |entry: io::Result<fs::DirEntry>| entry.and_then(|it| Ok((it.metadata()?.modified()?, it.path())));
        // Another sync may rename its temporary file meanwhile.
        let mut files = Vec::from_iter(fs::read_dir(folder)?.filter_map(|entry| dated(entry).ok()));
        files.sort_unstable();
        files.iter().rev().skip(FOLDERS_MAX).try_for_each(|(_, old)| fs::remove_file(old))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_outlive_the_process_but_not_a_change_and_old_folders_are_forgotten() {
        let root = tempfile::tempdir().unwrap();
        let load = |local: &str| HashCache::load(Some(root.path().join("cache")), local.as_ref(), "M");
        let mut file = LocalFile { file: "a".into(), path: "M/a".into(), stamp: Stamp::default(), sha256: None };
        let mut cache = load("/music");
        cache.insert(&file, "1".into());
        cache.save().unwrap();
        assert_eq!((load("/music/").get(&file), load("/other").get(&file)), (Some("1"), None));
        file.stamp.bytes += 1;
        assert_eq!(load("/music").get(&file), None);
        fs::write(cache.file.unwrap(), "{damaged").unwrap();
        assert!(load("/music").entries.is_empty());
        for number in 0..=FOLDERS_MAX {
            let mut cache = load(&format!("/{number}"));
            cache.insert(&file, "1".into());
            cache.save().unwrap();
        }
        assert_eq!(fs::read_dir(root.path().join("cache")).unwrap().count(), FOLDERS_MAX);
    }
}
