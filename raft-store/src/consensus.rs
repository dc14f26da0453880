//! A node's consensus as the daemon uses it.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Arc, Mutex, atomic::AtomicU64},
    thread::JoinHandle,
    time::Duration,
};

use autoradio_machine::{Command, Level, LogIndex, Machine, NodeId, Response, Revision};
use autoradio_watched::{News, Watched};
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
    applied::Applied,
    barrier::Barrier,
    critical_tasks::CriticalTasks,
    disk_full_guard::FullPeers,
    disk_space::SpaceWatch,
    disk_waits::DiskWaits,
    election::Candidacy,
    erasure::Eraser,
    handover::Chosen,
    identity,
    log::{End, LogStore},
    network::Network,
    open::{self, Folder},
    proposals::{Place, Proposals},
    quarantine,
    quorum::Quorum,
    read_index::{read_round, stopped, within, write_round},
    shared::SharedMachine,
    snapshot::Snapshots,
    snapshot_fetch::{self, Giving},
    state::StateMachine,
    types::{Peer, TypeConfig, Vote},
    version_too_old::Outdated,
    votes::Votes,
};

/// How long a closing store is waited for.
const CLOSE_LIMIT: Duration = Duration::from_secs(3);
/// How often it is looked at meanwhile.
const CLOSE_LOOK: Duration = Duration::from_millis(2);
/// How long a snapshot is waited for before it is asked for again.
const SNAPSHOT_AGAIN: Duration = Duration::from_millis(500);
/// The largest command: etcd's 1.5 MiB for a request, and room for what encloses it.
const COMMAND_BYTES_MAX: usize = 2 * 1024 * 1024;

/// An applied proposal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposed {
    /// Where in the log it stands.
    pub index: LogIndex,
    /// The term of the leader that wrote it there.
    pub term: u64,
    /// The store's revision after it.
    pub revision: Revision,
    /// The machine's answer.
    pub response: Response,
}

/// A node's consensus: cheap to clone, all clones are one.
#[derive(Clone)]
pub struct Consensus {
    pub(crate) raft: Raft<TypeConfig>,
    machine: SharedMachine,
    barrier: Barrier,
    pub(crate) proposals: Proposals,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) chosen: Chosen,
    pub(crate) candidacy: Candidacy,
    pub(crate) outdated: Outdated,
    pub(crate) quorum: Quorum,
    pub(crate) votes: Votes,
    pub(crate) waits: DiskWaits,
    pub(crate) end: End,
    applied: Applied,
    /// The newest entry of which a notice of commit was taken in.
    pub(crate) noticed: Arc<AtomicU64>,
    /// The disk space that a partly received snapshot takes.
    pub(crate) received_bytes: Arc<AtomicU64>,
    status: watch::Receiver<RaftStatus>,
    pub(crate) leader: watch::Receiver<Option<NodeId>>,
    pub(crate) snapshots: Snapshots,
    pub(crate) giving: Giving,
    pub(crate) space: SpaceWatch,
    pub(crate) full_peers: FullPeers,
    /// Ends what runs beside openraft, and all calls.
    pub(crate) closing: CancellationToken,
    flusher: Arc<Mutex<Option<JoinHandle<()>>>>,
    /// Whether the first release used this folder before.
    pub is_upgraded_from_first_release: bool,
}

/// What was opened for a consensus to run on.
struct Parts {
    log: LogStore,
    state: StateMachine,
    snapshots: Snapshots,
    space: SpaceWatch,
    vitals: CriticalTasks,
    flusher: Option<JoinHandle<()>>,
}

impl std::fmt::Debug for Consensus {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Consensus").field("status", &self.status.value()).finish_non_exhaustive()
    }
}

impl Consensus {
    /// Reads the identity in `dir`, if there is one, without opening anything else.
    ///
    /// # Errors
    /// [`StoreError`].
    pub fn identity(dir: &Path) -> Result<Option<Identity>, StoreError> {
        identity::lives(dir)
    }

