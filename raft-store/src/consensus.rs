//! [`Consensus`], the daemon's handle to its Raft node.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Arc, Mutex, atomic::AtomicU64},
    thread::JoinHandle,
    time::Duration,
};

use autoradio_machine::{Command, Level, LogIndex, Machine, NodeId, Response, Revision};
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use openraft::{
    Raft,
    error::{InitializeError, RaftError},
};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{
    ConsensusError, Identity, Observer, Options, RaftStatus, Role, RpcKind, Storage, StoreError, Transport, addresses,
    applied::AppliedIndex,
    barrier::ReadBarrier,
    critical_tasks::CriticalTasks,
    disk_full_guard::FullPeers,
    disk_space::SpaceMonitor,
    disk_waits::DiskWaits,
    election::Candidacy,
    erasure::Eraser,
    handover::TransferFlag,
    identity,
    log::{LogEnd, LogStore},
    network::Network,
    open::{self, NodeFolder},
    proposals::{LogPosition, ProposalBatcher},
    quarantine,
    quorum::Quorum,
    read_index::{read_round, stopped, with_timeout, write_round},
    shared::SharedMachine,
    snapshot::Snapshots,
    snapshot_fetch::{self, OutgoingSnapshot},
    state::StateMachine,
    types::{Peer, TypeConfig, Vote},
    version_too_old::VersionGuard,
    votes::Votes,
};

/// How long shutdown waits for the flusher thread.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);
/// How often shutdown checks whether the flusher thread has exited.
const CLOSE_POLL_INTERVAL: Duration = Duration::from_millis(2);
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
    pub(crate) raft: Raft<TypeConfig>,
    machine: SharedMachine,
    barrier: ReadBarrier,
    pub(crate) proposals: ProposalBatcher,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) transfer_flag: TransferFlag,
    pub(crate) candidacy: Candidacy,
    pub(crate) outdated: VersionGuard,
    pub(crate) quorum: Quorum,
    pub(crate) votes: Votes,
    pub(crate) disk_waits: DiskWaits,
    pub(crate) log_end: LogEnd,
    applied: AppliedIndex,
    /// The highest log index for which a commit notice was processed.
    pub(crate) noticed_commit_index: Arc<AtomicU64>,
    /// The disk space that a partly received snapshot takes.
    pub(crate) received_bytes: Arc<AtomicU64>,
    status: watch::Receiver<RaftStatus>,
    pub(crate) leader: watch::Receiver<Option<NodeId>>,
    pub(crate) snapshots: Snapshots,
    pub(crate) outgoing_snapshot: OutgoingSnapshot,
    pub(crate) space: SpaceMonitor,
    pub(crate) full_peers: FullPeers,
    /// Cancelled at shutdown. Stops the background tasks and all outgoing RPCs.
    pub(crate) closing: CancellationToken,
    flusher: Arc<Mutex<Option<JoinHandle<()>>>>,
    /// Whether this data folder was previously used by the first release of autoradio.
    pub is_upgraded_from_first_release: bool,
}

/// The opened storage that a consensus runs on.
struct Parts {
    log: LogStore,
    state: StateMachine,
    snapshots: Snapshots,
    space: SpaceMonitor,
    critical_tasks: CriticalTasks,
    flusher: Option<JoinHandle<()>>,
}

impl std::fmt::Debug for Consensus {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Consensus").field("status", &self.status.value()).finish_non_exhaustive()
    }
}

impl Consensus {
    /// Reads the identity in `dir`, if there is one, without opening anything else.
    pub fn identity(dir: &Path) -> Result<Option<Identity>, StoreError> {
        identity::load(dir)
    }

