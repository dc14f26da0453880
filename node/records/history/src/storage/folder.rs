//! The files beside the database, and the space on their disk. Only the writer thread calls these functions.

use std::{
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

/// This file exists while the database is a replica that has been complete. It lets a replica keep its role across a
/// restart, and shows an administrator which nodes to back up.
const COMPLETE_MARK: &str = "complete-copy";
const ERASED_MARK: &str = "erased-before";
/// A node stops storing records when the disk has less than this to spare beyond the needs of the Raft store. The
/// margin covers the largest transaction.
const WRITE_MARGIN_BYTES: u64 = 64 << 20;
/// A node stops being a replica at this margin, which leaves room for many days of its own records.
const REPLICA_MARGIN_BYTES: u64 = 192 << 20;
/// A node that was low on space needs this much more before it becomes a replica again, so that its role is stable.
const HYSTERESIS_BYTES: u64 = 64 << 20;
/// On a disk that is smaller than this, the margins shrink in proportion. They then stay below the 5 % of the disk that
/// recordings leave free.
const SMALL_DISK_BYTES: u64 = 8 << 30;
/// The database may take one part in this many of its disk.
const DISK_SHARE: u64 = 4;

/// The space on the history's disk.
#[derive(Clone, Copy, Debug)]
pub(super) struct Space {
    /// The free space that the Raft store does not need.
    spare_bytes: u64,
    total_bytes: u64,
}

impl Space {
    pub(super) fn measure(folder: &Path, store_needs_bytes: u64) -> io::Result<Self> {
        let disk = rustix::fs::statvfs(folder)?;
        let spare_bytes = disk.f_bavail.saturating_mul(disk.f_frsize).saturating_sub(store_needs_bytes);
        Ok(Self { spare_bytes, total_bytes: disk.f_blocks.saturating_mul(disk.f_frsize) })
    }

    fn scaled(self, margin_bytes: u64) -> u64 {
        margin_bytes * self.total_bytes.min(SMALL_DISK_BYTES) / SMALL_DISK_BYTES
    }

    pub(super) fn allows_writes(self) -> bool {
        self.spare_bytes >= self.scaled(WRITE_MARGIN_BYTES)
    }

    pub(super) fn is_low(self, was_low: bool) -> bool {
        self.spare_bytes < self.scaled(REPLICA_MARGIN_BYTES + if was_low { HYSTERESIS_BYTES } else { 0 })
    }

    /// The size limit of the database. It does not depend on the free space, so another program that fills the disk
    /// cannot cause the deletion of old records.
    pub(super) fn database_max_bytes(self) -> u64 {
        self.total_bytes / DISK_SHARE
    }
}

/// Creates the folder, readable only by the daemon's user.
pub(super) fn create(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)
}

pub(super) fn is_marked_complete(folder: &Path) -> io::Result<bool> {
    folder.join(COMPLETE_MARK).try_exists()
}

pub(super) fn mark_complete(folder: &Path, is_complete: bool) -> io::Result<()> {
    let mark = folder.join(COMPLETE_MARK);
    if is_complete { fs::write(mark, "") } else { remove_if_present(&mark) }
}

/// The time of the last erasure that this node has finished, or 0. Repeating one does no harm.
pub(super) fn erased_ms(folder: &Path) -> i64 {
    fs::read_to_string(folder.join(ERASED_MARK)).ok().and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// Ends an erasure. Damaged databases and restored backups go too, because they are not cleaned.
pub(super) fn mark_erased(folder: &Path, before_ms: i64) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.contains(".damaged-") || name.starts_with("restored.db") || name.starts_with("restore.db-") {
            fs::remove_file(entry.path())?;
        }
    }
    fs::write(folder.join(ERASED_MARK), before_ms.to_string())
}

fn remove_if_present(file: &Path) -> io::Result<()> {
    fs::remove_file(file).or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

/// The databases that were set aside, oldest first, without their write-ahead logs.
pub(super) fn damaged_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.contains("damaged") && !name.ends_with("-wal") && !name.ends_with("-shm") {
            files.push(entry.path());
        }
    }
    files.sort();
    Ok(files)
}

/// Deletes all damaged databases but the oldest and the newest, so that a failing disk does not fill up with them.
pub(super) fn limit_damaged_files(folder: &Path) -> io::Result<()> {
    let files = damaged_files(folder)?;
    for file in files.get(1..files.len().saturating_sub(1)).unwrap_or_default() {
        for suffix in ["-wal", "-shm", ""] {
            let mut path = file.clone().into_os_string();
            path.push(suffix);
            remove_if_present(Path::new(&path))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_stops_being_a_replica_before_it_stops_writing() {
        let space = |spare_mib: u64| Space { spare_bytes: spare_mib << 20, total_bytes: 40 << 30 };
        assert!(!space(200).is_low(false) && space(200).is_low(true) && !space(256).is_low(true));
        assert!(space(100).is_low(false) && space(100).allows_writes() && !space(63).allows_writes());
        let small = Space { spare_bytes: 40 << 20, total_bytes: 256 << 20 };
        assert!(small.allows_writes() && !small.is_low(true));
    }
}
