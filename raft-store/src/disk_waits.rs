//! Tracks pending operations on the log's disk, to detect a stalled disk.
//!
//! A node whose disk takes 1.5 s per sync can still lead, but a leader whose disk has stalled must be replaced. The
//! wait time of one operation cannot tell a slow disk from a stalled disk, because the operation may be queued behind
//! others. This module therefore measures the time since the disk last made progress.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use tokio::time::Instant;

use crate::threads::{Mutex, MutexGuard};

/// A disk counts as stalled if an operation is pending and nothing has progressed for this long. A disk that is merely
/// slow makes progress more often.
const STALL_TIMEOUT: Duration = Duration::from_millis(1_600);

/// The pending disk operations. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub(crate) struct DiskWaits(Arc<Mutex<Inner>>);

#[derive(Debug, Default)]
struct Inner {
    next: u64,
    /// For each operation, when it started or last made progress.
    since: BTreeMap<u64, Instant>,
    /// When the disk last completed a write.
    last_progress: Option<Instant>,
}

/// Guard for one pending operation. Dropping it ends the operation.
#[derive(Debug)]
pub(crate) struct WaitGuard {
    waits: DiskWaits,
    number: u64,
    /// Whether the end of this operation proves that the disk is writable.
    is_write: bool,
}

impl DiskWaits {
    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("the disk wait lock is not poisoned")
    }

    /// Registers a pending write.
    pub(crate) fn begin(&self) -> WaitGuard {
        self.wait(true)
    }

    /// Registers a pending read. Its completion does not count as progress for writes: the data may have been cached,
    /// and a frozen file system still serves reads.
    pub(crate) fn begin_reading(&self) -> WaitGuard {
        self.wait(false)
    }

    fn wait(&self, is_write: bool) -> WaitGuard {
        let mut inner = self.inner();
        let number = inner.next;
        inner.next += 1;
        inner.since.insert(number, Instant::now());
        WaitGuard { waits: self.clone(), number, is_write }
    }

    /// Records that the disk completed a background write.
    pub(crate) fn record_progress(&self) {
        self.inner().last_progress = Some(Instant::now());
    }

    /// Whether any operation is pending.
    pub(crate) fn any(&self) -> bool {
        !self.inner().since.is_empty()
    }

    /// Whether the disk has been stalled for so long that another node should become the leader.
    pub(crate) fn is_stalled(&self) -> bool {
        let inner = self.inner();
        let oldest = inner.since.values().min().copied();
        oldest
            .is_some_and(|since| inner.last_progress.map_or(since, |moved| moved.max(since)).elapsed() > STALL_TIMEOUT)
    }
}

impl WaitGuard {
    /// Records that this operation has made progress.
    pub(crate) fn report_progress(&self) {
        self.waits.inner().since.insert(self.number, Instant::now());
    }
}

impl Drop for WaitGuard {
    fn drop(&mut self) {
        let mut inner = self.waits.inner();
        inner.since.remove(&self.number);
        if self.is_write {
            inner.last_progress = Some(Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const MOMENT: Duration = Duration::from_millis(1);

    #[tokio::test(start_paused = true)]
    async fn slow_disk_is_not_stalled_but_stuck_disk_is() {
        let waits = DiskWaits::default();
        advance(STALL_TIMEOUT * 2).await;
        assert!(!waits.is_stalled() && !waits.any(), "no operation is pending");
        let (first, second) = (waits.begin(), waits.begin());
        advance(STALL_TIMEOUT).await;
        assert!(!waits.is_stalled());
        drop(first);
        advance(STALL_TIMEOUT).await;
        assert!(!waits.is_stalled(), "the second write was queued behind the first");
        advance(MOMENT).await;
        assert!(waits.is_stalled());
        waits.record_progress();
        assert!(!waits.is_stalled(), "background writes count as progress");
        advance(STALL_TIMEOUT + MOMENT).await;
        second.report_progress();
        assert!(!waits.is_stalled());
        drop(second);
        advance(STALL_TIMEOUT * 2).await;
        assert!(!waits.is_stalled());
    }

    /// A leader with a frozen disk must not look healthy just because a lagging follower keeps reading its log.
    #[tokio::test(start_paused = true)]
    async fn completed_reads_do_not_hide_a_stalled_write() {
        let waits = DiskWaits::default();
        let _writes = waits.begin();
        for _ in 0..4 {
            advance(STALL_TIMEOUT / 3).await;
            drop(waits.begin_reading());
        }
        assert!(waits.is_stalled());
        let waits = DiskWaits::default();
        let _reads = waits.begin_reading();
        advance(STALL_TIMEOUT + MOMENT).await;
        assert!(waits.is_stalled(), "a blocked read is a stall too");
    }
}
