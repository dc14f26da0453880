//! Monitors free disk space. Writes must stop before the disk is completely full, because sled does not survive that.

use std::{
    io,
    path::{Path, PathBuf},
    sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel},
    time::Duration,
};

use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use tokio::sync::watch;

use crate::{Options, critical_tasks::CriticalTask};

/// How often the free disk space is checked. At this interval, other programs cannot use up the reserved space between
/// two checks, even if they write 300 MB/s.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The polling interval while the disk has at least `AMPLE_BYTES` to spare. Even at 300 MB/s, filling that space takes
/// ten seconds.
const AMPLE_TICK: Duration = Duration::from_secs(1);
const AMPLE_BYTES: u64 = 3 << 30;
/// The number of snapshots that must fit on the disk in addition to the reserve: the snapshot being written, and the
/// next.
const SNAPSHOTS: u64 = 2;

/// The free space on the disk that holds a node's folder.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskSpace {
    /// The space that is available to this process.
    pub available_bytes: u64,
    /// The space that must be available for the node to accept changes.
    pub needed_bytes: u64,
    /// The size of the disk.
    pub total_bytes: u64,
    /// Whether the node refuses changes for lack of space.
    pub full: bool,
}

impl DiskSpace {
    /// The state after a new measurement. To avoid flapping, a full disk stays full until it has 25% more than the
    /// needed space.
    fn next(self, available_bytes: u64, needed_bytes: u64) -> Self {
        let until = if self.full { needed_bytes.saturating_add(needed_bytes / 4) } else { needed_bytes };
        Self { available_bytes, needed_bytes, full: available_bytes < until, ..self }
    }

    /// The time until the next check.
    fn tick(self) -> Duration {
        if self.available_bytes.saturating_sub(self.needed_bytes) >= AMPLE_BYTES && !self.full {
            AMPLE_TICK
        } else {
            POLL_INTERVAL
        }
    }

    /// Whether the disk is full, not counting the `received_bytes` of a partly received snapshot. That space is freed
    /// only when the transfer finishes, so counting it could block the transfer.
    pub(crate) fn is_full_without(self, received_bytes: u64) -> bool {
        let is_caused_by_transfer = received_bytes > 0
            && self.available_bytes.saturating_add(received_bytes) >= self.needed_bytes
            && self.available_bytes >= Options::SPACE_RESERVE_BYTES / 2;
        self.full && !is_caused_by_transfer
    }
}

/// Handle to the thread that polls the free space. The thread exits when the last clone is dropped.
#[derive(Clone)]
pub(crate) struct SpaceMonitor {
    now: watch::Receiver<DiskSpace>,
    _end: Option<SyncSender<()>>,
}

impl SpaceMonitor {
    /// Starts monitoring the disk that holds `dir`, on which `reserve_bytes` must stay free.
    pub(crate) fn start(dir: PathBuf, reserve_bytes: u64, critical_task: CriticalTask) -> io::Result<Self> {
        let first = measure(&dir, reserve_bytes, DiskSpace::default())?;
        let (sender, now) = watch::channel(first);
        let (end, ended) = sync_channel(0);
        let run = move || {
            while ended.recv_timeout(sender.value().tick()) == Err(RecvTimeoutError::Timeout) {
                // If measuring fails, keep the last measurement. A failed disk is reported by the Raft log's own
                // writes.
                let before = sender.value();
                let Ok(next) = measure(&dir, reserve_bytes, before) else { continue };
                if next.full != before.full {
                    log_transition(&dir, next);
                }
                // Only a change of `full` wakes a task.
                sender.send_if_modified(|old| std::mem::replace(old, next).full != next.full);
            }
            critical_task.finish();
        };
        std::thread::Builder::new().name("raft-space".into()).spawn(run)?;
        Ok(Self { now, _end: Some(end) })
    }

    /// A monitor that never reports a full disk, for in-memory storage.
    pub(crate) fn none() -> Self {
        Self { now: watch::channel(DiskSpace::default()).1, _end: None }
    }

    pub(crate) fn now(&self) -> DiskSpace {
        self.now.value()
    }

    /// Waits until the disk is full.
    pub(crate) async fn until_full(&self) {
        if self.now.clone().until(|space| space.full).await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

fn log_transition(dir: &Path, space: DiskSpace) {
    let (left_mib, needed_mib, dir) = (space.available_bytes >> 20, space.needed_bytes >> 20, dir.display());
    if space.full {
        tracing::error!(%dir, left_mib, needed_mib, "the disk is full; changes are refused until space is freed");
    } else {
        tracing::info!(%dir, left_mib, "the disk has enough free space again");
    }
}

/// The bytes of a file system that are available to this process.
pub(crate) fn available_bytes(space: &rustix::fs::StatVfs) -> u64 {
    space.f_bavail.saturating_mul(space.f_frsize)
}

/// Returns the state that follows `before`.
fn measure(dir: &Path, reserve_bytes: u64, before: DiskSpace) -> io::Result<DiskSpace> {
    let space = rustix::fs::statvfs(dir)?;
    let largest = match std::fs::read_dir(dir.join("snapshots")) {
        Ok(entries) => entries.flatten().filter_map(|entry| entry.metadata().ok()).map(|meta| meta.len()).max(),
        Err(_) => None,
    };
    let snapshots = largest.unwrap_or(0).saturating_mul(SNAPSHOTS);
    let next = before.next(available_bytes(&space), reserve_bytes.saturating_add(snapshots));
    Ok(DiskSpace { total_bytes: space.f_blocks.saturating_mul(space.f_frsize), ..next })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_transfer_is_not_stopped_by_its_own_file() {
        let space = |available_mib: u64| DiskSpace::default().next(available_mib << 20, 576 << 20);
        assert!(!space(500).is_full_without(100 << 20));
        assert!(space(500).is_full_without(0) && space(400).is_full_without(100 << 20));
        assert!(space(1).is_full_without(600 << 20), "the log still needs space");
    }

    #[test]
    fn only_a_disk_with_ample_space_is_checked_less_often() {
        let tick = |available_bytes| DiskSpace::default().next(available_bytes, 100).tick();
        assert_eq!([0, AMPLE_BYTES + 99, AMPLE_BYTES + 100].map(tick), [POLL_INTERVAL, POLL_INTERVAL, AMPLE_TICK]);
    }

    #[test]
    fn full_state_has_hysteresis() {
        let at = |before: DiskSpace, available| before.next(available, 100);
        let well = at(DiskSpace::default(), 100);
        assert!(!well.full);
        let full = at(well, 99);
        assert!(full.full && at(full, 124).full);
        assert!(!at(full, 125).full);
    }

    #[test]
    fn needed_space_includes_snapshots() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("snapshots")).unwrap();
        std::fs::write(dir.path().join("snapshots/one.snap"), [0; 1000]).unwrap();
        let space = measure(dir.path(), 50, DiskSpace::default()).unwrap();
        assert!(space.available_bytes > 0 && space.total_bytes >= space.available_bytes);
        assert_eq!(space.needed_bytes, 2050);
        let critical_task = crate::critical_tasks::CriticalTasks::default().register("disk space");
        assert!(SpaceMonitor::start(dir.path().to_owned(), u64::MAX, critical_task).unwrap().now().full);
        assert!(!SpaceMonitor::none().now().full);
    }
}
