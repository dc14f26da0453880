//! This node's plain files: temporary files, and copies of tracks and covers. All can be deleted at any time.

use std::{
    collections::BTreeSet,
    fs::{self, File, Permissions},
    io::{self, ErrorKind},
    os::unix::fs::{DirBuilderExt, PermissionsExt},
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

use autoradio_files::Locked;
use autoradio_machine::library::{AudioId, TrackId};
use tempfile::NamedTempFile;

use crate::unfinished::UPLOAD_TIMEOUT;

/// The size of the cache if the setting `library-cache` is not set. It covers the queues of a few mounts.
pub(crate) const DEFAULT_BYTES: u64 = 256 << 20;
/// A file that was used this recently stays even in a full cache, because a long track is opened every few minutes.
const IN_USE: Duration = Duration::from_secs(15 * 60);

/// The ending of a copy that holds a part of some audio. Its readers keep it open, so it can go at any time.
pub(crate) const SPAN_ENDING: &str = ".span";

/// All methods block.
#[derive(Clone)]
pub(crate) struct Cache {
    copies: PathBuf,
    work: PathBuf,
    /// The time of the last change to `copies`, and their size then. Measuring it visits every file.
    measured: Arc<Locked<Option<(SystemTime, u64)>>>,
}

/// Treats a missing file as no result.
pub(crate) fn found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// ffmpeg runs as another user, and opens the files through their descriptors. Only the folders keep others out.
pub(crate) fn share_with_ffmpeg(file: &File) -> io::Result<()> {
    file.set_permissions(Permissions::from_mode(0o644))
}

pub(crate) fn create_folder(path: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// The files in a folder with their sizes, the least recently changed first.
pub(crate) fn by_age(folder: &Path) -> io::Result<Vec<(Duration, u64, PathBuf)>> {
    let mut files = Vec::new();
    for entry in found(fs::read_dir(folder))?.into_iter().flatten() {
        let entry = entry?;
        if let Some(metadata) = found(entry.metadata())? {
            files.push((metadata.modified()?.elapsed().unwrap_or_default(), metadata.len(), entry.path()));
        }
    }
    files.sort_unstable_by(|a, b| b.cmp(a));
    Ok(files)
}

impl Cache {
    pub(crate) fn new(root: &Path) -> Self {
        Self { copies: root.join("cache"), work: root.join("work"), measured: Arc::default() }
    }

    /// Opens a copy, and marks it as used.
    pub(crate) fn open(&self, name: &str) -> io::Result<Option<File>> {
        let Some(file) = found(File::open(self.copies.join(name)))? else { return Ok(None) };
        file.set_modified(SystemTime::now())?;
        Ok(Some(file))
    }

    /// Creates a file that is deleted unless it is passed to [`Self::keep`].
    pub(crate) fn create(&self) -> io::Result<NamedTempFile> {
        create_folder(&self.copies)?;
        let file = NamedTempFile::new_in(&self.copies)?;
        share_with_ffmpeg(file.as_file()).map(|()| file)
    }

    /// Deletes the temporary files of an earlier process. Call it before any task starts.
    pub(crate) fn clear_work_folder(&self) -> io::Result<()> {
        found(fs::remove_dir_all(&self.work)).map(drop)
    }

    pub(crate) fn keep(&self, file: NamedTempFile, name: &str) -> io::Result<File> {
        file.as_file().sync_data()?;
        Ok(file.persist(self.copies.join(name))?)
    }

    /// The tracks that have a copy.
    pub(crate) fn tracks(&self) -> io::Result<BTreeSet<TrackId>> {
        let track = |path: PathBuf| Some(path.file_name()?.to_str()?.parse::<AudioId>().ok()?.track);
        Ok(by_age(&self.copies)?.into_iter().filter_map(|(.., path)| track(path)).collect())
    }

    /// The folder for temporary files and folders.
    pub(crate) fn work_folder(&self) -> io::Result<PathBuf> {
        create_folder(&self.work).map(|()| self.work.clone())
    }

    /// Deletes abandoned temporary folders, and the least recently used copies beyond `limit_bytes`.
    pub(crate) fn trim(&self, limit_bytes: u64) -> io::Result<()> {
        for (.., path) in by_age(&self.work)?.into_iter().take_while(|(age, ..)| *age > UPLOAD_TIMEOUT) {
            found(if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) })?;
        }
        let Some(metadata) = found(fs::metadata(&self.copies))? else { return Ok(()) };
        let changed = metadata.modified()?;
        if self.measured.with(|measured| measured.is_some_and(|(at, bytes)| at == changed && bytes <= limit_bytes)) {
            return Ok(());
        }
        let is_span = |path: &Path| path.to_string_lossy().ends_with(SPAN_ENDING);
        let mut copies = by_age(&self.copies)?;
        copies.sort_by_key(|(.., path)| !is_span(path));
        let mut total_bytes: u64 = copies.iter().map(|(_, bytes, _)| bytes).sum();
        for (age, bytes, path) in copies {
            if total_bytes <= limit_bytes || (age < IN_USE && !is_span(&path)) {
                break;
            }
            found(fs::remove_file(path))?;
            total_bytes -= bytes;
        }
        self.measured.with(|measured| *measured = Some((changed, total_bytes)));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn least_recently_used_copies_go_first_and_those_in_use_stay() {
        let root = tempfile::tempdir().unwrap();
        let (cache, name) = (Cache::new(root.path()), |id| AudioId { track: TrackId(id), added_ms: 1 }.to_string());
        for id in 1..=4 {
            let mut file = cache.create().unwrap();
            file.write_all(&[0; 10]).unwrap();
            let used = SystemTime::now() - Duration::from_secs(3_600 * (5 - id));
            cache.keep(file, &name(id)).unwrap().set_modified(used).unwrap();
        }
        assert!(cache.open(&name(1)).unwrap().is_some());
        cache.trim(25).unwrap();
        assert_eq!(cache.tracks().unwrap(), [1, 4].map(TrackId).into());
        cache.trim(0).unwrap();
        assert_eq!(cache.tracks().unwrap(), [TrackId(1)].into());
        cache.trim(25).unwrap();
        let mut file = cache.create().unwrap();
        file.write_all(&[0; 20]).unwrap();
        cache.keep(file, &name(5)).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        // A folder's time is coarser than this test.
        File::open(&cache.copies).unwrap().set_modified(SystemTime::now() + IN_USE).unwrap();
        cache.trim(25).unwrap();
        assert_eq!(cache.tracks().unwrap(), [TrackId(1)].into());
    }
}
