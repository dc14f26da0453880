//! Helpers for atomic and durable file operations.

use std::{
    fs::{self, DirBuilder, File},
    io,
    os::unix::fs::{DirBuilderExt, PermissionsExt},
    path::Path,
};

use autoradio_runtime::atomic_file::{self, Options};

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

/// Replaces a file atomically and durably.
pub(crate) fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    atomic_file::replace(path, bytes, Options::DURABLE)
}

/// Removes a file, if it exists.
pub(crate) fn remove_if_present(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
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
