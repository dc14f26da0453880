//! The folder of one kind of files in the data folder.

use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder},
    io::{self, ErrorKind, Write},
    ops::RangeInclusive,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use bytes::Bytes;
use prometheus_client::metrics::counter::Counter;
use rustix::io::Errno;

use crate::{
    Assembly, DataError, File, FormatError, Locked,
    layout::{Day, Group, day_folder, group_folder, parse_day_folder, parse_group_folder},
};

/// Holds a folder per group, which holds a folder per day with the finished files.
const GROUPS: &str = "mounts";
/// Holds the files that are being written.
const OPEN: &str = "open";
/// Holds the files that are being copied from other nodes.
const INCOMING: &str = "incoming";
const DAMAGED: &str = "damaged";
/// How long a damaged file is kept for inspection.
const DAMAGED_KEEP: Duration = Duration::from_secs(7 * 86_400);

/// This node's files of one kind.
#[derive(Debug)]
pub struct Folder<F> {
    root: PathBuf,
    /// The file that is being written for each group. Its description covers only completely written units.
    open: Locked<BTreeMap<Group, (F, PathBuf)>>,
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

fn is_damage(error: &DataError) -> bool {
    match error {
        DataError::Format(FormatError::Damaged) => true,
        DataError::Disk(error) => {
            error.kind() == ErrorKind::UnexpectedEof || Errno::from_io_error(error) == Some(Errno::IO)
        }
        _ => false,
    }
}

impl<F: File> Folder<F> {
    /// Does no IO. `damaged_files` counts the files that are set aside.
    #[must_use]
    pub fn new(root: PathBuf, damaged_files: Counter) -> Self {
        Self { root, open: Locked::default(), damaged_files }
    }

    fn group_path(&self, group: &Group) -> PathBuf {
        self.root.join(GROUPS).join(group_folder(group))
    }

    /// The folder of the files that start on a day.
    pub fn day_path(&self, group: &Group, day: Day) -> PathBuf {
        self.group_path(group).join(day_folder(day))
    }

    fn path(&self, group: &Group, file: &F) -> PathBuf {
        self.day_path(group, file.day()).join(file.to_string())
    }

    /// Returns the available and the total bytes of the disk.
    pub(crate) fn space(&self) -> io::Result<(u64, u64)> {
        let existing = self.root.ancestors().find(|folder| folder.exists()).unwrap_or(&self.root);
        let space = rustix::fs::statvfs(existing)?;
        Ok((space.f_bavail.saturating_mul(space.f_frsize), space.f_blocks.saturating_mul(space.f_frsize)))
    }

    pub(super) fn groups(&self) -> io::Result<Vec<Group>> {
        Ok(names(&self.root.join(GROUPS))?.iter().filter_map(|name| parse_group_folder(name)).collect())
    }

    /// The days for which the group has a folder, oldest first.
    pub fn days(&self, group: &Group) -> io::Result<Vec<Day>> {
        let mut days: Vec<_> =
            names(&self.group_path(group))?.iter().filter_map(|name| parse_day_folder(name)).collect();
        days.sort_unstable();
        Ok(days)
    }

    /// The finished files that start on a day, in ascending order.
    pub fn finished(&self, group: &Group, day: Day) -> io::Result<Vec<F>> {
        let names = names(&self.day_path(group, day))?;
        let files = names.iter().filter_map(|name| F::parse(name));
        let mut files: Vec<_> = files.filter(|file| !file.is_open() && file.day() == day).collect();
        files.sort_unstable();
        Ok(files)
    }

    /// The finished and open files that start on some days. The list ends with the day on which it exceeds `limit`. The
    /// second value is then the day at which to continue.
    pub fn list(&self, group: &Group, days: RangeInclusive<Day>, limit: usize) -> io::Result<(Vec<F>, Option<Day>)> {
        // Look at the open file first. If it is finished meanwhile, it is then listed twice instead of not at all.
        let open = self.open.with(|open| open.get(group).map(|(file, _)| *file));
        let mut files: Vec<_> = open.into_iter().filter(|file| days.contains(&file.day())).collect();
        for day in self.days(group)?.into_iter().filter(|day| days.contains(day)) {
            if files.len() > limit {
                return Ok((files, Some(day)));
            }
            files.extend(self.finished(group, day)?);
        }
        Ok((files, None))
    }

    pub(super) fn open_files(&self) -> Vec<(Group, F)> {
        self.open.with(|open| open.iter().map(|(group, (file, _))| (group.clone(), *file)).collect())
    }

    /// Announces how much of a group's open file is written, or that the group has no open file.
    pub fn set_open(&self, group: &Group, file: Option<(F, PathBuf)>) {
        self.open.with(|open| match file {
            Some(file) => open.insert(group.clone(), file),
            None => open.remove(group),
        });
    }

    fn create_in(&self, folder: &str) -> io::Result<(fs::File, PathBuf)> {
        let folder = self.root.join(folder);
        create_private_folder(&folder)?;
        let path = folder.join(format!("{:016x}", fastrand::u64(..)));
        Ok((fs::File::create_new(&path)?, path))
    }