    /// Opens the store in `options.dir` and starts the consensus. A new store is created with `identity`.
    ///
    /// # Errors
    /// [`StoreError`], in particular `Foreign` if the folder belongs to another node.
    pub fn open(
        options: Options,
        identity: Identity,
        transport: Arc<dyn Transport>,
        observer: Arc<dyn Observer>,
    ) -> BoxFuture<'static, Result<Self, StoreError>> {
        Box::pin(async move {
            let dir = options.dir.clone();
            let (open_options, owner) = (options.clone(), identity.clone());
            let (log, snapshots, space, critical_tasks, flusher) = blocking(&dir, &identity, move || {
                let NodeFolder { storage, watermark, space, critical_tasks, flusher } =
                    open::folder(&open_options, &owner)?;
                let (log, snapshots) = open::logs(&open_options.dir, storage, Some(watermark), owner.node_id)?;
                Ok((log, snapshots, space, critical_tasks, flusher))
            })
            .await?;
            let read = || {
                let (dir, log, snapshots, observer) = (dir.clone(), log.clone(), snapshots.clone(), observer.clone());
                let outdated = VersionGuard::new(options.level);
                blocking(&options.dir, &identity, move || open::state(&dir, &log, &snapshots, observer, outdated))
            };
            let state = match read().await {
                Err(StoreError::SnapshotLost { dir, reason, at_least, .. }) => {
                    tracing::warn!(%reason, "fetching a snapshot from the other nodes");
                    let mut nodes = addresses::read(&dir);
                    nodes.remove(&identity.node_id);
                    let fetched = snapshot_fetch::fetch(transport.as_ref(), &snapshots, &nodes, at_least).await;
                    let fetched = fetched.map_err(|asked| StoreError::SnapshotLost { dir, reason, at_least, asked })?;
                    snapshot_fetch::store(&snapshots, log.clone(), fetched).await?;
                    read().await?
                }
                state => state?,
            };
            let transfer_task = critical_tasks.register("the task that transfers leadership when the disk is full");
            let erasing = critical_tasks.register("the task that erases deleted file content");
            let eraser = Eraser::new(state.erasures(), log.clone(), &options);
            let parts = Parts { log, state, snapshots, space, critical_tasks, flusher: Some(flusher) };
            let consensus = Self::run(&options, &identity, transport, parts).await?;
            addresses::spawn_writer(options.dir, consensus.watch_status());
            tokio::spawn(transfer_task.run(consensus.clone().transfer_leadership_when_full()));
            tokio::spawn(erasing.run(eraser.run(consensus.clone())));
            Ok(consensus)
        })
    }

    /// Starts the consensus on storage that the caller provides, for simulations. The storage must be empty or belong
    /// to `identity`. Unlike [`Consensus::open`], this function does not check that. `options.dir` is used only in
    /// messages.
    pub fn start(
        options: Options,
        identity: Identity,
        storage: Storage,
        transport: Arc<dyn Transport>,
        observer: Arc<dyn Observer>,
    ) -> BoxFuture<'static, Result<Self, StoreError>> {
        Box::pin(async move {
            let (log, snapshots) = open::logs(&options.dir, storage, None, identity.node_id)?;
            let state = open::state(&options.dir, &log, &snapshots, observer, VersionGuard::new(options.level))?;
            let (space, critical_tasks) = (SpaceMonitor::none(), CriticalTasks::default());
            let parts = Parts { log, state, snapshots, space, critical_tasks, flusher: None };
            Self::run(&options, &identity, transport, parts).await
        })
    }

    async fn run(
        options: &Options,
        identity: &Identity,
        transport: Arc<dyn Transport>,
        parts: Parts,
    ) -> Result<Self, StoreError> {
        let Parts { log, mut state, snapshots, space, critical_tasks, flusher } = parts;
        state.critical_task = Some(critical_tasks.register("the task that applies committed entries").may_end());
        let wrong = |e: &dyn std::fmt::Display| StoreError::Io {
            what: "validating the Raft options".into(),
            source: std::io::Error::other(e.to_string()),
        };
        let config = open::config(options, identity).validate().map_err(|e| wrong(&e))?;
        let (machine, applied, transfer_flag) = (state.machine(), state.applied_index(), TransferFlag::default());
        let (full_peers, closing) = (FullPeers::default(), CancellationToken::new());
        let (disk_waits, last_proposal, log_end, votes) =
            (log.waits(), log.last_proposal(), log.end(), Votes::default());
        let (outdated, is_upgraded_from_first_release) = (state.outdated.clone(), log.is_upgraded_from_first_release());
        let quorum =
            Quorum::new(options, transport.clone(), log.last_ballot().map_err(|e| startup_error(&options.dir, &e))?);
        let network = Network {
            transport: transport.clone(),
            transfer_flag: transfer_flag.clone(),
            full_peers: full_peers.clone(),
            unsynced: log.unsynced(),
            disk_waits: disk_waits.clone(),
            quorum: quorum.clone(),
            votes: votes.clone(),
            closing: closing.clone(),
        };
        let raft = Raft::new(identity.node_id, Arc::new(config), network, log, state)
            .await
            // The whole log was validated earlier, so this is a disk failure and not corruption.
            .map_err(|e| startup_error(&options.dir, &e))?;
        let open::StatusChannels { status, leader } =
            open::publish_status(raft.metrics(), applied.clone(), quorum.clone(), critical_tasks.clone());
        let (reads, writes) = (raft.clone(), raft.clone());
        let barrier =
            ReadBarrier::start(critical_tasks.register("the read index task"), move || read_round(reads.clone()));
        let writing = critical_tasks.register("the proposal batching task");
        let proposals = ProposalBatcher::start(writing, move |commands| {
            write_round(writes.clone(), last_proposal.clone(), commands)
        });
        let flusher = Arc::new(Mutex::new(flusher));
        let consensus = Self {
            raft,
            machine,
            barrier,
            proposals,
            transport,
            transfer_flag,
            candidacy: Candidacy::default(),
            outdated,
            quorum,
            votes,
            disk_waits,
            log_end,
            applied,
            noticed_commit_index: Arc::default(),
            received_bytes: Arc::default(),
            status,
            leader,
            snapshots,
            outgoing_snapshot: OutgoingSnapshot::default(),
            space,
            full_peers,
            closing,
            flusher,
            is_upgraded_from_first_release,
        };
        let (heartbeat_task, election_task) =
            (critical_tasks.register("the heartbeat task"), critical_tasks.register("the election task"));
        tokio::spawn(heartbeat_task.run(consensus.clone().run_heartbeats(options.heartbeat)));
        tokio::spawn(election_task.run(consensus.clone().run_election_timer(options.seed)));
        Ok(consensus)
    }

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
        let now = RaftStatus::from_metrics(&self.raft.metrics().value(), &self.quorum);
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

    /// The latest vote that this node has cast or seen.
    pub(crate) fn last_vote(&self) -> Vote {
        self.raft.metrics().with_value(|metrics| metrics.vote)
    }

    /// Waits until the status satisfies `predicate`. Reads openraft's metrics directly, because the published status
    /// lags and may predate this node's leadership.
    pub(crate) async fn wait_for_status(
        &self,
        mut predicate: impl FnMut(&RaftStatus) -> bool,
    ) -> Result<RaftStatus, ConsensusError> {
        let mut metrics = self.raft.metrics();
        loop {
            let now = RaftStatus::from_metrics(&metrics.latest(), &self.quorum);
            if predicate(&now) {
                return Ok(now);
            }
            metrics.changed().await.map_err(stopped)?;
        }
    }

    /// Subscribes to the Raft status, which is published with a delay of a few milliseconds. Every change of the role,
    /// leader, membership, applied index or `fatal` triggers an update. Other changes may also trigger one.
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
        self.raft.trigger().elect().await.map_err(stopped)
    }

    /// Stops the consensus, then flushes and closes the store. The folder can be opened again when this returns.
    pub fn shutdown(&self) -> BoxFuture<'_, Result<(), ConsensusError>> {
        Box::pin(async move {
            self.closing.cancel();
            self.snapshots.close();
            self.raft.shutdown().await.map_err(stopped)?;
            let thread = self.flusher.lock().expect("the flusher lock is not poisoned").take();
            let Some(thread) = thread else { return Ok(()) };
            // The flusher holds the last handle to the database, and exits once openraft has dropped the log. Poll it
            // instead of joining it on a runtime thread: sled may hang forever on a failed disk, and the process must
            // still be able to exit.
            let ended = async {
                while !thread.is_finished() {
                    tokio::time::sleep(CLOSE_POLL_INTERVAL).await;
                }
            };
            with_timeout(CLOSE_TIMEOUT, ended).await?;
            thread.join().map_err(|_| stopped("the thread that syncs the log panicked"))
        })
    }
}

/// Runs `job` on a blocking thread. A panic is treated as data corruption unless its message mentions an IO error. A
/// corrupt data folder is quarantined.
async fn blocking<T: Send + 'static>(
    dir: &Path,
    identity: &Identity,
    job: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> Result<T, StoreError> {
    tokio::task::spawn_blocking(job)
        .await
        .unwrap_or_else(|panic| Err(open::classify_panic(dir, &panic.to_string())))
        .map_err(|error| quarantine_if_damaged(dir, identity, error))
}

fn startup_error(dir: &Path, error: &impl std::fmt::Display) -> StoreError {
    StoreError::Io {
        what: format!("starting with {}", dir.display()),
        source: std::io::Error::other(error.to_string()),
    }
}

/// Quarantines the folder if `error` reports corruption, so that the store is not rebuilt under the same node id.
fn quarantine_if_damaged(dir: &Path, identity: &Identity, error: StoreError) -> StoreError {
    match error {
        StoreError::Damaged { reason, .. } => quarantine::move_aside(dir, identity, &reason),
        other => other,
    }
}

/// Runs `openraft::testing::Suite`, which needs the crate's private types.
#[cfg(test)]
mod tests;
