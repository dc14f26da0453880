//! Sends the contents of a backup to every complete replica. Copying alone would skip the records that a replica once had.

use std::time::Duration;

use autoradio_files::{data::Gap, node_name};
use autoradio_machine::NodeId;
use autoradio_placement::{reports::history::HistoryRole, status::data_copies::HISTORY};
use autoradio_proto::peer::{HistoryRestore, HistoryRestored, history_request::Call, history_restore::Step};
use prost::Message;
use tokio::time::{Instant, sleep};

use super::Fetcher;
use crate::{error::HistoryError, rules::replicas::Peer};

/// How long a node that has just started may take to decide its role.
const ROLE_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(super) struct Restore<'a> {
    fetcher: &'a Fetcher,
    targets: Vec<NodeId>,
    /// Names each replica that did not take the whole backup.
    pub notes: Vec<String>,
}

impl<'a> Restore<'a> {
    pub(super) async fn begin(fetcher: &'a Fetcher) -> Self {
        let deadline = Instant::now() + ROLE_TIMEOUT;
        while fetcher.nodes().first().is_some_and(|own| own.role == HistoryRole::Starting) && Instant::now() < deadline
        {
            sleep(POLL_INTERVAL).await;
        }
        let mut targets: Vec<_> = fetcher.nodes().into_iter().filter(Peer::is_complete).map(|node| node.id).collect();
        targets.extend(targets.is_empty().then(|| fetcher.database.context.raft.node_id()));
        Self { fetcher, targets, notes: Vec::new() }
    }

    async fn call(&self, node: NodeId, step: Step, heartbeat_ms: i64) -> Result<HistoryRestored, HistoryError> {
        let response =
            self.fetcher.call(node, Call::Restore(HistoryRestore { step: Some(step), heartbeat_ms })).await?;
        Ok(HistoryRestored::decode(&response[..])?)
    }

    /// Goes on without a replica that fails, unless it is the last one.
    fn give_up(&mut self, node: NodeId, error: HistoryError) -> Result<(), HistoryError> {
        self.targets.retain(|target| *target != node);
        let name = node_name(&self.fetcher.database.context.view.now(), node);
        self.notes.push(format!("the history on {name} may still lack sessions that had expired there: {error}"));
        if self.targets.is_empty() { Err(error) } else { Ok(()) }
    }

    /// Sends a batch or a day. Returns whether any replica lacked a part of it.
    pub(super) async fn send(&mut self, step: Step, heartbeat_ms: i64) -> Result<bool, HistoryError> {
        let mut has_added = false;
        for node in self.targets.clone() {
            match self.call(node, step.clone(), heartbeat_ms).await {
                Ok(restored) => has_added |= restored.added > 0,
                Err(error) => self.give_up(node, error)?,
            }
        }
        Ok(has_added)
    }

    /// Makes the restored sessions count. `saved_ms` lists times up to which the backup is known to be complete.
    pub(super) async fn finish(&mut self, saved_ms: &[u64]) -> Result<(), HistoryError> {
        for node in self.targets.clone() {
            let mut next_ms = Some(0);
            while let Some(from_ms) = next_ms.take() {
                match self.call(node, Step::ReopenFromMs(from_ms), 0).await {
                    Ok(restored) => next_ms = restored.next_ms.filter(|next_ms| *next_ms > from_ms),
                    Err(error) => self.give_up(node, error)?,
                }
            }
        }
        if let Err(error) = Gap::fill(&self.fetcher.database.context.raft, HISTORY, saved_ms).await {
            self.notes.push(format!("results may still warn of records that are restored: {error}"));
        }
        Ok(())
    }
}
