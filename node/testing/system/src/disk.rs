//! A disk for one node that can be frozen. System calls then block, as they do when a disk or controller hangs.

use std::{
    fs::File,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use crate::undo::Undo;

/// The size of the disk image, enough for a store and its snapshots. The file is sparse.
const BYTES: u64 = 2 << 30;

/// A file with a file system in it, mounted at a folder until dropped.
#[derive(Debug)]
pub(crate) struct Disk {
    folder: PathBuf,
    _unmount: Undo,
}

fn run(program: &str, arguments: &[&Path]) -> Result<(), String> {
    let output = Command::new(program).args(arguments).stdin(Stdio::null()).output();
    let output = output.map_err(|error| format!("{program}: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    Err(format!("{program} {arguments:?}: {}", String::from_utf8_lossy(&output.stderr).trim()))
}

impl Disk {
    /// Creates a file system in `file` and mounts it at `folder`. Fails if this machine has no loop devices.
    pub(crate) fn mount(file: &Path, folder: &Path) -> Result<Self, String> {
        File::create(file)
            .and_then(|file| file.set_len(BYTES))
            .map_err(|error| format!("{}: {error}", file.display()))?;
        run("mkfs.ext4", &["-q".as_ref(), "-E".as_ref(), "lazy_itable_init=1".as_ref(), file])?;
        run("mount", &["-o".as_ref(), "loop".as_ref(), file, folder])?;
        // Always unfreeze, because a process that waits for a frozen disk cannot be killed.
        let _unmount = Undo::by(r#"fsfreeze --unfreeze "$1"; umount --lazy "$1""#, &[folder.as_ref()]);
        Ok(Self { folder: folder.to_owned(), _unmount })
    }

    /// Blocks all further writes.
    pub(crate) fn freeze(&self) {
        run("fsfreeze", &["--freeze".as_ref(), &self.folder]).expect("a mounted disk can be frozen");
    }

    /// Unblocks writes. Does nothing if the disk is not frozen.
    pub(crate) fn thaw(&self) {
        // Ignore the result, because the command fails if the disk is not frozen.
        let _is_frozen = run("fsfreeze", &["--unfreeze".as_ref(), &self.folder]);
    }
}
