//! Helpers for atomic and durable file operations.

use std::{
    fs::{self, DirBuilder, File},
    io::{self, BufWriter, Write},
    os::unix::fs::{DirBuilderExt, PermissionsExt},
    path::Path,
};

use crate::disk::ContentWriter;

/// A large file is synced after every this many bytes, because syncs of the Raft log must wait for pending writes to
/// the same disk.
const SYNC_EVERY_BYTES: usize = 4 << 20;

/// Creates a folder if needed and makes it private to this user, because logs and snapshots contain password hashes.
pub(crate) fn create_private_folder(dir: &Path) -> io::Result<()> {
    const MODE: u32 = 0o700;
    // The parents keep their default mode: Icecast runs as another user and may need to traverse them.
    dir.parent().map_or(Ok(()), fs::create_dir_all)?;
    DirBuilder::new().recursive(true).mode(MODE).create(dir)?;
    // An earlier release or the operator may have created the folder with a wider mode.
    if fs::metadata(dir)?.permissions().mode() & 0o077 != 0
        && let Err(error) = fs::set_permissions(dir, fs::Permissions::from_mode(MODE))
    {
        tracing::warn!(dir = %dir.display(), %error, "other users can read this folder, which contains password hashes; run chmod 700 on it");
    }
    Ok(())
}

/// Makes a folder's entries durable.
pub(crate) fn sync_folder(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}

/// Replaces a file atomically: writes a temporary file, fsyncs it, renames it, and fsyncs the folder.
pub(crate) fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    replace_with(path, &mut |out| out.write_all(bytes))
}

/// Like [`replace`], but `fill` streams the contents.
pub(crate) fn replace_with(path: &Path, fill: &mut ContentWriter<'_>) -> io::Result<()> {
    let temporary = path.with_extension("tmp");
    let mut out = BufWriter::new(SyncingWriter { file: File::create(&temporary)?, unsynced_bytes: 0 });
    let written = fill(&mut out).and_then(|()| out.into_inner()?.file.sync_all());
    if let Err(error) = written {
        // Remove the partial file, because on a full disk the log needs its space.
        if let Err(error) = fs::remove_file(&temporary) {
            tracing::warn!(%error, file = %temporary.display(), "an unfinished file could not be removed");
        }
        return Err(error);
    }
    fs::rename(&temporary, path)?;
    sync_folder(path.parent().unwrap_or(Path::new(".")))
}

/// Removes the temporary files that an interrupted [`replace`] left in a folder.
pub(crate) fn remove_unfinished(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "tmp") {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}

/// Removes a file, if it exists.
pub(crate) fn remove_if_present(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Syncs its file after each [`SYNC_EVERY_BYTES`].
struct SyncingWriter {
    file: File,
    unsynced_bytes: usize,
}

impl Write for SyncingWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.unsynced_bytes >= SYNC_EVERY_BYTES {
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
    use super::*;

    #[test]
    fn new_and_existing_folders_become_private() {
        let top = tempfile::tempdir().unwrap();
        let (new, old) = (top.path().join("data/new"), top.path().join("old"));
        fs::create_dir(&old).unwrap();
        fs::set_permissions(&old, fs::Permissions::from_mode(0o755)).unwrap();
        for dir in [new, old] {
            create_private_folder(&dir).unwrap();
            assert_eq!(fs::metadata(&dir).unwrap().permissions().mode() & 0o777, 0o700);
            create_private_folder(&dir).unwrap();
        }
    }
}
