//! Writes the history to a backup, and restores it. Any node can do so, because it reads the replicas as they read each
//! other.

use std::{collections::BTreeMap, time::Duration};

use autoradio_files::{
    DataError, ObjectStore,
    data::{Gap, Progress, Transferred},
    node_name,
};
use autoradio_history_db::{self as db, Batch, MIN_PLAY_RETENTION_MS, WriterId};
use autoradio_machine::NodeId;
use autoradio_placement::status::data_copies::HISTORY;
use autoradio_proto::peer::{
    HistoryRecordsRequest, HistorySealedDays, HistorySealedDaysRequest, history_request::Call, history_restore::Step,
};
use prost::Message;
use tokio::time::{Instant, sleep};

use super::{Fetcher, restore::Restore};
use crate::{
    error::HistoryError,
    rules::{
        replicas::Peer,
        saved::{Saved, positions},
    },
};

const COMPLETE_COPY_TIMEOUT: Duration = Duration::from_secs(5);
const COMPLETE_COPY_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// No day is longer.
const DAY_MS_MAX: u64 = 2 * 86_400_000;

async fn list(store: &dyn ObjectStore) -> Result<Vec<Saved>, DataError> {
    let mut objects: Vec<_> = store.list(HISTORY).await?.iter().filter_map(|(name, _)| Saved::parse(name)).collect();
    objects.sort_unstable();
    Ok(objects)
}

struct Backup<'a> {
    fetcher: &'a Fetcher,
    store: &'a dyn ObjectStore,
    progress: &'a Progress,
    /// Batches and days from before these times have expired.
    expired_ms: [i64; 2],
    positions: BTreeMap<WriterId, u64>,
    /// Whether each object is intact.
    objects: BTreeMap<Saved, bool>,
    result: Transferred,
}

/// Returns the nodes, once one of them has a complete copy. A cluster that has just started needs a moment for that.
async fn await_complete_copy(fetcher: &Fetcher) -> Vec<Peer> {
    let deadline = Instant::now() + COMPLETE_COPY_TIMEOUT;
    loop {
        let nodes = fetcher.nodes();
        if nodes.iter().any(Peer::is_complete) || deadline <= Instant::now() {
            return nodes;
        }
        sleep(COMPLETE_COPY_POLL_INTERVAL).await;
    }
}

pub(crate) async fn write(
    fetcher: &Fetcher,
    store: &dyn ObjectStore,
    verify: bool,
    progress: &Progress,
) -> Result<Transferred, DataError> {
    progress.begin("comparing the history with the backup".into());
    let context = &fetcher.database.context;
    let ([sessions_ms, totals_ms], trusted_ms) = (context.retention_ms(), context.guard.time().limits.trusted_ms);
    // A batch also has plays, which outlive the sessions.
    let kept_ms = [sessions_ms.map(|ms| ms.max(MIN_PLAY_RETENTION_MS.unsigned_abs())), totals_ms];
    let expired_ms =
        kept_ms.map(|ms| ms.map_or(0, |ms| trusted_ms.saturating_sub(ms.saturating_add(DAY_MS_MAX))).cast_signed());
    let (positions, objects, result) = Default::default();
    let mut backup = Backup { fetcher, store, progress, expired_ms, positions, objects, result };
    backup.review(verify).await?;
    let (mut nodes, mut has_all) = (await_complete_copy(fetcher).await, false);
    nodes.retain(Peer::is_readable);
    // A writer's records are saved only once, so they must come from a complete copy if that has them.
    nodes.sort_by_key(|node| !node.is_complete());
    for node in nodes {
        match backup.copy_from(node.id).await? {
            Ok(()) => has_all |= node.is_complete(),
            Err(error) => {
                let name = node_name(&context.view.now(), node.id);
                backup.result.problem(format!("the history records on {name} could not be read: {error}"));
            }
        }
    }
    if !has_all {
        backup.result.problem("the history may be incomplete, because no complete copy is reachable".into());
    }
    let is_whole = has_all && backup.result.problems.is_empty() && Gap::all(&context.raft, HISTORY).is_empty();
    let unexpired_ms = sessions_ms.map_or(0, |ms| trusted_ms.saturating_sub(ms)).cast_signed();
    for (object, _) in backup.objects.iter().filter(|(_, is_intact)| !**is_intact) {
        let is_replaced = match *object {
            Saved::Batch { writer, through, heartbeat_ms, .. } => {
                heartbeat_ms >= unexpired_ms && backup.positions.get(&writer) >= Some(&through)
            }
            Saved::Day { start_ms, .. } => {
                let better = *object..=Saved::Day { start_ms, listened_ms: u64::MAX };
                backup.objects.range(better).any(|(_, is_intact)| *is_intact)
            }
        };
        if is_whole && is_replaced {
            store.delete(&object.to_string()).await?;
            backup.result.note(format!("{object} was damaged, and is replaced"));
        } else {
            backup.result.problem(format!("{object} in the backup is damaged, and the cluster may lack its records"));
        }
    }
    Ok(Transferred { stored: backup.objects.values().filter(|is_intact| **is_intact).count() as u64, ..backup.result })
}

