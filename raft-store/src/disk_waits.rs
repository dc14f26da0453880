//! Tracks pending operations on the log's disk, to detect a stalled disk.
//!
//! A node whose disk takes 1.5 s per sync can still lead, but a leader whose disk has stalled must be replaced. The
//! wait time of one operation cannot distinguish the two, because it may be queued behind others. The time since the
//! disk last made progress can.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use tokio::time::Instant;

use crate::threads::{Mutex, MutexGuard};

/// A disk counts as stalled if an operation is pending and nothing has progressed for this long. A merely slow disk
/// stays below it.
const HANGS_AFTER: Duration = Duration::from_millis(1_600);

/// The pending disk operations. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub(crate) struct DiskWaits(Arc<Mutex<Inner>>);

#[derive(Debug, Default)]
struct Inner {
    next: u64,
    /// For each operation, when it started or last made progress.
    since: BTreeMap<u64, Instant>,
    /// When the disk last completed a write.
    moved: Option<Instant>,
}

/// Guard for one pending operation. Dropping it ends the operation.
#[derive(Debug)]
pub(crate) struct Wait {
    waits: DiskWaits,
    number: u64,
    /// Whether the end of this operation proves that the disk is writable.
    is_written: bool,
}

impl DiskWaits {
    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("the disk wait lock is not poisoned")
    }

    /// Registers a pending write.
    pub(crate) fn begin(&self) -> Wait {
        self.wait(true)
    }

    /// Registers a pending read. Its completion does not count as progress for writes: the data may have been cached,
    /// and a frozen file system still serves reads.
    pub(crate) fn begin_reading(&self) -> Wait {
        self.wait(false)
    }

    fn wait(&self, is_written: bool) -> Wait {
        let mut inner = self.inner();
        let number = inner.next;
        inner.next += 1;
        inner.since.insert(number, Instant::now());
        Wait { waits: self.clone(), number, is_written }
    }

    /// Records that the disk completed a background write.
    pub(crate) fn moved(&self) {
        self.inner().moved = Some(Instant::now());
    }

    /// Whether any operation is pending.
    pub(crate) fn any(&self) -> bool {
        !self.inner().since.is_empty()
    }

    /// Whether the disk has been stalled for so long that another node should lead.
    pub(crate) fn hangs(&self) -> bool {
        let inner = self.inner();
        let oldest = inner.since.values().min().copied();
        oldest.is_some_and(|since| inner.moved.map_or(since, |moved| moved.max(since)).elapsed() > HANGS_AFTER)
    }
}

impl Wait {
    /// Records that this operation has made progress.
    pub(crate) fn stirs(&self) {
        self.waits.inner().since.insert(self.number, Instant::now());
    }
}

impl Drop for Wait {
    fn drop(&mut self) {
        let mut inner = self.waits.inner();
        inner.since.remove(&self.number);
        if self.is_written {
            inner.moved = Some(Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const MOMENT: Duration = Duration::from_millis(1);

    #[tokio::test(start_paused = true)]
    async fn a_disk_hangs_that_does_nothing_and_not_one_that_is_slow() {
        let waits = DiskWaits::default();
        advance(HANGS_AFTER * 2).await;
        assert!(!waits.hangs() && !waits.any(), "no operation is pending");
        let (first, second) = (waits.begin(), waits.begin());
        advance(HANGS_AFTER).await;
        assert!(!waits.hangs());
        drop(first);
        advance(HANGS_AFTER).await;
        assert!(!waits.hangs(), "the second write was queued behind the first");
        advance(MOMENT).await;
        assert!(waits.hangs());
        waits.moved();
        assert!(!waits.hangs(), "background writes count as progress");
        advance(HANGS_AFTER + MOMENT).await;
        second.stirs();
        assert!(!waits.hangs());
        drop(second);
        advance(HANGS_AFTER * 2).await;
        assert!(!waits.hangs());
    }

    /// A leader with a frozen disk must not look healthy just because a lagging follower keeps reading its log.
    #[tokio::test(start_paused = true)]
    async fn who_reads_does_not_speak_for_who_writes() {
        let waits = DiskWaits::default();
        let _writes = waits.begin();
        for _ in 0..4 {
            advance(HANGS_AFTER / 3).await;
            drop(waits.begin_reading());
        }
        assert!(waits.hangs());
        let waits = DiskWaits::default();
        let _reads = waits.begin_reading();
        advance(HANGS_AFTER + MOMENT).await;
        assert!(waits.hangs(), "a blocked read is a stall too");
    }
}

//~ HANGS_AFTER>STALL_TIMEOUT Wait>WaitGuard hangs>is_stalled stirs>report_progress moved#0>last_progress moved#1>record_progress is_written>is_write a_disk_hangs_that_does_nothing_and_not_one_that_is_slow>slow_disk_is_not_stalled_but_stuck_disk_is who_reads_does_not_speak_for_who_writes>completed_reads_do_not_hide_a_stalled_write