    /// Creates a file that grows until it is passed to [`Self::publish`].
    pub fn create_open(&self) -> io::Result<(fs::File, PathBuf)> {
        self.create_in(OPEN)
    }

    /// Syncs a complete file and moves it to its final name.
    pub fn publish(&self, handle: &fs::File, from: &Path, group: &Group, file: &F) -> io::Result<()> {
        handle.sync_data()?;
        let folder = self.day_path(group, file.day());
        create_private_folder(&folder)?;
        fs::rename(from, self.path(group, file))?;
        fs::File::open(folder)?.sync_all()
    }

    /// Writes a finished file.
    pub fn put(&self, group: &Group, file: &F, data: &[u8]) -> io::Result<()> {
        let (mut handle, path) = self.create_in(INCOMING)?;
        let stored = handle.write_all(data).and_then(|()| self.publish(&handle, &path, group, file));
        stored.and(removed(fs::remove_file(&path)))
    }

    /// Deletes a finished file, and its folders if they are then empty.
    pub fn delete(&self, group: &Group, file: &F) -> io::Result<()> {
        removed(fs::remove_file(self.path(group, file)))?;
        removed(fs::remove_dir(self.day_path(group, file.day())))?;
        removed(fs::remove_dir(self.group_path(group)))
    }

    /// Opens a file, even if it has grown or been finished since it was listed.
    fn find(&self, group: &Group, wanted: &F) -> io::Result<(fs::File, F)> {
        if !wanted.is_open() {
            return Ok((fs::File::open(self.path(group, wanted))?, *wanted));
        }
        let open = self.open.with(|open| open.get(group).filter(|(file, _)| file.is_same_file(wanted)).cloned());
        match open.map(|(file, path)| (fs::File::open(path), file)) {
            Some((Ok(handle), file)) => return Ok((handle, file)),
            Some((Err(error), _)) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let finished = self.finished(group, wanted.day())?.into_iter().rfind(|file| file.is_same_file(wanted));
        self.find(group, &finished.ok_or(ErrorKind::NotFound)?)
    }

    /// Reads from a file, which may have grown or been finished since it was listed. Sets it aside if it is damaged.
    pub fn read(
        &self,
        group: &Group,
        file: &F,
        read: impl FnOnce(&F, &fs::File) -> Result<Bytes, DataError>,
    ) -> Result<Bytes, DataError> {
        let (handle, file) = self.find(group, file)?;
        self.unless_damaged(group, &file, read(&file, &handle))
    }

    /// Reads and checks a whole finished file. Sets the file aside if it is damaged.
    pub fn verify(&self, group: &Group, file: &F) -> Result<Bytes, DataError> {
        let read = || -> Result<Bytes, DataError> {
            let data = Bytes::from(fs::read(self.path(group, file))?);
            file.verify(&data)?;
            Ok(data)
        };
        self.unless_damaged(group, file, read())
    }

    fn unless_damaged(&self, group: &Group, file: &F, result: Result<Bytes, DataError>) -> Result<Bytes, DataError> {
        if !file.is_open() && result.as_ref().is_err_and(is_damage) {
            let (data, extent) = (self.set_aside(&self.path(group, file))?, file.extent());
            let mut intact = F::Assembly::new(file, extent.first, extent.last);
            intact.push(&data)?;
            intact.finish().iter().try_for_each(|(file, data)| self.put(group, file, data))?;
        }
        result
    }

    /// Moves a damaged file to where an administrator can inspect it, and returns its content.
    pub fn set_aside(&self, path: &Path) -> io::Result<Bytes> {
        let folder = self.root.join(DAMAGED);
        create_private_folder(&folder)?;
        let target = folder.join(path.file_name().unwrap_or_default());
        fs::rename(path, &target)?;
        self.damaged_files.inc();
        tracing::warn!(file = %path.display(), to = %folder.display(), "set a damaged file aside");
        fs::File::open(&target)?.set_modified(SystemTime::now())?;
        Ok(fs::read(target)?.into())
    }

    /// Deletes old damaged files, and returns the number of those that remain.
    pub fn sweep_damaged(&self) -> io::Result<usize> {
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
    pub fn clear_incoming(&self) -> io::Result<()> {
        removed(fs::remove_dir_all(self.root.join(INCOMING)))
    }

    /// The files that a stopped process or a failed write left open.
    pub fn abandoned(&self) -> io::Result<Vec<PathBuf>> {
        let folder = self.root.join(OPEN);
        let mut paths: Vec<_> = names(&folder)?.iter().map(|name| folder.join(name)).collect();
        self.open.with(|open| paths.retain(|path| open.values().all(|(_, in_use)| in_use != path)));
        Ok(paths)
    }
}

/// Other users of the machine must not read the audio of a private mount, whatever the mode of the data folder is.
fn create_private_folder(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)
}
