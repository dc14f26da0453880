//! Mounts a disk until its guard is dropped or a timeout expires.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel},
    time::Duration,
};

use fuser::{BackgroundSession, Config, MountOption, Session};
use rustix::mount::{UnmountFlags, unmount};

use crate::{Disk, fuse::Fuse};

/// Returns the reason why FUSE is unavailable on this machine, or `None` if it is available.
#[must_use]
pub fn fuse_unavailable() -> Option<String> {
    if let Err(error) = fs::File::options().read(true).write(true).open("/dev/fuse") {
        return Some(format!("/dev/fuse cannot be opened: {error}"));
    }
    (!rustix::process::geteuid().is_root()).then(|| "mounting without fusermount requires root".into())
}

/// Guard for a mounted disk. Dropping it unmounts the disk, and blocked callers fail with `ENOTCONN`.
#[derive(Debug)]
pub struct MountGuard {
    dir: PathBuf,
    session: Option<BackgroundSession>,
    /// Dropping this sender stops the timeout thread.
    _watch: SyncSender<()>,
}

impl MountGuard {
    /// Mounts `disk` on `dir`. The disk is unmounted by force after `timeout`, so that a test that hangs on it fails.
    ///
    /// # Errors
    /// Any IO error from mounting. See also [`fuse_unavailable`].
    pub fn mount(dir: &Path, disk: Disk, timeout: Duration) -> io::Result<Self> {
        let dir = dir.canonicalize()?;
        let mut config = Config::default();
        config.mount_options = vec![
            MountOption::FSName("faulty-disk".into()),
            MountOption::NoDev,
            MountOption::NoSuid,
            MountOption::NoExec,
        ];
        let session = Session::new(Fuse(disk), &dir, &config)?.spawn()?;
        let (watch, ended) = sync_channel(1);
        let watched = dir.clone();
        std::thread::Builder::new().name("faulty-disk-limit".into()).spawn(move || {
            if ended.recv_timeout(timeout) == Err(RecvTimeoutError::Timeout) {
                eprintln!("faulty-disk: unmounting {}: the time limit of {timeout:?} has expired", watched.display());
                force_unmount(&watched);
            }
        })?;
        Ok(Self { dir, session: Some(session), _watch: watch })
    }

    /// The mount point.
    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.dir
    }
}

/// Aborts the FUSE connection and detaches the mount, even if it is still in use.
fn force_unmount(dir: &Path) {
    if let Err(error) = unmount(dir, UnmountFlags::FORCE | UnmountFlags::DETACH)
        // EINVAL means that the directory is already unmounted.
        && error != rustix::io::Errno::INVAL
    {
        eprintln!("faulty-disk: {} could not be unmounted: {error}", dir.display());
    }
}

impl Drop for MountGuard {
    fn drop(&mut self) {
        force_unmount(&self.dir);
        // The session's thread exits by itself once the connection is aborted.
        drop(self.session.take());
    }
}
