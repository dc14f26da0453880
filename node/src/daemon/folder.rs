//! The data folder's lock: one daemon at a time has it, for as long as its process lives. A successor that is started before
//! the last one has ended waits for it, and finds everything free.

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

/// The file's name in the data folder. It stays there: who removed it could lock another one.
const FILE: &str = "lock";

/// How long a daemon that ends is waited for: it takes at most fifteen seconds (`watchdog::Ending`).
const PATIENCE: Duration = Duration::from_secs(17);

/// How often it is looked at meanwhile.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Who can open the file can lock it, and no daemon would start any more: it is its owner's alone.
const MODE: u32 = 0o600;

/// The longest number that is read from the file.
const NUMBER_BYTES_MAX: u64 = 16;

/// The lock; free again when this is dropped, or the process ends in whatever way.
#[derive(Debug)]
pub(super) struct FolderLock {
    _file: File,
}

impl FolderLock {
    /// Takes the lock, and waits for who has it. The folder is made if missing.
    pub(super) async fn take(data_dir: &Path) -> Result<Self, StartError> {
        Self::take_within(data_dir, PATIENCE).await
    }

    async fn take_within(data_dir: &Path, patience: Duration) -> Result<Self, StartError> {
        let failed = |source| StartError::DataDir { dir: data_dir.into(), source };
        std::fs::create_dir_all(data_dir).map_err(failed)?;
        let mut open = OpenOptions::new();
        open.read(true).write(true).create(true).truncate(false).mode(MODE);
        let mut file = open.open(data_dir.join(FILE)).map_err(failed)?;
        // One that an earlier version made is open to all.
        file.set_permissions(Permissions::from_mode(MODE)).map_err(failed)?;
        let deadline = Instant::now() + patience;
        let mut told = false;
        loop {
            match flock(&file, FlockOperation::NonBlockingLockExclusive) {
                Ok(()) => break,
                Err(Errno::WOULDBLOCK) => {}
                // Some file systems know no locks.
                Err(error) => {
                    tracing::warn!(%error, dir = %data_dir.display(), "the data folder cannot be locked: see that no second \
                        autoradio-node uses it");
                    return Ok(Self { _file: file });
                }
            }
            let holder = holder(&mut file);
            if Instant::now() >= deadline {
                return Err(StartError::FolderInUse { dir: data_dir.into(), holder, waited: patience });
            }
            if !told {
                tracing::info!("{holder} has {} still; waiting until it has ended", data_dir.display());
                told = true;
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        // For who waits for this one: what it says is not needed for the lock itself.
        let written =
            file.rewind().and_then(|()| file.set_len(0)).and_then(|()| writeln!(file, "{}", std::process::id()));
        if let Err(error) = written {
            tracing::debug!(%error, "the lock does not say whose it is");
        }
        Ok(Self { _file: file })
    }
}

/// Who has the lock, as far as the file says it.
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
    async fn a_successor_waits_and_says_for_whom() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("data");
        let first = FolderLock::take(&data).await.unwrap();
        let late = FolderLock::take_within(&data, LOOK_EVERY).await.unwrap_err().to_string();
        assert!(late.contains(&format!("(process {})", std::process::id())) && late.contains("--data-dir"), "{late}");
        let successor = tokio::spawn(async move { FolderLock::take(&data).await });
        tokio::time::sleep(LOOK_EVERY * 2).await;
        assert!(!successor.is_finished());
        drop(first);
        successor.await.unwrap().unwrap();
    }

    /// Any user of the machine could hold the lock, and the daemon did not start after its next end.
    #[tokio::test]
    async fn nobody_else_can_lock_the_folder() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(FILE);
        std::fs::write(&file, "").unwrap();
        std::fs::set_permissions(&file, Permissions::from_mode(0o644)).unwrap();
        let _lock = FolderLock::take(dir.path()).await.unwrap();
        assert_eq!(std::fs::metadata(&file).unwrap().permissions().mode() & 0o777, MODE);
    }
}
