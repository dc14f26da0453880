//! [`Consensus`], the daemon's handle to its Raft node.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, atomic::AtomicU64},
    thread::JoinHandle,
    time::Duration,
};

use autoradio_machine::{Command, Level, LogIndex, Machine, NodeId, Response, Revision};
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use openraft::errors::{InitializeError, RaftError};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{
    ConsensusError, RaftStatus, Role, RpcKind, Transport,
    applied::AppliedIndex,
    barrier::ReadBarrier,
    disk_full_guard::FullPeers,
    disk_space::SpaceMonitor,
    disk_waits::DiskWaits,
    election::Candidacy,
    handover::TransferFlag,
    lag::Lag,
    log::LogEnd,
    metrics::MetricsWatch,
    network::RPC_TIMEOUT_MAX,
    proposals::{LogPosition, ProposalBatcher},
    quorum::Quorum,
    rollback::{Floors, RollbackState},
    rounds::{stopped, with_timeout},
    shared::SharedMachine,
    snapshot::Snapshots,
    snapshot_fetch::OutgoingSnapshot,
    snapshot_transfer::IncomingSnapshot,
    types::{Peer, Raft, Vote},
    version_too_old::VersionGuard,
    votes::Votes,
};

mod lifecycle;

/// How long to wait for a snapshot before triggering it again.
const SNAPSHOT_RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// The largest command: etcd's request limit of 1.5 MiB, plus room for the envelope.
const COMMAND_BYTES_MAX: usize = 2 * 1024 * 1024;

/// The result of a proposal that was committed and applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProposalResult {
    /// The log index of the entry that contains the command.
    pub index: LogIndex,
    /// The term of the leader that appended the entry.
    pub term: u64,
    /// The store's revision after the command.
    pub revision: Revision,
    /// The state machine's response.
    pub response: Response,
}

/// A handle to this node's Raft instance. Clones are cheap and share the same instance.
#[derive(Clone)]
pub struct Consensus {
    pub(crate) raft: Raft,
    machine: SharedMachine,
    barrier: ReadBarrier,
    pub(crate) proposals: ProposalBatcher,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) transfer_flag: TransferFlag,
    pub(crate) candidacy: Candidacy,
    pub(crate) outdated: VersionGuard,
    pub(crate) quorum: Quorum,
    pub(crate) votes: Votes,
    pub(crate) floors: Floors,
    pub(crate) rollback: RollbackState,
    pub(crate) lag: Lag,
    pub(crate) disk_waits: DiskWaits,
    pub(crate) log_end: LogEnd,
    applied: AppliedIndex,
    /// The highest log index for which a commit notice was processed.
    pub(crate) noticed_commit_index: Arc<AtomicU64>,
    status: watch::Receiver<RaftStatus>,
    pub(crate) leader: watch::Receiver<Option<NodeId>>,
    pub(crate) snapshots: Snapshots,
    pub(crate) incoming_snapshot: IncomingSnapshot,
    pub(crate) outgoing_snapshot: OutgoingSnapshot,
    pub(crate) space: SpaceMonitor,
    pub(crate) full_peers: FullPeers,
    /// Cancelled at shutdown. Stops the background tasks and all outgoing RPCs.
    pub(crate) closing: CancellationToken,
    flusher: Arc<Mutex<Option<JoinHandle<()>>>>,
}

impl std::fmt::Debug for Consensus {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Consensus").field("status", &self.status.value()).finish_non_exhaustive()
    }
}

