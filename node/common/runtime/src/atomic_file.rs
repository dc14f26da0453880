//! Replaces a file atomically: a reader finds the old content or the new one, and never a part. All functions block.

use std::{
    fs::{self, File, Permissions},
    io::{self, ErrorKind, Write},
    os::unix::fs::{OpenOptionsExt, PermissionsExt, fchown},
    path::{Path, PathBuf},
    process,
    sync::atomic::{AtomicU64, Ordering},
};

use crate::child::User;

/// The extension that is added to a file's name while it is being written. Only a crash leaves such a file behind.
const TEMPORARY_EXTENSION: &str = "tmp";
/// A large file is synced after every this many bytes, because syncs of the Raft log must wait for pending writes to
/// the same disk.
const SYNC_EVERY_BYTES: usize = 4 << 20;

#[derive(Clone, Copy, Debug)]
pub struct Options<'a> {
    /// `None` leaves the mode to the umask.
    pub mode: Option<u32>,
    pub owner: Option<&'a User>,
    /// Whether the file and its folder are synced. Without that, a power failure can damage the file.
    pub is_durable: bool,
    /// Whether several threads or processes may write the file at once. Each write then has its own temporary file.
    /// Otherwise all use `NAME.tmp`, so that the next write removes what a crash has left.
    pub has_several_writers: bool,
}

impl Options<'_> {
    pub const DURABLE: Self = Self { mode: None, owner: None, is_durable: true, has_several_writers: false };
    /// Durable, and readable only by the file's owner.
    pub const PRIVATE: Self = Self { mode: Some(0o600), ..Self::DURABLE };
    /// For a file that is made again if it is damaged.
    pub const UNSYNCED: Self = Self { is_durable: false, ..Self::DURABLE };
}

/// Creates or replaces a file. Its folder must exist.
///
/// # Errors
/// The file cannot be written. It keeps its old content, unless only the sync of its folder has failed.
pub fn replace(path: &Path, bytes: &[u8], options: Options<'_>) -> io::Result<()> {
    replace_with(path, options, &mut |file| file.write_all(bytes))
}

/// Like [`replace`], but `fill` writes the content.
///
/// # Errors
/// The file cannot be written, or `fill` fails.
pub fn replace_with(
    path: &Path,
    options: Options<'_>,
    fill: &mut dyn FnMut(&mut TemporaryFile) -> io::Result<()>,
) -> io::Result<()> {
    let mut temporary = TemporaryFile::create(path, options)?;
    let replaced = temporary
        .set_access(options)
        .and_then(|()| fill(&mut temporary))
        .and_then(|()| if options.is_durable { temporary.file.sync_all() } else { Ok(()) })
        .and_then(|()| fs::rename(&temporary.path, path));
    if let Err(error) = replaced {
        if let Err(error) = fs::remove_file(&temporary.path) {
            tracing::warn!(%error, file = %temporary.path.display(), "an unfinished file could not be removed");
        }
        return Err(error);
    }
    if options.is_durable {
        let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
        File::open(folder.unwrap_or(Path::new(".")))?.sync_all()?;
    }
    Ok(())
}

/// Removes the temporary files that a crash has left, if their names start with `prefix`. No write may be in flight.
///
/// # Errors
/// The folder cannot be read, or a file cannot be removed.
pub fn remove_unfinished(folder: &Path, prefix: &str) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let is_temporary = entry.path().extension().is_some_and(|extension| extension == TEMPORARY_EXTENSION);
        if is_temporary && entry.file_name().to_string_lossy().starts_with(prefix) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// The new file, before it gets its name. It is not buffered.
#[derive(Debug)]
pub struct TemporaryFile {
    file: File,
    path: PathBuf,
    is_durable: bool,
    unsynced_bytes: usize,
}

impl TemporaryFile {
    fn create(target: &Path, options: Options<'_>) -> io::Result<Self> {
        static WRITES: AtomicU64 = AtomicU64::new(0);
        let mut path = target.to_owned();
        if options.has_several_writers {
            path.add_extension(format!("{}-{}", process::id(), WRITES.fetch_add(1, Ordering::Relaxed)));
        }
        path.add_extension(TEMPORARY_EXTENSION);
        // An existing file is never reused, because it could be a link, or have a wider mode.
        let create = || File::options().write(true).create_new(true).mode(options.mode.unwrap_or(0o666)).open(&path);
        let file = match create() {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => fs::remove_file(&path).and_then(|()| create()),
            created => created,
        }?;
        Ok(Self { file, path, is_durable: options.is_durable, unsynced_bytes: 0 })
    }

