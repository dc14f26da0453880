//! Fetches the records that another node has and this node lacks.

use std::{sync::Arc, time::Duration};

use autoradio_history_db::{Batch, SealedDay};
use autoradio_machine::NodeId;
use autoradio_proto::peer::{
    HistoryInventory, HistoryInventoryRequest, HistoryRecordsRequest, HistorySealedDays, HistorySealedDaysRequest,
    HistoryWriter, history_request::Call,
};
use prost::Message;
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout_at},
};

use super::{rpc, serve};
use crate::{
    error::HistoryError,
    rules::replicas::{self, Peer},
    storage::{Database, Progress},
};

/// A round ends after this time even if records remain. The next round starts with the other node's newest records
/// again, so a long copy of old records does not delay them.
const ROUND: Duration = Duration::from_secs(2);
/// How often the sealed days of two nodes are compared while no call between them fails.
const COMPARE_DAYS_MS: u64 = 6 * 3_600_000;

/// The records to fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// Only the records of the other node's current writer.
    CurrentWriter,
    /// Everything that the other node has stored.
    Stored,
    /// Everything, after the other node has stored its newest observations.
    Observed,
}

/// Fetches records into the local database. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Fetcher {
    pub(crate) database: Database,
    /// Several nodes offer the same old records. Fetching from one node at a time avoids duplicate transfers.
    turn: Arc<Semaphore>,
}

impl Fetcher {
    pub(crate) fn new(database: Database) -> Self {
        Self { database, turn: Arc::new(Semaphore::new(1)) }
    }

    /// Makes a call to any node, which may be this one.
    pub(crate) async fn call(&self, node: NodeId, call: Call) -> Result<Vec<u8>, HistoryError> {
        if node == self.database.context.raft.node_id() {
            return serve::respond(&self.database, call).await;
        }
        rpc::call(&self.database.context.peers, node, call).await
    }

    /// All writers that a node has, possibly after it has stored its newest observations.
    pub(crate) async fn inventory(&self, node: NodeId, flush: bool) -> Result<Vec<HistoryWriter>, HistoryError> {
        let response = self.call(node, Call::Inventory(HistoryInventoryRequest { since: None, flush })).await?;
        Ok(HistoryInventory::decode(&response[..])?.writers)
    }

    /// All members with their roles. This node comes first.
    pub(crate) fn nodes(&self) -> Vec<Peer> {
        let context = &self.database.context;
        let own = self.database.state(|state| state.load(0));
        let (id, role, version) = (context.raft.node_id(), own.role, own.version);
        let own = Peer { id, role, version, needs_copy: false, unreachable_ms: None };
        [own].into_iter().chain(replicas::peers(&context.view.now(), context.raft.now_ms())).collect()
    }

    /// Fetches in rounds until this node has everything in `scope` that `node` had at the start of a round.
    pub(crate) async fn fetch(&self, node: NodeId, mut scope: Scope) -> Result<(), HistoryError> {
        loop {
            match self.round(node, scope).await {
                Ok(true) => return Ok(()),
                Ok(false) if scope == Scope::Observed => scope = Scope::Stored,
                Ok(false) => {}
                Err(error) => {
                    self.database.context.metrics.copy_failures_total.inc();
                    // The other node may delete raw sessions before it is reachable again.
                    self.database.update(|state| {
                        state.fetched.entry(node).and_modify(|progress| progress.days_compared_ms = None);
                    });
                    return Err(error);
                }
            }
        }
    }

