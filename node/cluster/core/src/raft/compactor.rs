//! Automatic compaction, like etcd's `--auto-compaction-mode`. Every node tracks the revisions, and the leader proposes
//! the compactions.

use std::time::Duration;

use autoradio_machine::{Command, Revision};
use futures_util::future::BoxFuture;
use tokio_util::sync::CancellationToken;

use super::{RaftError, RaftHandle};
use crate::raft::retention::{Compactor, Retention};

/// Compacts up to `revision` in bounded steps.
async fn compact_to(raft: &RaftHandle, revision: Revision) -> Result<(), RaftError> {
    loop {
        let next = raft.read(|machine| machine.compaction_step(revision));
        raft.propose(Command::Compact { revision: next }).await?;
        if next == revision {
            return Ok(());
        }
    }
}

/// Compacts the history while this node is the leader, until `stop`.
pub fn auto_compact(raft: RaftHandle, retention: Retention, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut compactor = Compactor::new(retention);
        let Some(step_ms) = compactor.step_ms() else { return };
        let mut tick = tokio::time::interval(Duration::from_millis(step_ms));
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        while stop.run_until_cancelled(tick.tick()).await.is_some() {
            let (revision, compacted) = raft.read(|machine| (machine.revision(), machine.compacted_revision()));
            let due = compactor.poll(raft.now_ms(), revision, compacted);
            let Some(revision) = due.filter(|_| raft.is_leader()) else { continue };
            match stop.run_until_cancelled(compact_to(&raft, revision)).await {
                None => return,
                Some(Ok(_)) => tracing::info!(revision, "compacted the history before this revision"),
                // A rejection is harmless: another compaction has already reached this revision.
                Some(Err(error)) if error.refusal().is_some() => {
                    tracing::debug!(revision, %error, "automatic compaction was rejected");
                }
                Some(Err(error)) => tracing::warn!(revision, %error, "automatic compaction failed; retrying"),
            }
        }
    })
}
