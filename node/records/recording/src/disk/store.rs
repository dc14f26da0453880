//! The folder `recordings` in the data folder.

use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder, File},
    io::{self, ErrorKind, Write},
    ops::RangeInclusive,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use autoradio_machine::MountName;
use bytes::Bytes;
use prometheus_client::metrics::counter::Counter;
use rustix::io::Errno;

use super::select::{Selection, select};
use crate::{
    block::Contents,
    error::RecordingError,
    file_name::{Day, FileInfo, day_folder, mount_folder, parse_day_folder, parse_mount_folder},
    format::{Encoder, FormatError, Records},
    locked::Locked,
};

/// Holds a folder per mount, which holds a folder per day with the finished files.
const MOUNTS: &str = "mounts";
/// Holds the files that are being written.
const OPEN: &str = "open";
/// Holds the files that are being copied from other nodes.
const INCOMING: &str = "incoming";
const DAMAGED: &str = "damaged";
/// How long a damaged file is kept for inspection.
const DAMAGED_KEEP: Duration = Duration::from_secs(7 * 86_400);

#[derive(Debug)]
pub(crate) struct Store {
    root: PathBuf,
    /// The file that is being written for each mount. Its description covers only completely written blocks.
    open: Locked<BTreeMap<MountName, (FileInfo, PathBuf)>>,
    damaged_files: Counter,
}

/// The names in a folder. A missing folder is empty.
fn names(folder: &Path) -> io::Result<Vec<String>> {
    match fs::read_dir(folder) {
        Ok(entries) => entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect(),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// Treats it as success if a file or folder to be removed is already gone, or if such a folder is still in use.
fn removed(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::DirectoryNotEmpty) => Ok(()),
        other => other,
    }
}

fn is_damage(error: &RecordingError) -> bool {
    match error {
        RecordingError::Format(FormatError::Damaged) => true,
        RecordingError::Disk(error) => {
            error.kind() == ErrorKind::UnexpectedEof || Errno::from_io_error(error) == Some(Errno::IO)
        }
        _ => false,
    }
}

impl Store {
    pub(crate) fn new(data_dir: &Path, damaged_files: Counter) -> Self {
        Self { root: data_dir.join("recordings"), open: Locked::default(), damaged_files }
    }

    fn mount_path(&self, mount: &MountName) -> PathBuf {
        self.root.join(MOUNTS).join(mount_folder(mount))
    }

    pub(super) fn day_path(&self, mount: &MountName, day: Day) -> PathBuf {
        self.mount_path(mount).join(day_folder(day))
    }

    fn path(&self, mount: &MountName, file: &FileInfo) -> PathBuf {
        self.day_path(mount, file.day()).join(file.to_string())
    }

    /// Returns the available and the total bytes of the disk.
    pub(crate) fn space(&self) -> io::Result<(u64, u64)> {
        let existing = self.root.ancestors().find(|folder| folder.exists()).unwrap_or(&self.root);
        let space = rustix::fs::statvfs(existing)?;
        Ok((space.f_bavail.saturating_mul(space.f_frsize), space.f_blocks.saturating_mul(space.f_frsize)))
    }

    pub(super) fn mounts(&self) -> io::Result<Vec<MountName>> {
        Ok(names(&self.root.join(MOUNTS))?.iter().filter_map(|name| parse_mount_folder(name)).collect())
    }

    /// The days for which the mount has a folder, oldest first.
    pub(crate) fn days(&self, mount: &MountName) -> io::Result<Vec<Day>> {
        let mut days: Vec<_> =
            names(&self.mount_path(mount))?.iter().filter_map(|name| parse_day_folder(name)).collect();
        days.sort_unstable();
        Ok(days)
    }

    /// The finished files that start on a day, in the order of their frames.
    pub(crate) fn finished(&self, mount: &MountName, day: Day) -> io::Result<Vec<FileInfo>> {
        let names = names(&self.day_path(mount, day))?;
        let files = names.iter().filter_map(|name| FileInfo::parse(name));
        let mut files: Vec<_> = files.filter(|file| !file.is_open && file.day() == day).collect();
        files.sort_unstable();
        Ok(files)
    }