    /// Returns whether nothing remains to be fetched.
    async fn round(&self, node: NodeId, scope: Scope) -> Result<bool, HistoryError> {
        let (database, uptime_ms) = (&self.database, self.database.context.raft.now_ms());
        let (generation, before) = (database.generation(), database.state(|state| state.fetched.get(&node).copied()));
        let request =
            HistoryInventoryRequest { since: before.map(|before| before.version), flush: scope == Scope::Observed };
        let offer = HistoryInventory::decode(&self.call(node, Call::Inventory(request)).await?[..])?;
        let (current, mut older): (Vec<HistoryWriter>, Vec<HistoryWriter>) =
            offer.writers.into_iter().partition(|offered| Some(offered.writer) == offer.current_writer);
        if !self.fetch_writers(node, &current, Instant::now() + ROUND).await? {
            return Ok(false);
        }
        if scope == Scope::CurrentWriter {
            return Ok(true);
        }
        older.retain(|offered| database.state(|state| state.inventory.lacks(offered)));
        if !older.is_empty() {
            database.update(|state| {
                let lacking = older.iter().map(|it| it.seq.saturating_sub(state.inventory.position(it.writer).0)).sum();
                state.fill.1 = state.fill.0.update(lacking, uptime_ms);
            });
        }
        let compared_ms = before.and_then(|before| before.days_compared_ms);
        let compared_ms = compared_ms.filter(|ms| !offer.is_full && uptime_ms.saturating_sub(*ms) < COMPARE_DAYS_MS);
        if !older.is_empty() || compared_ms.is_none() {
            let Ok(Ok(_turn)) = timeout_at(Instant::now() + ROUND, self.turn.acquire()).await else { return Ok(false) };
            let deadline = Instant::now() + ROUND;
            if !self.fetch_writers(node, &older, deadline).await? {
                return Ok(false);
            }
            // The days come last, because the other node may seal a day while its raw sessions are being fetched.
            if compared_ms.is_none() && !self.fetch_days(node, deadline).await? {
                return Ok(false);
            }
        }
        let progress = Progress { version: offer.version, days_compared_ms: compared_ms.or(Some(uptime_ms)) };
        database.update(|state| {
            if state.inventory.generation() == generation {
                state.fetched.insert(node, progress);
            }
        });
        Ok(database.generation() == generation)
    }

    /// Returns false if the deadline passed before all offered records were fetched.
    async fn fetch_writers(
        &self,
        node: NodeId,
        offers: &[HistoryWriter],
        deadline: Instant,
    ) -> Result<bool, HistoryError> {
        let position = |writer| self.database.state(|state| state.inventory.position(writer));
        for offered in offers {
            while self.database.state(|state| state.inventory.lacks(offered)) {
                if Instant::now() >= deadline {
                    return Ok(false);
                }
                let before = position(offered.writer);
                let request = HistoryRecordsRequest { writer: offered.writer, after_seq: before.0 };
                let batch = self.call(node, Call::Records(request)).await?;
                // The other node deletes a writer once all of that writer's records have expired.
                if batch.is_empty() {
                    break;
                }
                self.database.write(move |writer| writer.apply(Batch::decode(&batch)?)).await?;
                if position(offered.writer) == before && self.database.state(|state| state.inventory.lacks(offered)) {
                    return Err(HistoryError::Malformed("it did not send the records that it offered".into()));
                }
            }
        }
        Ok(true)
    }

    /// Fetches the totals of days whose raw sessions `node` has deleted. Returns false if the deadline passed first.
    async fn fetch_days(&self, node: NodeId, deadline: Instant) -> Result<bool, HistoryError> {
        let offered = self.call(node, Call::SealedDays(HistorySealedDaysRequest {})).await?;
        let offered = HistorySealedDays::decode(&offered[..])?.days.into_iter();
        let offered: Vec<_> = offered
            .map(|day| SealedDay { start_ms: day.start_ms, end_ms: day.end_ms, listened_ms: day.listened_ms })
            .collect();
        let missing = self.database.write(move |writer| Ok(writer.reader()?.missing_days(&offered)?)).await?;
        let version = || self.database.state(|state| state.inventory.version());
        for day in missing {
            let (before, totals) = (version(), self.call(node, Call::DayTotals(day.start_ms)).await?);
            if !totals.is_empty() {
                self.database.write(move |writer| writer.import_day(&totals)).await?;
            }
            // Stop only after progress, because the next round would otherwise repeat this one.
            if Instant::now() >= deadline && version() != before {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