    /// Opens (or makes, with `identity`) the store in `options.dir` and starts the consensus.
    ///
    /// # Errors
    /// [`StoreError`]; `Damaged` where the folder has another identity.
    pub fn open(
        options: Options,
        identity: Identity,
        transport: Arc<dyn Transport>,
        observer: Arc<dyn Observer>,
    ) -> BoxFuture<'static, Result<Self, StoreError>> {
        Box::pin(async move {
            let dir = options.dir.clone();
            let (of, who) = (options.clone(), identity.clone());
            let (log, snapshots, space, vitals, flusher) = blocking(&dir, &identity, move || {
                let Folder { storage, witness, space, vitals, flusher } = open::folder(&of, &who)?;
                let (log, snapshots) = open::logs(&of.dir, storage, Some(witness), who.node_id)?;
                Ok((log, snapshots, space, vitals, flusher))
            })
            .await?;
            let read = || {
                let (dir, log, snapshots, observer) = (dir.clone(), log.clone(), snapshots.clone(), observer.clone());
                let outdated = Outdated::new(options.level);
                blocking(&options.dir, &identity, move || open::state(&dir, &log, &snapshots, observer, outdated))
            };
            let state = match read().await {
                Err(StoreError::SnapshotLost { dir, reason, at_least, .. }) => {
                    tracing::warn!(%reason, "asking the other nodes for a snapshot");
                    let mut nodes = addresses::read(&dir);
                    nodes.remove(&identity.node_id);
                    let fetched = snapshot_fetch::fetch(transport.as_ref(), &snapshots, &nodes, at_least).await;
                    let fetched = fetched.map_err(|asked| StoreError::SnapshotLost { dir, reason, at_least, asked })?;
                    snapshot_fetch::store(&snapshots, log.clone(), fetched).await?;
                    read().await?
                }
                state => state?,
            };
            let handing_on = vitals.hold("the task that hands on where the disk is full");
            let erasing = vitals.hold("the task that erases deleted file content");
            let eraser = Eraser::new(state.erasures(), log.clone(), &options);
            let parts = Parts { log, state, snapshots, space, vitals, flusher: Some(flusher) };
            let consensus = Self::run(&options, &identity, transport, parts).await?;
            addresses::keep(options.dir, consensus.watch_status());
            tokio::spawn(handing_on.around(consensus.clone().hand_on_when_full()));
            tokio::spawn(erasing.around(eraser.run(consensus.clone())));
            Ok(consensus)
        })
    }

    /// Starts the consensus on storage of the caller's, which has the identity's history or none; `options.dir` is
    /// only a name. For simulations: what a folder keeps is checked by [`Consensus::open`] alone.
    ///
    /// # Errors
    /// [`StoreError`].
    pub fn start(
        options: Options,
        identity: Identity,
        storage: Storage,
        transport: Arc<dyn Transport>,
        observer: Arc<dyn Observer>,
    ) -> BoxFuture<'static, Result<Self, StoreError>> {
        Box::pin(async move {
            let (log, snapshots) = open::logs(&options.dir, storage, None, identity.node_id)?;
            let state = open::state(&options.dir, &log, &snapshots, observer, Outdated::new(options.level))?;
            let (space, vitals) = (SpaceWatch::none(), CriticalTasks::default());
            let parts = Parts { log, state, snapshots, space, vitals, flusher: None };
            Self::run(&options, &identity, transport, parts).await
        })
    }

    async fn run(
        options: &Options,
        identity: &Identity,
        transport: Arc<dyn Transport>,
        parts: Parts,
    ) -> Result<Self, StoreError> {
        let Parts { log, mut state, snapshots, space, vitals, flusher } = parts;
        state.vital = Some(vitals.hold("the task that applies what is committed").may_end());
        let wrong = |e: &dyn std::fmt::Display| StoreError::Io {
            what: "checking the consensus' options".into(),
            source: std::io::Error::other(e.to_string()),
        };
        let config = open::config(options, identity).validate().map_err(|e| wrong(&e))?;
        let (machine, applied, chosen) = (state.machine(), state.reached(), Chosen::default());
        let (full_peers, closing) = (FullPeers::default(), CancellationToken::new());
        let (waits, fate, end, votes) = (log.waits(), log.fate(), log.end(), Votes::default());
        let (outdated, is_upgraded_from_first_release) = (state.outdated.clone(), log.is_upgraded_from_first_release());
        let quorum = Quorum::new(options, transport.clone(), log.voted().map_err(|e| unusable(&options.dir, &e))?);
        let network = Network {
            transport: transport.clone(),
            chosen: chosen.clone(),
            full_peers: full_peers.clone(),
            unsynced: log.unsynced(),
            waits: waits.clone(),
            quorum: quorum.clone(),
            votes: votes.clone(),
            closing: closing.clone(),
        };
        let raft = Raft::new(identity.node_id, Arc::new(config), network, log, state)
            .await
            // The log was read through before: this is the disk's failure.
            .map_err(|e| unusable(&options.dir, &e))?;
        let open::Followed { status, leader } =
            open::follow(raft.metrics(), applied.clone(), quorum.clone(), vitals.clone());
        let (reads, writes) = (raft.clone(), raft.clone());
        let barrier = Barrier::start(vitals.hold("the task that reads wait for"), move || read_round(reads.clone()));
        let writing = vitals.hold("the task that writes what is proposed");
        let proposals = Proposals::start(writing, move |commands| write_round(writes.clone(), fate.clone(), commands));
        let flusher = Arc::new(Mutex::new(flusher));
        let consensus = Self {
            raft,
            machine,
            barrier,
            proposals,
            transport,
            chosen,
            candidacy: Candidacy::default(),
            outdated,
            quorum,
            votes,
            waits,
            end,
            applied,
            noticed: Arc::default(),
            received_bytes: Arc::default(),
            status,
            leader,
            snapshots,
            giving: Giving::default(),
            space,
            full_peers,
            closing,
            flusher,
            is_upgraded_from_first_release,
        };
        let (pulse, stand) = (vitals.hold("the leader's pulse"), vitals.hold("the task that misses a leader"));
        tokio::spawn(pulse.around(consensus.clone().pulse(options.heartbeat)));
        tokio::spawn(stand.around(consensus.clone().stand_when_missed(options.seed)));
        Ok(consensus)
    }

    /// Makes a new cluster of these voters (id to peer address). Idempotent on a node that has a log already.
    ///
    /// # Errors
    /// [`ConsensusError`].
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

    /// Proposes a command on the leader and waits until it is applied here. Commands that wait together share an entry.
    ///
    /// # Errors
    /// [`ConsensusError`]; `NotLeader`, `NoQuorum` and `NoSpace` only where the command was surely not carried out.
    pub fn propose<'a>(
        &'a self,
        command: &'a Command,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Proposed, ConsensusError>> {
        Box::pin(async move {
            let command = Bytes::from(command.encode());
            if command.len() > COMMAND_BYTES_MAX {
                return Err(ConsensusError::TooLarge { bytes: command.len(), max: COMMAND_BYTES_MAX });
            }
            self.check_space()?;
            // openraft's leader that is cut off would go on filling its log with what it cannot commit.
            if self.with_status(|status| status.role) == Role::Leader && !self.leads() {
                return Err(ConsensusError::NoQuorum);
            }
            let (Place { index, term }, outcome) = self.proposals.propose(command, timeout).await?;
            Ok(Proposed { index, term, revision: outcome.revision, response: outcome.result? })
        })
    }

    /// On the leader: an index such that a read at a state that has applied it is linearizable.
    /// One round of heartbeats serves all callers that wait (one in flight, one queued).
    ///
    /// # Errors
    /// [`ConsensusError`].
    pub async fn read_index(&self, timeout: Duration) -> Result<LogIndex, ConsensusError> {
        self.barrier.pass(timeout).await
    }

    /// Waits until this node has applied `index`.
    ///
    /// # Errors
    /// `Timeout`, `Stopped`.
    pub async fn wait_applied(&self, index: LogIndex, timeout: Duration) -> Result<(), ConsensusError> {
        // Mostly it is already, and no timer is needed.
        if self.applied.index() >= index || within(timeout, self.applied.wait(index)).await? {
            return Ok(());
        }
        let fatal = self.with_status(|status| status.fatal.clone());
        Err(stopped(fatal.as_deref().unwrap_or("nothing is applied any more")))
    }

    /// The last entry that this node has applied.
    #[must_use]
    pub fn applied_index(&self) -> LogIndex {
        self.applied.index()
    }

    /// Looks at the state as it is here. Holds nobody up; what takes long belongs off the runtime's threads all the same.
    pub fn read<R>(&self, f: impl FnOnce(&Machine) -> R) -> R {
        self.machine.look(f)
    }

    /// The state as it is here: it stays as it is for whoever has it, and costs the others nothing.
    #[must_use]
    pub fn state(&self) -> Arc<Machine> {
        self.machine.now()
    }

    /// The newest feature level that this node follows.
    #[must_use]
    pub fn level_known(&self) -> Level {
        self.outdated.known
    }

    /// Why this node applies nothing more, where its program is too old for what the others do.
    #[must_use]
    pub fn outdated(&self) -> Option<&str> {
        self.outdated.get()
    }

    /// The status now.
    #[must_use]
    pub fn status(&self) -> RaftStatus {
        let now = RaftStatus::of(&self.raft.metrics().value(), &self.quorum);
        // What ended without a reason has none there.
        let over = self.with_status(|status| status.fatal.is_some().then(|| status.clone()));
        over.filter(|_| now.fatal.is_none()).unwrap_or(now)
    }

    /// Looks at the status as it was some milliseconds ago, without a copy of it; `f` must be short.
    pub(crate) fn with_status<R>(&self, f: impl FnOnce(&RaftStatus) -> R) -> R {
        self.status.look(f)
    }

    /// The last vote that this node gave, or has heard of.
    pub(crate) fn last_vote(&self) -> Vote {
        self.raft.metrics().look(|metrics| metrics.vote)
    }

    /// Waits for a status, of which each is looked at as it comes: one that is some milliseconds old may be from before this
    /// node led.
    pub(crate) async fn wait_for_status(
        &self,
        mut is_it: impl FnMut(&RaftStatus) -> bool,
    ) -> Result<RaftStatus, ConsensusError> {
        let mut metrics = self.raft.metrics();
        loop {
            let now = RaftStatus::of(&metrics.latest(), &self.quorum);
            if is_it(&now) {
                return Ok(now);
            }
            metrics.changed().await.map_err(stopped)?;
        }
    }

    /// The status as it changes, some milliseconds later (at least when role, leader, membership, applied index or `fatal`
    /// change).
    #[must_use]
    pub fn watch_status(&self) -> watch::Receiver<RaftStatus> {
        self.status.clone()
    }

    /// Answers an RPC of another node's consensus.
    ///
    /// # Errors
    /// `Stopped`, or a payload that cannot be read.
    pub fn handle(&self, kind: RpcKind, payload: Bytes) -> BoxFuture<'_, Result<Bytes, ConsensusError>> {
        Box::pin(async move {
            match kind {
                RpcKind::Append => self.append(&payload).await,
                RpcKind::Vote => self.vote(&payload, false).await,
                RpcKind::Snapshot => self.install(&payload).await,
                RpcKind::Fetch => self.give_snapshot(&payload).await,
                RpcKind::HandedVote => self.vote(&payload, true).await,
                RpcKind::TakeOver => self.take_over(&payload).await.map(|()| Bytes::new()),
                RpcKind::Pulse => self.pulsed(&payload),
                RpcKind::PreVote => self.pre_vote(&payload),
            }
        })
    }

    /// Writes a snapshot now and waits for it.
    ///
    /// # Errors
    /// [`ConsensusError`].
    pub fn snapshot_now(&self, timeout: Duration) -> BoxFuture<'_, Result<LogIndex, ConsensusError>> {
        Box::pin(async move {
            let want = self.status().applied_index;
            let written = async {
                let mut status = self.status.clone();
                loop {
                    // While an older one is being written, openraft passes over what it is asked for: it is asked again.
                    self.raft.trigger().snapshot().await.map_err(stopped)?;
                    let done = status.until(|status| status.snapshot_index >= want || status.fatal.is_some());
                    if let Ok(done) = tokio::time::timeout(SNAPSHOT_AGAIN, done).await {
                        let status = done.map_err(stopped)?;
                        return status.fatal.map_or(Ok(status.snapshot_index), |fatal| Err(stopped(fatal)));
                    }
                }
            };
            within(timeout, written).await?
        })
    }

    /// Stands for election now.
    pub(crate) async fn elect(&self) -> Result<(), ConsensusError> {
        self.raft.trigger().elect().await.map_err(stopped)
    }

    /// Stops, flushes and closes; the folder can be opened again when this returns.
    ///
    /// # Errors
    /// [`ConsensusError`].
    pub fn shutdown(&self) -> BoxFuture<'_, Result<(), ConsensusError>> {
        Box::pin(async move {
            self.closing.cancel();
            self.snapshots.close();
            self.raft.shutdown().await.map_err(stopped)?;
            let thread = self.flusher.lock().expect("nothing panics while it holds the handle").take();
            let Some(thread) = thread else { return Ok(()) };
            // The thread ends when openraft has let go of the log, and holds the last handle of the database. It is looked at, and not
            // waited for on a thread of the runtime's: sled may hang for good on a disk that failed, and the process must end.
            let ended = async {
                while !thread.is_finished() {
                    tokio::time::sleep(CLOSE_LOOK).await;
                }
            };
            within(CLOSE_LIMIT, ended).await?;
            thread.join().map_err(|_| stopped("the thread that syncs the log panicked"))
        })
    }
}

/// Does what may block; a panic there is damage that was not foreseen, and what is damaged is moved aside.
async fn blocking<T: Send + 'static>(
    dir: &Path,
    identity: &Identity,
    job: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> Result<T, StoreError> {
    tokio::task::spawn_blocking(job)
        .await
        .unwrap_or_else(|panic| Err(open::panicked(dir, &panic.to_string())))
        .map_err(|error| set_aside(dir, identity, error))
}

fn unusable(dir: &Path, error: &impl std::fmt::Display) -> StoreError {
    StoreError::Io {
        what: format!("starting with {}", dir.display()),
        source: std::io::Error::other(error.to_string()),
    }
}

/// What is damaged is moved aside, so that it is not rebuilt under the same id.
fn set_aside(dir: &Path, identity: &Identity, error: StoreError) -> StoreError {
    match error {
        StoreError::Damaged { reason, .. } => quarantine::move_aside(dir, identity, &reason),
        other => other,
    }
}

/// For `openraft::testing::Suite`, which is told only of the crate's inside.
#[cfg(test)]
mod tests;