    /// The finished and open files that start on some days. The list ends with the day on which it exceeds `limit`. The
    /// second value is then the day at which to continue.
    pub(crate) fn list(
        &self,
        mount: &MountName,
        days: RangeInclusive<Day>,
        limit: usize,
    ) -> io::Result<(Vec<FileInfo>, Option<Day>)> {
        // Look at the open file first. If it is finished meanwhile, it is then listed twice instead of not at all.
        let open = self.open.with(|open| open.get(mount).map(|(file, _)| *file));
        let mut files: Vec<_> = open.into_iter().filter(|file| days.contains(&file.day())).collect();
        for day in self.days(mount)?.into_iter().filter(|day| days.contains(day)) {
            if files.len() > limit {
                return Ok((files, Some(day)));
            }
            files.extend(self.finished(mount, day)?);
        }
        Ok((files, None))
    }

    pub(super) fn open_files(&self) -> Vec<(MountName, FileInfo)> {
        self.open.with(|open| open.iter().map(|(mount, (file, _))| (mount.clone(), *file)).collect())
    }

    pub(super) fn set_open(&self, mount: &MountName, file: Option<(FileInfo, PathBuf)>) {
        self.open.with(|open| match file {
            Some(file) => open.insert(mount.clone(), file),
            None => open.remove(mount),
        });
    }

    fn create_in(&self, folder: &str) -> io::Result<(File, PathBuf)> {
        let folder = self.root.join(folder);
        create_private_folder(&folder)?;
        let path = folder.join(format!("{:016x}", fastrand::u64(..)));
        Ok((File::create_new(&path)?, path))
    }

    pub(super) fn create_open(&self) -> io::Result<(File, PathBuf)> {
        self.create_in(OPEN)
    }

    /// Syncs a complete file and moves it to its final name.
    pub(super) fn publish(&self, handle: &File, from: &Path, mount: &MountName, file: &FileInfo) -> io::Result<()> {
        handle.sync_data()?;
        let folder = self.day_path(mount, file.day());
        create_private_folder(&folder)?;
        fs::rename(from, self.path(mount, file))?;
        File::open(folder)?.sync_all()
    }

    /// Writes one finished file for each sequence of consecutive blocks. Returns the number of bytes written.
    pub(crate) fn put(&self, contents: &Contents) -> Result<u64, RecordingError> {
        let mut written = 0;
        for blocks in contents.blocks.chunk_by(|before, next| before.last_seq() + 1 == next.first_seq()) {
            let (Some(first), Some(last)) = (blocks.first(), blocks.last()) else { continue };
            let mut data = Vec::new();
            let mut encoder = Encoder::begin(&contents.description, &mut data)?;
            blocks.iter().try_for_each(|block| encoder.push(block, &mut data))?;
            let file = contents.description.file(first, last, data.len() as u64);
            let (mut handle, path) = self.create_in(INCOMING)?;
            let stored =
                handle.write_all(&data).and_then(|()| self.publish(&handle, &path, &contents.description.mount, &file));
            stored.and(removed(fs::remove_file(&path)))?;
            written += file.bytes;
        }
        Ok(written)
    }

    /// Deletes a finished file, and its folders if they are then empty.
    pub(crate) fn delete(&self, mount: &MountName, file: &FileInfo) -> io::Result<()> {
        removed(fs::remove_file(self.path(mount, file)))?;
        removed(fs::remove_dir(self.day_path(mount, file.day())))?;
        removed(fs::remove_dir(self.mount_path(mount)))
    }

