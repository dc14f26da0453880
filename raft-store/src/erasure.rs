//! Erases deleted file content from the data folder: from the content file, older snapshots, the log and its journal.
//!
//! Each node erases its own copies after it has applied the deletion. The node writes a snapshot without the content,
//! and then removes everything that this snapshot replaces. The listener key of earlier releases goes the same way.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use autoradio_machine::{LogIndex, Machine};
use autoradio_runtime::aligned;
use tokio::time::{sleep, timeout};

use crate::{Consensus, ConsensusError, Options, log::LogStore, rounds::stopped};

/// How often the task checks for work.
const POLL_EVERY: Duration = Duration::from_millis(500);
/// Timeout for each step of an erasure: the new snapshot, the log purge and each sync. After a timeout, the erasure is
/// retried.
const STEP_TIMEOUT: Duration = Duration::from_secs(120);
/// The pause before each of the journal's two files is erased. It lets a running checkpoint finish, so that writes do
/// not have to wait for the checkpoint.
const JOURNAL_PAUSE: Duration = Duration::from_secs(1);

/// The index of the newest log entry that deleted file content which is still on disk, or 0 if there is none. Clones
/// share the same value.
#[derive(Clone, Debug, Default)]
pub(crate) struct Erasures(Arc<AtomicU64>);

impl Erasures {
    pub(crate) fn schedule(&self, index: LogIndex) {
        self.0.fetch_max(index, Ordering::Relaxed);
    }

    /// Schedules an erasure if the state may contain deleted file content. Used when it is unknown which log entry
    /// deleted the content: after loading a snapshot or raising the feature level.
    pub(crate) fn schedule_for_state(&self, machine: &Machine, index: LogIndex) {
        if machine.may_have_erased_content() {
            self.schedule(index);
        }
    }

    fn take(&self) -> Option<LogIndex> {
        Some(self.0.swap(0, Ordering::Relaxed)).filter(|index| *index > 0)
    }
}

/// The background task that erases deleted content.
pub(crate) struct Eraser {
    erasures: Erasures,
    log: LogStore,
    delay: Duration,
    reserve_bytes: u64,
}

impl Eraser {
    pub(crate) fn new(erasures: Erasures, log: LogStore, options: &Options) -> Self {
        Self { erasures, log, delay: options.erase_after, reserve_bytes: options.space_reserve_bytes }
    }

    /// Runs until the consensus stops.
    pub(crate) async fn run(self, consensus: Consensus) {
        let both = async { tokio::join!(maintain_content_file(&consensus), self.erase_history(&consensus)) };
        consensus.closing.run_until_cancelled(both).await;
    }

    async fn erase_history(&self, consensus: &Consensus) {
        loop {
            aligned::sleep(POLL_EVERY).await;
            let has_key = !self.log.is_rebuilt() && consensus.read(Machine::had_listener_key);
            let Some(index) = self.erasures.take().max(has_key.then(|| consensus.applied_index())) else { continue };
            sleep(self.delay).await;
            let erased = async {
                self.erase_through(consensus, index).await?;
                if has_key {
                    timeout(STEP_TIMEOUT, self.log.rebuild()).await.map_err(stopped)?.map_err(stopped)?;
                }
                Ok::<_, ConsensusError>(())
            };
            if let Err(error) = erased.await {
                tracing::warn!(%error, "deleted data is still on disk; retrying");
                self.erasures.schedule(index);
            }
        }
    }

    async fn erase_through(&self, consensus: &Consensus, index: LogIndex) -> Result<(), ConsensusError> {
        if consensus.status().snapshot_index < index {
            let needed = consensus.read(|machine| machine.size().bytes).saturating_add(self.reserve_bytes);
            if consensus.space().available_bytes < needed {
                return Err(ConsensusError::NoSpace(format!("a new snapshot needs {} MiB", needed >> 20)));
            }
            consensus.snapshot_now(STEP_TIMEOUT).await?;
        }
        consensus.raft.trigger().purge_log(index).await.map_err(stopped)?;
        let is_purged = |metrics: &crate::types::Metrics| metrics.purged.is_some_and(|id| id.index >= index);
        consensus.raft.wait(Some(STEP_TIMEOUT)).metrics(is_purged, "the log is purged").await.map_err(stopped)?;
        let removed = consensus.snapshots.run(move |snapshots| snapshots.remove_before(index)).await;
        removed.map_err(stopped)?.map_err(stopped)?;
        for _ in 0..2 {
            sleep(JOURNAL_PAUSE).await;
            let erased = timeout(STEP_TIMEOUT, self.log.erase_removed()).await;
            erased.map_err(io::Error::from).and_then(|erased| erased).map_err(stopped)?;
        }
        Ok(())
    }
}

/// Erases the unused blocks of the content file. If a read of that file has failed, stops the consensus.
async fn maintain_content_file(consensus: &Consensus) {
    let content = &consensus.snapshots.content;
    while content.check().is_ok() {
        aligned::sleep(POLL_EVERY).await;
        if let Err(error) = content.erase_released() {
            tracing::warn!(%error, "cannot erase the content of deleted files; it stays on disk until new content overwrites it");
        }
    }
    // Trigger snapshots until openraft stops, because building a snapshot reports the failed read to openraft. An idle
    // node applies no entries, and would otherwise not notice the failure.
    while consensus.raft.trigger().snapshot().await.is_ok() {
        sleep(POLL_EVERY).await;
    }
}
