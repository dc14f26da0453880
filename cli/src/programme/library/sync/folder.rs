//! Reads the local folder of a sync, and tells finished files from those that are still being written.

use std::{
    collections::HashMap,
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::time::{Instant, sleep};

use super::{hash_cache::HashCache, plan::LocalState};
use crate::{
    base::{error::CliError, output::progress},
    programme::library::{
        sync_summary::SyncSummary,
        upload::transfer::sha256,
        upload_summary::FileNote,
        walk::{self, LocalFile, Scan, Stamp},
    },
};

/// How long a file must stay the same in a single run. FAT counts times in steps of 2 s.
const SETTLE_TIME: Duration = Duration::from_secs(3);
/// The most hashing that an interruption wastes.
const SAVE_INTERVAL: Duration = Duration::from_secs(60);

pub(super) struct LocalFolder {
    root: PathBuf,
    /// Its folder in the library.
    folder: String,
    cache: HashCache,
    /// The files of the previous scan. Comparing two scans works even if a file server's clock is wrong.
    previous: HashMap<String, Stamp>,
    /// The files that the node has rejected. They are tried again when they change.
    rejected: HashMap<String, (Stamp, FileNote)>,
}

/// The result of reading the folder.
pub(super) struct Reading {
    pub(super) state: LocalState,
    /// The files that are ready, with their hashes.
    pub(super) files: Vec<LocalFile>,
}

impl LocalFolder {
    pub(super) fn new(root: &Path, folder: &str, cache_folder: Option<PathBuf>) -> Self {
        let cache = HashCache::load(cache_folder, root, folder);
        Self { root: root.into(), folder: folder.into(), cache, previous: HashMap::new(), rejected: HashMap::new() }
    }

    /// Fails if the folder is missing or empty, as a share that is not mounted is.
    pub(super) fn scan(&self) -> Result<Scan, CliError> {
        let _progress = progress::spinner("Looking for files");
        let error =
            |reason| CliError::File { path: self.root.clone(), reason: format!("{reason}; nothing was changed") };
        match walk::scan_content(&self.root, &self.folder) {
            Ok(scan) if scan.files.len() + scan.failed.len() + scan.skipped.len() > 0 => Ok(scan),
            Ok(_) => Err(error("the folder has no audio files; if it is a share, check that it is mounted".into())),
            Err(reason) => Err(error(format!("cannot read the folder: {reason}"))),
        }
    }

    /// Scans twice if there are new or changed files, so that [`Self::read`] can tell which of them are finished.
    pub(super) async fn settled_scan(&mut self) -> Result<Scan, CliError> {
        let scan = self.scan()?;
        if scan.files.iter().all(|file| self.cache.get(file).is_some()) {
            return Ok(scan);
        }
        self.previous = stamps(&scan);
        sleep(SETTLE_TIME).await;
        self.scan()
    }

    /// Whether the scan has found the same files as the one that was read last.
    pub(super) fn is_as_before(&self, scan: &Scan) -> bool {
        scan.files.len() == self.previous.len()
            && scan.files.iter().all(|it| self.previous.get(&it.path) == Some(&it.stamp))
    }

    pub(super) fn rejected_count(&self) -> usize {
        self.rejected.len()
    }

    /// Hashes the files that are new and finished, and notes in `summary` what is left out.
    pub(super) async fn read(&mut self, scan: Scan, summary: &mut SyncSummary) -> Reading {
        let previous = std::mem::replace(&mut self.previous, stamps(&scan));
        self.rejected.retain(|path, (stamp, _)| self.previous.get(path) == Some(stamp));
        // A share that is absent for a while need not be read again.
        if (!scan.has_unreadable && scan.empty_folders.is_empty()) || self.cache.is_full() {
            self.cache.retain(|path| self.previous.contains_key(path));
        }
        let Scan { files, failed, skipped, unused, empty_folders, has_unreadable, .. } = scan;
        summary.failed.extend(failed);
        summary.skipped.extend(skipped);
        let mut state = LocalState { unused, empty_folders, has_unreadable, ..LocalState::default() };
        let (bar, total, mut saved) = (progress::spinner("Reading files"), files.len() as u64, Instant::now());
        let mut ready = Vec::new();
        for (done, file) in (0..).zip(files) {
            if let Some((_, note)) = self.rejected.get(&file.path) {
                summary.failed.push(note.clone());
                state.unused.insert(file.path);
                continue;
            }
            let hash = match self.cache.get(&file) {
                Some(hash) => Ok(Some(hash.to_owned())),
                None if previous.get(&file.path) != Some(&file.stamp) => Ok(None),
                None => {
                    progress::count(&bar, done, total);
                    self.hash(&file).await
                }
            };
            match hash {
                Ok(Some(hash)) => {
                    state.files.insert(file.path.clone(), hash.clone());
                    ready.push(LocalFile { sha256: Some(hash), ..file });
                }
                Ok(None) => {
                    summary.waiting.push(file.path.clone());
                    state.changing.insert(file.path, file.stamp.bytes);
                }
                Err(error) => {
                    summary.failed.push(FileNote::new(&file.file, error));
                    state.unused.insert(file.path);
                    state.has_unreadable = true;
                }
            }
            if saved.elapsed() > SAVE_INTERVAL {
                self.save_cache(summary);
                saved = Instant::now();
            }
        }
        self.save_cache(summary);
        Reading { state, files: ready }
    }

    /// Returns `None` if the file has changed since the scan.
    async fn hash(&mut self, file: &LocalFile) -> std::io::Result<Option<String>> {
        let hash = sha256(&file.file, file.stamp.bytes).await;
        if !file.is_unchanged() && file.file.exists() {
            return Ok(None);
        }
        let hash = hash?;
        self.cache.insert(file, hash.clone());
        Ok(Some(hash))
    }

    fn save_cache(&mut self, summary: &mut SyncSummary) {
        if let Err(error) = self.cache.save() {
            let note = FileNote::new(
                &self.root,
                format!("cannot save the hashes, so the next run reads the files again: {error}"),
            );
            if !summary.warnings.contains(&note) {
                summary.warnings.push(note);
            }
        }
    }

    /// Stops retrying a file whose upload has failed, unless the cause was that it changed or could not be read.
    pub(super) async fn give_up(&mut self, file: &LocalFile, note: FileNote) {
        if file.is_unchanged() && sha256(&file.file, file.stamp.bytes).await.ok() == file.sha256 {
            self.rejected.insert(file.path.clone(), (file.stamp, note));
        } else {
            self.cache.remove(file);
        }
    }
}

fn stamps(scan: &Scan) -> HashMap<String, Stamp> {
    scan.files.iter().map(|file| (file.path.clone(), file.stamp)).collect()
}