impl Consensus {
    /// Initializes a new cluster with these voters (node id to peer address). Does nothing if the node already has a
    /// log.
    pub fn bootstrap(&self, voters: BTreeMap<NodeId, String>) -> BoxFuture<'_, Result<(), ConsensusError>> {
        Box::pin(async move {
            let voters: BTreeMap<_, _> = voters.into_iter().map(|(id, addr)| (id, Peer { addr })).collect();
            match self.raft.initialize(voters).await {
                Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
                Err(RaftError::APIError(error)) => Err(ConsensusError::Membership(error.to_string())),
                Err(RaftError::Fatal(fatal)) => Err(stopped(fatal)),
            }
        })
    }

    /// Proposes a command on the leader and waits until it is applied locally. Concurrent commands share a log entry.
    ///
    /// # Errors
    /// [`ConsensusError`]. `NotLeader`, `NoQuorum` and `NoSpace` guarantee that the command was not applied.
    pub fn propose<'a>(
        &'a self,
        command: &'a Command,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<ProposalResult, ConsensusError>> {
        Box::pin(async move {
            let command = Bytes::from(command.encode());
            if command.len() > COMMAND_BYTES_MAX {
                return Err(ConsensusError::TooLarge { bytes: command.len(), max: COMMAND_BYTES_MAX });
            }
            self.check_space()?;
            // Reject the proposal if this leader has lost its majority. openraft would keep appending entries that it
            // cannot commit.
            if self.with_status(|status| status.role) == Role::Leader && !self.leads() {
                return Err(ConsensusError::NoQuorum);
            }
            let (LogPosition { index, term }, outcome) = self.proposals.propose(command, timeout).await?;
            Ok(ProposalResult { index, term, revision: outcome.revision, response: outcome.result? })
        })
    }

    /// On the leader: returns the read index. A read is linearizable once the local state has applied that index.
    /// Concurrent callers share heartbeat rounds: at most one round is in flight, and one more is queued.
    pub async fn read_index(&self, timeout: Duration) -> Result<LogIndex, ConsensusError> {
        self.barrier.read_index(timeout).await
    }

    /// Waits until this node has applied `index`.
    ///
    /// # Errors
    /// `Timeout`, `Stopped`.
    pub async fn wait_applied(&self, index: LogIndex, timeout: Duration) -> Result<(), ConsensusError> {
        // Check the applied index first. Usually `index` is already applied, and no timer needs to be created.
        if self.applied.index() >= index || with_timeout(timeout, self.applied.wait(index)).await? {
            return Ok(());
        }
        let fatal = self.with_status(|status| status.fatal.clone());
        Err(stopped(fatal.as_deref().unwrap_or("this node no longer applies log entries")))
    }

    /// The last entry that this node has applied.
    #[must_use]
    pub fn applied_index(&self) -> LogIndex {
        self.applied.index()
    }

    /// Calls `f` with the local state. Takes no lock, but a slow `f` should still run on a blocking thread.
    pub fn read<R>(&self, f: impl FnOnce(&Machine) -> R) -> R {
        self.machine.with(f)
    }

    /// Returns an immutable snapshot of the local state. Holding it blocks neither readers nor writers.
    #[must_use]
    pub fn state(&self) -> Arc<Machine> {
        self.machine.current()
    }

    /// The highest feature level that this node supports.
    #[must_use]
    pub fn supported_level(&self) -> Level {
        self.outdated.known
    }

    /// If this node has stopped applying entries because its version is too old for the cluster, returns the
    /// explanation.
    #[must_use]
    pub fn outdated(&self) -> Option<&str> {
        self.outdated.get()
    }

    /// The current status.
    #[must_use]
    pub fn status(&self) -> RaftStatus {
        let now = RaftStatus::from_metrics(&MetricsWatch::of(&self.raft).latest(), &self.quorum);
        // Use the published status if only that status has a fatal error. openraft's metrics show no error after a
        // panic or the exit of a critical task.
        let over = self.with_status(|status| status.fatal.is_some().then(|| status.clone()));
        over.filter(|_| now.fatal.is_none()).unwrap_or(now)
    }

    /// Calls `f` with the published status, without cloning it. That status may be a few milliseconds old. `f` must be
    /// quick.
    pub(crate) fn with_status<R>(&self, f: impl FnOnce(&RaftStatus) -> R) -> R {
        self.status.with_value(f)
    }

    /// Waits until this node is no longer both the leader and the only member, or until Raft stops.
    pub(crate) async fn rest_while_alone(&self) {
        if self.with_status(RaftStatus::leads_alone) {
            // An error means that the consensus has stopped, which the caller's loop notices.
            drop(self.closing.run_until_cancelled(self.watch_status().until(|now| !now.leads_alone())).await);
        }
    }

    /// The latest vote that this node has persisted.
    pub(crate) fn last_vote(&self) -> Vote {
        MetricsWatch::of(&self.raft).with_value(|metrics| metrics.vote)
    }

    /// The latest vote that this node has cast or seen, even if it is not persisted yet.
    pub(crate) async fn current_vote(&self) -> Result<Vote, ConsensusError> {
        with_timeout(RPC_TIMEOUT_MAX, self.raft.with_raft_state(|state| *state.vote_ref())).await?.map_err(stopped)
    }

    /// Waits until the status satisfies `predicate`. Reads openraft's metrics directly, because the published status
    /// lags and may predate this node's leadership.
    pub(crate) async fn wait_for_status(
        &self,
        mut predicate: impl FnMut(&RaftStatus) -> bool,
    ) -> Result<RaftStatus, ConsensusError> {
        let mut metrics = MetricsWatch::of(&self.raft);
        loop {
            let now = RaftStatus::from_metrics(&metrics.latest(), &self.quorum);
            if predicate(&now) {
                return Ok(now);
            }
            metrics.changed().await?;
        }
    }

    /// Subscribes to the Raft status, which is published with a delay of a few milliseconds. Every change of the role,
    /// leader, membership, applied index or `fatal` triggers an update. During a run of writes, the indexes lag by up to
    /// 55 ms.
    #[must_use]
    pub fn watch_status(&self) -> watch::Receiver<RaftStatus> {
        self.status.clone()
    }

    /// Handles a Raft RPC from another node and returns the encoded response.
    ///
    /// # Errors
    /// `Stopped` if the consensus has stopped or the payload cannot be decoded.
    pub fn handle(&self, kind: RpcKind, payload: Bytes) -> BoxFuture<'_, Result<Bytes, ConsensusError>> {
        Box::pin(async move {
            match kind {
                RpcKind::Append => self.handle_append(&payload).await,
                RpcKind::Vote => self.handle_vote(&payload, false).await,
                RpcKind::Snapshot => self.handle_snapshot_chunk(&payload).await,
                RpcKind::Fetch => self.handle_fetch(&payload).await,
                RpcKind::TransferVote => self.handle_vote(&payload, true).await,
                RpcKind::TakeOver => self.handle_take_over(&payload).await.map(|()| Bytes::new()),
                RpcKind::Heartbeat => self.handle_heartbeat(&payload),
                RpcKind::PreVote => self.handle_pre_vote(&payload),
            }
        })
    }

    /// Writes a snapshot now and waits for it.
    pub fn snapshot_now(&self, timeout: Duration) -> BoxFuture<'_, Result<LogIndex, ConsensusError>> {
        Box::pin(async move {
            let want = self.status().applied_index;
            let written = async {
                let mut status = self.status.clone();
                loop {
                    // openraft ignores the trigger while it is still writing an older snapshot, so repeat it.
                    self.raft.trigger().snapshot().await.map_err(stopped)?;
                    let done = status.until(|status| status.snapshot_index >= want || status.fatal.is_some());
                    if let Ok(done) = tokio::time::timeout(SNAPSHOT_RETRY_INTERVAL, done).await {
                        let status = done.map_err(stopped)?;
                        return status.fatal.map_or(Ok(status.snapshot_index), |fatal| Err(stopped(fatal)));
                    }
                }
            };
            with_timeout(timeout, written).await?
        })
    }

    /// Starts an election now, without a pre-vote.
    pub(crate) async fn elect(&self) -> Result<(), ConsensusError> {
        self.raft.trigger().elect(false).await.map_err(stopped)
    }
}

/// Runs openraft's storage tests, which need the crate's private types.
#[cfg(test)]
mod tests;
