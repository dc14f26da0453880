//! The lock on the data directory, which a daemon holds until its process exits. A new daemon waits for this lock, so
//! by the time it starts, the previous daemon has also released the ports.

use std::{
    fs::{File, OpenOptions, Permissions},
    io::{Read, Seek, Write},
    os::unix::fs::{OpenOptionsExt, PermissionsExt},
    path::Path,
    time::{Duration, Instant},
};

use autoradio_runtime::port_owner;
use rustix::{
    fs::{FlockOperation, flock},
    io::Errno,
};

use super::StartError;

/// The lock file. It is never deleted, because two processes could then lock different files.
const FILE: &str = "lock";

/// How long to wait for the previous daemon. Its shutdown takes at most 15 seconds (see `watchdog`).
const LOCK_TIMEOUT: Duration = Duration::from_secs(17);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Mode of the lock file: owner only. Any user who can open it could lock it and keep the daemon from starting.
const MODE: u32 = 0o600;

/// Maximum number of bytes read from the lock file, which contains the id of the process that holds the lock.
const NUMBER_BYTES_MAX: u64 = 16;

/// Guard for the lock on the data directory. The lock is released on drop, or when the process exits for any reason.
#[derive(Debug)]
pub(super) struct DataDirLock {
    _file: File,
}

impl DataDirLock {
    /// Takes the lock, waiting for its current holder. Creates the directory if it is missing.
    pub(super) async fn take(data_dir: &Path) -> Result<Self, StartError> {
        Self::take_within(data_dir, LOCK_TIMEOUT).await
    }

    async fn take_within(data_dir: &Path, max_wait: Duration) -> Result<Self, StartError> {
        let failed = |source| StartError::DataDir { dir: data_dir.into(), source };
        std::fs::create_dir_all(data_dir).map_err(failed)?;
        let mut open = OpenOptions::new();
        open.read(true).write(true).create(true).truncate(false).mode(MODE);
        let mut file = open.open(data_dir.join(FILE)).map_err(failed)?;
        // Reset the mode, because earlier versions created the file readable by everyone.
        file.set_permissions(Permissions::from_mode(MODE)).map_err(failed)?;
        let deadline = Instant::now() + max_wait;
        let mut logged = false;
        loop {
            match flock(&file, FlockOperation::NonBlockingLockExclusive) {
                Ok(()) => break,
                Err(Errno::WOULDBLOCK) => {}
                // Continue without the lock, because some file systems do not support locks.
                Err(error) => {
                    tracing::warn!(%error, dir = %data_dir.display(), "cannot lock the data directory: make sure that no second \
                        autoradio-node uses it");
                    return Ok(Self { _file: file });
                }
            }
            let holder = holder(&mut file);
            if Instant::now() >= deadline {
                return Err(StartError::FolderInUse { dir: data_dir.into(), holder, waited: max_wait });
            }
            if !logged {
                tracing::info!("{holder} still uses {}; waiting for it to exit", data_dir.display());
                logged = true;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        // The process id only improves a waiting daemon's message. The lock works without it.
        let written =
            file.rewind().and_then(|()| file.set_len(0)).and_then(|()| writeln!(file, "{}", std::process::id()));
        if let Err(error) = written {
            tracing::debug!(%error, "cannot write the process id to the lock file");
        }
        Ok(Self { _file: file })
    }
}

/// Describes the lock's holder from the process id in the file.
fn holder(file: &mut File) -> String {
    let mut text = String::new();
    let read = file.rewind().and_then(|()| file.take(NUMBER_BYTES_MAX).read_to_string(&mut text));
    match (read, text.trim().parse()) {
        (Ok(_), Ok(process)) => port_owner::program(process),
        _ => "another autoradio-node".into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn second_daemon_waits_and_names_the_holder() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("data");
        let first = DataDirLock::take(&data).await.unwrap();
        let late = DataDirLock::take_within(&data, POLL_INTERVAL).await.unwrap_err().to_string();
        assert!(late.contains(&format!("(process {})", std::process::id())) && late.contains("--data-dir"), "{late}");
        let successor = tokio::spawn(async move { DataDirLock::take(&data).await });
        tokio::time::sleep(POLL_INTERVAL * 2).await;
        assert!(!successor.is_finished());
        drop(first);
        successor.await.unwrap().unwrap();
    }

    /// A local user who could open the lock file could take the lock and block the daemon's next start.
    #[tokio::test]
    async fn nobody_else_can_lock_the_folder() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(FILE);
        std::fs::write(&file, "").unwrap();
        std::fs::set_permissions(&file, Permissions::from_mode(0o644)).unwrap();
        let _lock = DataDirLock::take(dir.path()).await.unwrap();
        assert_eq!(std::fs::metadata(&file).unwrap().permissions().mode() & 0o777, MODE);
    }
}