    fn set_access(&self, options: Options<'_>) -> io::Result<()> {
        // Change the mode only if the umask has narrowed it, because FAT and some network shares reject the change.
        if let Some(mode) = options.mode
            && self.file.metadata()?.permissions().mode() & mode != mode
        {
            self.file.set_permissions(Permissions::from_mode(mode))?;
        }
        options.owner.map_or(Ok(()), |user| fchown(&self.file, Some(user.uid), Some(user.gid)))
    }

    /// Syncs the content, and opens it for reading.
    pub(crate) fn read_back(&self) -> io::Result<File> {
        self.file.sync_data()?;
        File::open(&self.path)
    }
}

impl Write for TemporaryFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.is_durable && self.unsynced_bytes >= SYNC_EVERY_BYTES {
            self.file.sync_data()?;
            self.unsynced_bytes = 0;
        }
        self.file.write(bytes).inspect(|written| self.unsynced_bytes += written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{MetadataExt, symlink};

    use super::*;

    fn names(folder: &Path) -> Vec<String> {
        let name = |entry: io::Result<fs::DirEntry>| entry.unwrap().file_name().into_string().unwrap();
        let mut names = Vec::from_iter(fs::read_dir(folder).unwrap().map(name));
        names.sort();
        names
    }

    #[test]
    fn mode_and_owner_are_set_before_the_content_and_the_old_file_stays_until_the_end() {
        let folder = tempfile::tempdir().unwrap();
        let (path, owner) = (folder.path().join("a.json"), crate::child::user(&["nobody"]));
        let uid = owner.as_ref().map_or(rustix::process::geteuid().as_raw(), |user| user.uid);
        // The usual umask would narrow the second mode.
        for mode in [0o600, 0o666] {
            replace(&path, b"old", Options::UNSYNCED).unwrap();
            let options = Options { mode: Some(mode), owner: owner.as_ref(), ..Options::DURABLE };
            let mut fill = |file: &mut TemporaryFile| {
                let metadata = fs::metadata(folder.path().join("a.json.tmp"))?;
                assert_eq!((metadata.mode() & 0o777, metadata.uid(), metadata.len()), (mode, uid, 0));
                file.write_all(b"new").inspect(|()| assert_eq!(fs::read(&path).unwrap(), b"old"))
            };
            replace_with(&path, options, &mut fill).unwrap();
            assert_eq!(fs::read(&path).unwrap(), b"new");
            assert_eq!(names(folder.path()), ["a.json"]);
        }
    }

    #[test]
    fn error_keeps_the_old_file_and_leaves_no_other() {
        let folder = tempfile::tempdir().unwrap();
        let [file, subfolder] = ["file", "folder"].map(|name| folder.path().join(name));
        replace(&file, b"old", Options::DURABLE).unwrap();
        let mut fill = |file: &mut TemporaryFile| file.write_all(b"half").and(Err(ErrorKind::StorageFull.into()));
        assert_eq!(replace_with(&file, Options::DURABLE, &mut fill).unwrap_err().kind(), ErrorKind::StorageFull);
        assert_eq!(fs::read(&file).unwrap(), b"old");
        fs::create_dir(&subfolder).unwrap();
        assert!(replace(&subfolder, b"new", Options::DURABLE).is_err(), "the rename fails");
        assert_eq!(names(folder.path()), ["file", "folder"]);
    }

    #[test]
    fn leftovers_are_removed_and_never_written_through() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        for name in ["other", "b-1.tmp", "c.tmp"] {
            fs::write(path(name), "kept").unwrap();
        }
        symlink(path("other"), path("a.tmp")).unwrap();
        replace(&path("a"), b"new", Options::PRIVATE).unwrap();
        remove_unfinished(folder.path(), "b-").unwrap();
        assert_eq!(names(folder.path()), ["a", "c.tmp", "other"]);
        assert_eq!(fs::read(path("other")).unwrap(), b"kept");
    }

    #[test]
    fn several_writers_do_not_disturb_each_other() {
        let folder = tempfile::tempdir().unwrap();
        let (path, options) = (folder.path().join("a"), Options { has_several_writers: true, ..Options::DURABLE });
        let mut fill = |file: &mut TemporaryFile| {
            file.write_all(b"sl")?;
            replace(&path, b"quick", options)?;
            file.write_all(b"ow")
        };
        replace_with(&path, options, &mut fill).unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"slow");
        assert_eq!(names(folder.path()), ["a"]);
    }
}
