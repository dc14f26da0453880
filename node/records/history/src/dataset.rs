//! What the history does when a node leaves or is removed.

use std::{collections::BTreeSet, time::Duration};

use autoradio_files::{
    DataError, ObjectStore,
    data::{Dataset, Gap, HAND_OVER_STALL, Loss, Progress, TransferScope, Transferred, leaving_nodes},
    node_name,
    rules::deletion::Rules,
};
use autoradio_history_db::WriterState;
use autoradio_machine::NodeId;
use autoradio_placement::{reports::history::HistoryRole, status::data_copies::HISTORY};
use autoradio_text::duration;
use futures_util::future::join_all;
use tokio::time::{Instant, sleep, timeout};

use crate::{
    copy::{Fetcher, Scope, backup},
    rules::replicas::Peer,
};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long a removal waits for a node's last records, and for a copy that is about to be complete.
const REMOVAL_WAIT: Duration = Duration::from_secs(3);
/// A record reaches the replicas within this time.
const COPY_DELAY_MS: u64 = 10_000;

impl Fetcher {
    /// The number of changes in `own` that a node lacks.
    async fn lacking_on(&self, node: NodeId, own: &[WriterState]) -> Option<u64> {
        let theirs = self.inventory(node, false).await.ok()?;
        let seq = |writer| theirs.iter().find(|it| it.writer == writer).map_or(0, |it| it.seq);
        Some(own.iter().map(|it| it.seq.saturating_sub(seq(it.writer))).sum())
    }

    /// The gap that a node leaves, unless its last records can be fetched now.
    async fn last_records(&self, node: Peer) -> Option<Loss> {
        let context = &self.database.context;
        let fetch = async { self.inventory(node.id, true).await.and(self.fetch(node.id, Scope::CurrentWriter).await) };
        let is_other = node.id != context.raft.node_id();
        if is_other && node.is_readable() && matches!(timeout(REMOVAL_WAIT, fetch).await, Ok(Ok(()))) {
            return None;
        }
        let (view, now_ms) = (context.view.now(), context.now_ms().unsigned_abs());
        let was_storing = matches!(node.role, HistoryRole::Complete | HistoryRole::Standby) && !node.needs_copy;
        let copied_ms = now_ms.saturating_sub(node.unreachable_ms.unwrap_or(0) + COPY_DELAY_MS);
        let name = node_name(&view, node.id);
        let reason = format!("{name} was given up before its last records were copied");
        let gap = Gap::new(HISTORY, if was_storing { copied_ms } else { 0 }, now_ms, reason);
        Some(Loss { what: None, gap: Gap { node: name, ..gap } })
    }
}

#[async_trait::async_trait]
impl Dataset for Fetcher {
    fn name(&self) -> &'static str {
        HISTORY
    }

    fn rules(&self) -> Rules {
        self.database.context.rules().into_iter().map(|(setting, rule)| (setting.name().to_owned(), rule)).collect()
    }

    /// Waits for two complete copies with all of this node's records, or for one if no other is being made.
    async fn hand_over(&self, progress: &Progress) -> Result<(), DataError> {
        self.database.flush().await?;
        let own = self.database.write(|writer| Ok(writer.reader()?.writers()?)).await?;
        let (total, mut least, mut advanced_at) = (own.iter().map(|it| it.seq).sum::<u64>(), u64::MAX, Instant::now());
        loop {
            let (mut others, leaving) = (self.nodes().split_off(1), leaving_nodes(&self.database.context.raft));
            others.retain(|node| node.unreachable_ms.is_none() && !leaving.contains(&node.id));
            let (mut copies, mut is_filling, mut lacking) = (0, false, 0);
            for node in &others {
                if matches!(node.role, HistoryRole::Complete | HistoryRole::Filling | HistoryRole::Starting) {
                    let there = self.lacking_on(node.id, &own).await.unwrap_or(total);
                    copies += usize::from(node.is_complete() && there == 0);
                    is_filling |= !node.is_complete();
                    lacking = there.max(lacking);
                }
            }
            if copies >= 2 || (copies == 1 && !is_filling) {
                return Ok(());
            }
            progress.items("handing over the history".into(), total - lacking, total);
            if lacking < least {
                (least, advanced_at) = (lacking, Instant::now());
            } else if advanced_at.elapsed() > HAND_OVER_STALL {
                let waited = duration::show(HAND_OVER_STALL);
                let reason =
                    format!("no other node has a complete copy of the history, or got closer to one in {waited}");
                return if copies > 0 { Ok(()) } else { Err(DataError::Blocked(reason)) };
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn losses(&self, gone: &BTreeSet<NodeId>) -> Vec<Loss> {
        let split = || self.nodes().into_iter().partition::<Vec<_>, _>(|node| gone.contains(&node.id));
        let (deadline, (leaving, _)) = (Instant::now() + REMOVAL_WAIT, split());
        let last: Vec<_> = leaving.iter().map(|node| self.last_records(*node)).collect();
        let mut losses: Vec<_> = join_all(last).await.into_iter().flatten().collect();
        // A node that has not reported since this one started may have had any role. In a cluster without mounts, it
        // has more likely never had one.
        let has_mounts = self.database.context.raft.with_catalog(|catalog| !catalog.mounts.is_empty());
        let may_have_all = |node: &&Peer| match node.role {
            HistoryRole::Complete | HistoryRole::LowSpace => true,
            role => role == HistoryRole::Starting && node.unreachable_ms.is_some() && has_mounts,
        };
        let Some(holder) = leaving.iter().find(may_have_all) else { return losses };
        while !split().1.iter().any(Peer::is_complete) {
            if Instant::now() >= deadline {
                let context = &self.database.context;
                let reason = format!("the only complete copy was on {}", node_name(&context.view.now(), holder.id));
                let gap = Gap::new(HISTORY, 0, context.now_ms().unsigned_abs(), reason);
                losses.push(Loss { what: Some("the complete listener history and play log".into()), gap });
                break;
            }
            sleep(POLL_INTERVAL).await;
        }
        losses
    }

    async fn gather(&self, progress: &Progress) -> Result<(), DataError> {
        progress.begin("copying the history of the other survivors".into());
        for node in self.nodes().into_iter().skip(1).filter(Peer::is_readable) {
            self.fetch(node.id, Scope::Observed).await?;
        }
        Ok(())
    }

    async fn back_up(
        &self,
        to: &dyn ObjectStore,
        scope: &TransferScope,
        progress: &Progress,
    ) -> Result<Transferred, DataError> {
        backup::write(self, to, scope.verify, progress).await
    }

    async fn restore(
        &self,
        from: &dyn ObjectStore,
        scope: &TransferScope,
        progress: &Progress,
    ) -> Result<Transferred, DataError> {
        if scope.is_dry_run {
            let note = "the history would get the records that it lacks; a dry run does not count them";
            return Ok(Transferred { notes: vec![note.into()], ..Transferred::default() });
        }
        backup::restore(self, from, progress).await
    }
}