impl Backup<'_> {
    fn has_expired(&self, object: Saved) -> bool {
        match object {
            Saved::Batch { heartbeat_ms, .. } => (1..self.expired_ms[0]).contains(&heartbeat_ms),
            Saved::Day { start_ms, .. } => start_ms < self.expired_ms[1],
        }
    }

    async fn review(&mut self, verify: bool) -> Result<(), DataError> {
        let (listed, mut kept) = (list(self.store).await?, Vec::new());
        for (checked, object) in (0..).zip(listed.iter().copied()) {
            if self.has_expired(object) {
                self.store.delete(&object.to_string()).await?;
            } else if verify {
                self.progress.items("verifying the history".into(), checked, listed.len() as u64);
                kept.push((object, db::is_intact(&self.store.get(&object.to_string()).await?)));
            } else {
                kept.push((object, true));
            }
        }
        (self.positions, self.objects) = (positions(&kept), kept.into_iter().collect());
        Ok(())
    }

    async fn put(&mut self, object: Saved, data: Vec<u8>) -> Result<(), DataError> {
        self.result.count(data.len() as u64);
        self.objects.insert(object, true);
        self.store.put(&object.to_string(), data.into()).await
    }

    /// The outer error is one of the backup's store, and the inner error one of the node.
    async fn copy_from(&mut self, node: NodeId) -> Result<Result<(), HistoryError>, DataError> {
        let writers = match self.fetcher.inventory(node, true).await {
            Ok(writers) => writers,
            Err(error) => return Ok(Err(error)),
        };
        let lacking = |positions: &BTreeMap<WriterId, u64>| -> u64 {
            writers.iter().map(|it| it.seq.saturating_sub(positions.get(&it.writer).copied().unwrap_or(0))).sum()
        };
        let total = lacking(&self.positions);
        for offered in &writers {
            let (writer, heartbeat_ms) = (offered.writer, offered.heartbeat_ms);
            let mut after = self.positions.get(&writer).copied().unwrap_or(0);
            while after < offered.seq && !self.has_expired(Saved::Batch { writer, after, through: after, heartbeat_ms })
            {
                self.progress.items("saving the history".into(), total - lacking(&self.positions), total);
                let (batch, data) = match self.batch(node, writer, after).await {
                    Ok(Some(found)) => found,
                    Ok(None) => break,
                    Err(error) => return Ok(Err(error)),
                };
                let (through, heartbeat_ms) = (batch.through, batch.heartbeat_ms.unwrap_or(heartbeat_ms));
                self.put(Saved::Batch { writer, after, through, heartbeat_ms }, data).await?;
                self.positions.insert(writer, through);
                after = through;
            }
        }
        self.copy_days(node).await
    }

    async fn batch(
        &self,
        node: NodeId,
        writer: WriterId,
        after: u64,
    ) -> Result<Option<(Batch, Vec<u8>)>, HistoryError> {
        let data = self.fetcher.call(node, Call::Records(HistoryRecordsRequest { writer, after_seq: after })).await?;
        let batch = (!data.is_empty()).then(|| Batch::decode(&data)).transpose()?;
        Ok(batch.filter(|batch| batch.through > after).map(|batch| (batch, data)))
    }

    async fn copy_days(&mut self, node: NodeId) -> Result<Result<(), HistoryError>, DataError> {
        let offered = self.fetcher.call(node, Call::SealedDays(HistorySealedDaysRequest {})).await;
        let offered = match offered.and_then(|data| Ok(HistorySealedDays::decode(&data[..])?)) {
            Ok(offered) => offered.days,
            Err(error) => return Ok(Err(error)),
        };
        for day in offered.into_iter().filter(|day| day.listened_ms > 0) {
            let with = |listened_ms| Saved::Day { start_ms: day.start_ms, listened_ms };
            let is_saved = self.objects.range(with(day.listened_ms)..=with(u64::MAX)).any(|(_, is_intact)| *is_intact);
            if !is_saved && !self.has_expired(with(0)) {
                match self.fetcher.call(node, Call::DayTotals(day.start_ms)).await {
                    Ok(totals) if totals.is_empty() => {}
                    Ok(totals) => self.put(with(day.listened_ms), totals).await?,
                    Err(error) => return Ok(Err(error)),
                }
            }
        }
        Ok(Ok(()))
    }
}

pub(crate) async fn restore(
    fetcher: &Fetcher,
    store: &dyn ObjectStore,
    progress: &Progress,
) -> Result<Transferred, DataError> {
    let (objects, mut restore) = (list(store).await?, Restore::begin(fetcher).await);
    let mut result = Transferred { stored: objects.len() as u64, ..Transferred::default() };
    for (done, object) in (0..).zip(&objects) {
        progress.items("restoring the history".into(), done, result.stored);
        let data = store.get(&object.to_string()).await?;
        if !db::is_intact(&data) {
            result.problem(format!("cannot restore {object}: the file is damaged"));
            continue;
        }
        let bytes = data.len() as u64;
        let has_added = match *object {
            Saved::Batch { heartbeat_ms, .. } => restore.send(Step::Batch(data), heartbeat_ms).await?,
            Saved::Day { .. } => restore.send(Step::Day(data), 0).await?,
        };
        if has_added {
            result.count(bytes);
        }
    }
    let reached = positions(&objects.iter().map(|object| (*object, true)).collect::<Vec<_>>());
    let follows_hole =
        |it: &&Saved| matches!(it, Saved::Batch { writer, after, .. } if reached.get(writer) < Some(after));
    if let Some(object) = objects.iter().find(follows_hole) {
        result.problem(format!("the backup lacks the history records before {object}"));
    }
    // Only the backup's manifest knows up to which time it is complete.
    restore.finish(&[]).await?;
    restore.notes.into_iter().for_each(|note| result.note(note));
    Ok(result)
}