    /// Opens a file, even if it has grown or been finished since it was listed.
    fn find(&self, mount: &MountName, wanted: &FileInfo) -> io::Result<(File, FileInfo)> {
        if !wanted.is_open {
            return Ok((File::open(self.path(mount, wanted))?, *wanted));
        }
        let open = self.open.with(|open| open.get(mount).filter(|(file, _)| file.is_same_file(wanted)).cloned());
        match open.map(|(file, path)| (File::open(path), file)) {
            Some((Ok(handle), file)) => return Ok((handle, file)),
            Some((Err(error), _)) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let finished = self.finished(mount, wanted.day())?.into_iter().rfind(|file| file.is_same_file(wanted));
        self.find(mount, &finished.ok_or(ErrorKind::NotFound)?)
    }

    /// Reads a part of a file. Sets the file aside if it is damaged.
    pub(crate) fn read(&self, mount: &MountName, file: &FileInfo, part: Selection) -> Result<Bytes, RecordingError> {
        let (handle, file) = self.find(mount, file)?;
        self.unless_damaged(mount, &file, select(&handle, file.bytes, part))
    }

    /// Reads and checks a whole finished file. Sets the file aside if it is damaged.
    pub(crate) fn verify(&self, mount: &MountName, file: &FileInfo) -> Result<Bytes, RecordingError> {
        let read = || -> Result<Bytes, RecordingError> {
            let data = Bytes::from(fs::read(self.path(mount, file))?);
            Records::verified(&data, file)?;
            Ok(data)
        };
        self.unless_damaged(mount, file, read())
    }

    fn unless_damaged(
        &self,
        mount: &MountName,
        file: &FileInfo,
        result: Result<Bytes, RecordingError>,
    ) -> Result<Bytes, RecordingError> {
        if !file.is_open && result.as_ref().is_err_and(is_damage) {
            self.set_aside(&self.path(mount, file))?;
        }
        result
    }

    /// Moves a damaged file out of the recordings, and stores its intact blocks as new files.
    fn set_aside(&self, path: &Path) -> Result<(), RecordingError> {
        let folder = self.root.join(DAMAGED);
        create_private_folder(&folder)?;
        let target = folder.join(path.file_name().unwrap_or_default());
        fs::rename(path, &target)?;
        self.damaged_files.inc();
        tracing::warn!(file = %path.display(), to = %folder.display(), "set a damaged recording file aside");
        File::open(&target)?.set_modified(SystemTime::now())?;
        self.put(&Records::scan(&fs::read(target)?.into())?.contents()?).map(drop)
    }

    /// Deletes old damaged files, and returns the number of those that remain.
    pub(crate) fn sweep_damaged(&self) -> io::Result<usize> {
        let (folder, mut remaining) = (self.root.join(DAMAGED), 0);
        for path in names(&folder)?.iter().map(|name| folder.join(name)) {
            if fs::metadata(&path)?.modified()?.elapsed().is_ok_and(|age| age > DAMAGED_KEEP) {
                removed(fs::remove_file(path))?;
            } else {
                remaining += 1;
            }
        }
        Ok(remaining)
    }

    /// Deletes the partial copies that an earlier process left. Call this before any file is copied.
    pub(crate) fn clear_incoming(&self) -> io::Result<()> {
        removed(fs::remove_dir_all(self.root.join(INCOMING)))
    }

    /// Finishes the files that a stopped process or a failed write left open. Only the recorder may call this.
    pub(crate) fn recover(&self) -> Result<(), RecordingError> {
        let (folder, mut result) = (self.root.join(OPEN), Ok(()));
        for path in names(&folder)?.iter().map(|name| folder.join(name)) {
            if !self.open.with(|open| open.values().any(|(_, in_use)| *in_use == path)) {
                result = result.and(self.recover_file(&path));
            }
        }
        result
    }

    fn recover_file(&self, path: &Path) -> Result<(), RecordingError> {
        let records = Records::scan(&fs::read(path)?.into())?;
        if !records.has_frames() {
            return Ok(fs::remove_file(path)?);
        }
        let contents = records.contents().ok().filter(|_| !records.has_hole);
        let Some(Contents { description, blocks }) = contents else { return self.set_aside(path) };
        let Some((first, last)) = blocks.first().zip(blocks.last()) else { return self.set_aside(path) };
        let file = description.file(first, last, records.intact_bytes as u64);
        let handle = File::options().write(true).open(path)?;
        handle.set_len(file.bytes)?;
        Ok(self.publish(&handle, path, &description.mount, &file)?)
    }
}

/// Other users of the machine must not read the audio of a private mount, whatever the mode of the data folder is.
fn create_private_folder(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)
}
