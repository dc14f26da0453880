//! Starts a [`Consensus`] and its background tasks, and shuts them down.

use std::{
    path::Path,
    sync::{Arc, Mutex},
    thread::JoinHandle,
    time::Duration,
};

use futures_util::future::BoxFuture;
use tokio_util::sync::CancellationToken;

use super::Consensus;
use crate::{
    ConsensusError, Identity, Observer, Options, Storage, StoreError, Transport, addresses,
    barrier::ReadBarrier,
    critical_tasks::CriticalTasks,
    disk_full_guard::FullPeers,
    disk_space::SpaceMonitor,
    election::Candidacy,
    erasure::Eraser,
    handover::TransferFlag,
    identity,
    lag::Lag,
    log::LogStore,
    network::Network,
    open::{self, NodeFolder},
    proposals::ProposalBatcher,
    quarantine,
    quorum::Quorum,
    rollback::{self, Floors, Rollback, RollbackState},
    rounds::{Rounds, stopped, with_timeout},
    snapshot::Snapshots,
    snapshot_fetch::{self, OutgoingSnapshot},
    snapshot_transfer::IncomingSnapshot,
    state::StateMachine,
    types::Raft,
    version_too_old::VersionGuard,
    votes::Votes,
};

/// How long shutdown waits for the flusher thread.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);
/// How often shutdown checks whether the flusher thread has exited.
const CLOSE_POLL_INTERVAL: Duration = Duration::from_millis(2);

/// The opened storage that a consensus runs on.
struct Parts {
    log: LogStore,
    state: StateMachine,
    snapshots: Snapshots,
    space: SpaceMonitor,
    rollback: Option<Rollback>,
    critical_tasks: CriticalTasks,
    flusher: Option<JoinHandle<()>>,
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
            let (log, snapshots, space, rollback, critical_tasks, flusher) = blocking(&dir, &identity, move || {
                let NodeFolder { storage, watermark, space, rollback, critical_tasks, flusher } =
                    open::folder(&open_options, &owner)?;
                let (log, snapshots) = open::logs(&open_options.dir, storage, Some(watermark), owner.node_id)?;
                Ok((log, snapshots, space, rollback, critical_tasks, flusher))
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
            // Not only after a fetch, because the process may have died between writing the snapshot and this step.
            if let Some(snapshot_end) = state.last_applied() {
                log.remove_superseded_tail(snapshot_end).await.map_err(|e| startup_error(&options.dir, &e))?;
            }
            let transfer_task = critical_tasks.register("the task that transfers leadership when the disk is full");
            let erasing = critical_tasks.register("the task that erases deleted file content");
            let eraser = Eraser::new(state.erasures(), log.clone(), &options);
            let saving = critical_tasks.register("the task that records a rollback");
            let parts = Parts { log, state, snapshots, space, rollback, critical_tasks, flusher: Some(flusher) };
            let consensus = Self::run(&options, &identity, transport, parts).await?;
            tokio::spawn(rollback::keep_saved(consensus.clone(), options.dir.clone(), rollback, saving));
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
            let parts = Parts { log, state, snapshots, space, rollback: None, critical_tasks, flusher: None };
            Self::run(&options, &identity, transport, parts).await
        })
    }

    async fn run(
        options: &Options,
        identity: &Identity,
        transport: Arc<dyn Transport>,
        parts: Parts,
    ) -> Result<Self, StoreError> {
        let Parts { log, mut state, snapshots, space, rollback, critical_tasks, flusher } = parts;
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
        let (outdated, floors) = (state.outdated.clone(), Floors::default());
        let quorum =
            Quorum::new(options, transport.clone(), log.last_ballot().map_err(|e| startup_error(&options.dir, &e))?);
        let network = Network {
            transport: transport.clone(),
            transfer_flag: transfer_flag.clone(),
            full_peers: full_peers.clone(),
            disk_waits: disk_waits.clone(),
            quorum: quorum.clone(),
            votes: votes.clone(),
            floors: floors.clone(),
            closing: closing.clone(),
        };
        let raft = Raft::new(identity.node_id, Arc::new(config), network, log, state)
            .await
            // The whole log was validated earlier, so this is a disk failure and not corruption.
            .map_err(|e| startup_error(&options.dir, &e))?;
        let open::StatusChannels { status, leader } =
            open::publish_status(&raft, applied.clone(), quorum.clone(), critical_tasks.clone());
        let (reads, writes) = (Rounds::new(&raft, &quorum), Rounds::new(&raft, &quorum));
        let barrier = ReadBarrier::start(critical_tasks.register("the read index task"), move || reads.clone().read());
        let writing = critical_tasks.register("the proposal batching task");
        let proposals =
            ProposalBatcher::start(writing, move |commands| writes.clone().write(last_proposal.clone(), commands));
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
            floors,
            rollback: RollbackState::new(rollback),
            lag: Lag::default(),
            disk_waits,
            log_end,
            applied,
            noticed_commit_index: Arc::default(),
            status,
            leader,
            snapshots,
            incoming_snapshot: IncomingSnapshot::default(),
            outgoing_snapshot: OutgoingSnapshot::default(),
            space,
            full_peers,
            closing,
            flusher,
        };
        let (heartbeat_task, election_task) =
            (critical_tasks.register("the heartbeat task"), critical_tasks.register("the election task"));
        tokio::spawn(heartbeat_task.run(consensus.clone().run_heartbeats(options.heartbeat)));
        tokio::spawn(election_task.run(consensus.clone().run_election_timer(options.seed)));
        Ok(consensus)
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
