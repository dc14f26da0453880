//! [`RaftHandle`], the interface between Raft and the rest of the node.

use std::{
    sync::{Arc, Mutex, Weak},
    time::{Duration, Instant},
};

use autoradio_machine::{Catalog, ClusterId, Command, LeaseId, LogIndex, Machine, NodeId, Settings};
use autoradio_placement::{leases::LeaseKeeper, settings::ClusterSettings};
use autoradio_runtime::backoff::Backoff;
use autoradio_store::{Consensus, ConsensusError, Identity, Proposed, RaftStatus, Space};
use autoradio_watched::{News, Watched};
use futures_util::future::BoxFuture;
use tokio::{sync::watch, time::timeout};

use super::{ClaimTable, Proposals, RaftError, TokenKeeper, forward, reads::Reads};
use crate::peer::Peers;

/// Timeout for a proposal or read on a LAN, after which its outcome is unknown. etcd allows 5 s plus an election.
pub const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Minimum and maximum backoff between attempts to reach a leader.
const RETRY: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(320));

/// How long to keep waiting for a response from a leader that has been replaced.
const LATE_ANSWER: Duration = Duration::from_millis(250);

/// Reads and changes the replicated state from any node, forwarding to the leader as needed. Cheap to clone.
#[derive(Clone)]
pub struct RaftHandle {
    inner: Arc<Inner>,
}

struct Inner {
    consensus: Consensus,
    identity: Identity,
    peers: Peers,
    catalog: watch::Receiver<Catalog>,
    claims: ClaimTable,
    lease: watch::Sender<Option<LeaseId>>,
    leases: Mutex<LeaseKeeper>,
    tokens: Mutex<TokenKeeper>,
    proposals: Proposals,
    reads: Reads,
    quota_bytes: u64,
    /// The cluster settings given in this node's options.
    given: Settings,
    /// When this handle was created, on the consensus clock.
    began_ms: u64,
}

/// The outcome of one attempt in a retry loop.
pub(super) enum Attempt<T> {
    /// The request succeeded.
    Done(T),
    /// The request had no effect and can be retried, possibly with another leader.
    Again,
}

impl RaftHandle {
    /// Creates the handle. It rejects proposals that would grow the store beyond `quota_bytes`.
    #[must_use]
    pub fn new(
        consensus: Consensus,
        identity: Identity,
        peers: Peers,
        claims: ClaimTable,
        quota_bytes: u64,
        given: Settings,
    ) -> Self {
        if consensus.is_upgraded_from_first_release {
            peers.exclude_earlier_releases();
        }
        let began_ms = consensus.now_ms();
        let inner = Arc::new_cyclic(|inner: &Weak<Inner>| {
            let handle = inner.clone();
            let reads = Reads::start(move || handle.upgrade().map(|inner| Self { inner }));
            Inner {
                consensus,
                identity,
                peers,
                catalog: claims.watch_catalog(),
                claims,
                lease: watch::Sender::new(None),
                leases: Mutex::default(),
                tokens: Mutex::default(),
                proposals: Proposals::default(),
                reads,
                quota_bytes,
                given,
                began_ms,
            }
        });
        Self { inner }
    }

    /// Proposes a command from any node and waits until it is applied **here**.
    ///
    /// An attempt that certainly had no effect is retried with the next leader, within [`PROPOSE_TIMEOUT`]. An attempt
    /// whose outcome is unknown is not retried.
    ///
    /// # Errors
    /// [`RaftError`].
    pub fn propose(&self, command: Command) -> BoxFuture<'_, Result<Proposed, RaftError>> {
        Box::pin(async move { self.propose_ref(&command).await })
    }

    /// Proposes a command that only this node, as leader, may decide. It is never forwarded to another leader.
    ///
    /// # Errors
    /// [`RaftError`]; `NotLeader` means that the command was certainly not applied.
    pub(super) async fn propose_as_leader(&self, command: Command) -> Result<Proposed, RaftError> {
        let pending = self.inner.proposals.begin();
        let proposed = self.inner.consensus.propose(&command, PROPOSE_TIMEOUT).await.map_err(RaftError::from);
        pending.end(proposed.as_ref().err());
        proposed
    }

    /// Like [`RaftHandle::propose`], but borrows the command so that the caller can retry it.
    pub(super) async fn propose_ref(&self, command: &Command) -> Result<Proposed, RaftError> {
        let pending = self.inner.proposals.begin();
        let proposed = self.propose_within_quota(command).await;
        pending.end(proposed.as_ref().err());
        proposed
    }

    async fn propose_within_quota(&self, command: &Command) -> Result<Proposed, RaftError> {
        self.admit(command).await?;
        self.propose_admitted(command).await
    }

    /// Like [`RaftHandle::propose`], but without the quota check.
    pub(super) async fn propose_admitted(&self, command: &Command) -> Result<Proposed, RaftError> {
        // If the leader is replaced before it responds, the outcome is unknown.
        let late = || Err(RaftError::LeaderReplaced);
        let proposed = self
            .with_leader(late, |leader, left| async move {
                if leader != self.node_id() {
                    return forward::propose(&self.inner.peers, &self.inner.consensus, leader, command, left).await;
                }
                match self.inner.consensus.propose(command, left).await {
                    Ok(proposed) => Ok(Attempt::Done(proposed)),
                    Err(ConsensusError::NotLeader { .. } | ConsensusError::NoQuorum) => Ok(Attempt::Again),
                    Err(error) => Err(error.into()),
                }
            })
            .await?;
        self.inner.consensus.wait_applied(proposed.index, PROPOSE_TIMEOUT).await?;
        Ok(proposed)
    }

    /// Waits until a read of this node's state is linearizable. Concurrent callers share one request to the leader.
    ///
    /// # Errors
    /// [`RaftError`].
    pub fn barrier(&self) -> BoxFuture<'_, Result<(), RaftError>> {
        Box::pin(async move { self.inner.reads.pass(self.peers().consensus_timeout(PROPOSE_TIMEOUT)).await })
    }

    /// Asks the leader for a read index, and waits until it is applied here.
    pub(super) async fn read_round(&self) -> Result<(), RaftError> {
        // A read changes nothing, so it can be retried with the next leader.
        let late = || Ok(Attempt::Again);
        let index = self
            .with_leader(late, |leader, left| async move {
                if leader != self.node_id() {
                    return forward::read_index(&self.inner.peers, leader, left).await;
                }
                match self.inner.consensus.read_index(left).await {
                    Ok(index) => Ok(Attempt::Done(index)),
                    // Retry after a timeout too, so that the caller gets the more informative `NoLeader`.
                    Err(ConsensusError::NotLeader { .. } | ConsensusError::NoQuorum | ConsensusError::Timeout(_)) => {
                        Ok(Attempt::Again)
                    }
                    Err(error) => Err(error.into()),
                }
            })
            .await?;
        Ok(self.inner.consensus.wait_applied(index, PROPOSE_TIMEOUT).await?)
    }

    /// Calls `attempt` with the current leader and the remaining time until it succeeds.
    /// `on_replaced` gives the outcome if the leader is replaced before it responds. This is needed because a network
    /// partition causes no error.
    pub(super) async fn with_leader<T, F>(
        &self,
        late: impl Fn() -> Result<Attempt<T>, RaftError>,
        attempt: impl Fn(NodeId, Duration) -> F,
    ) -> Result<T, RaftError>
    where
        F: Future<Output = Result<Attempt<T>, RaftError>>,
    {
        let deadline = Instant::now() + self.peers().consensus_timeout(PROPOSE_TIMEOUT);
        let mut backoff = Backoff::new(RETRY.0, RETRY.1);
        let mut leaders = self.inner.consensus.watch_leader();
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Err(RaftError::NoLeader);
            }
            leaders.mark_unchanged();
            let (leader, _, fatal) = self.inner.consensus.leadership();
            if let Some(reason) = fatal {
                return Err(ConsensusError::Stopped(reason).into());
            }
            if let Some(leader) = leader {
                let ended = tokio::select! {
                    ended = attempt(leader, left) => ended?,
                    () = self.replaced(leader) => late()?,
                };
                if let Attempt::Done(done) = ended {
                    return Ok(done);
                }
            }
            // Wait for a leader change or the backoff, whichever comes first. If the channel is closed, the deadline
            // ends the loop.
            let _news = timeout(backoff.step().min(left), leaders.changed()).await;
        }
    }

    /// Waits until `leader_id` has been replaced as leader, plus a grace period for a response in flight.
    /// Never returns if `leader_id` is this node, because a local request always completes.
    async fn replaced(&self, asked: NodeId) {
        if asked == self.node_id() {
            std::future::pending::<()>().await;
        }
        let mut leaders = self.inner.consensus.watch_leader();
        if leaders.until(|leader| leader.is_some_and(|leader| leader != asked)).await.is_err() {
            std::future::pending::<()>().await;
        }
        tokio::time::sleep(self.peers().request_timeout(asked, LATE_ANSWER)).await;
    }

    /// Proposes a command to the leader that the other members name. This is for a node that has changed its address,
    /// and so receives nothing from the leader.
    /// Does not wait until the command is applied locally.
    pub(crate) async fn propose_by_hearsay(&self, command: &Command) -> Result<(), RaftError> {
        let peers = &self.inner.peers;
        for node in peers.urls().into_keys() {
            let Some(leader) = forward::who_leads(peers, node).await.filter(|leader| *leader != self.node_id()) else {
                continue;
            };
            if let Attempt::Done(_) =
                forward::propose(peers, &self.inner.consensus, leader, command, PROPOSE_TIMEOUT).await?
            {
                return Ok(());
            }
        }
        Err(RaftError::NoLeader)
    }

    /// Counters of this node's pending and failed proposals.
    #[must_use]
    pub fn proposals(&self) -> &Proposals {
        &self.inner.proposals
    }

    /// Runs `f` on the local state, which may lag behind the leader. It blocks no writer, but slow work still belongs
    /// on a blocking thread.
    pub fn read<R>(&self, f: impl FnOnce(&Machine) -> R) -> R {
        self.inner.consensus.read(f)
    }

    /// This node's claims, and the stored catalog without any reported claims.
    #[must_use]
    pub fn claims(&self) -> &ClaimTable {
        &self.inner.claims
    }

    /// Whether this node knows a leader, which means that it reaches a majority.
    #[must_use]
    pub fn has_majority(&self) -> bool {
        self.inner.consensus.watch_leader().value().is_some()
    }

    /// The catalog as this node has applied it, with the claims that are in force, stored or not.
    #[must_use]
    pub fn catalog(&self) -> Catalog {
        self.inner.catalog.value()
    }

    /// Runs `f` on the catalog without cloning it, for per-request lookups. Catalog updates block until it returns.
    pub fn with_catalog<R>(&self, look: impl FnOnce(&Catalog) -> R) -> R {
        self.inner.catalog.look(look)
    }

    /// Subscribes to the catalog.
    #[must_use]
    pub fn watch_catalog(&self) -> watch::Receiver<Catalog> {
        self.inner.catalog.clone()
    }

    /// The current Raft status.
    #[must_use]
    pub fn status(&self) -> RaftStatus {
        self.inner.consensus.status()
    }

    /// The disk space available to this node.
    #[must_use]
    pub fn space(&self) -> Space {
        self.inner.consensus.space()
    }

    /// Subscribes to the Raft status.
    #[must_use]
    pub fn watch_status(&self) -> watch::Receiver<RaftStatus> {
        self.inner.consensus.watch_status()
    }

    /// The latest Raft term that this node has seen.
    #[must_use]
    pub fn term(&self) -> u64 {
        self.inner.consensus.leadership().1
    }

    /// Subscribes to the leader's id, as far as this node knows it.
    #[must_use]
    pub fn watch_leader(&self) -> watch::Receiver<Option<NodeId>> {
        self.inner.consensus.watch_leader()
    }

    /// Whether this node is the leader and has recently heard from a majority.
    #[must_use]
    pub fn leads(&self) -> bool {
        self.inner.consensus.leads()
    }

    /// Transfers leadership from this node to `target`, or to the best candidate. Returns the new leader.
    ///
    /// # Errors
    /// [`RaftError`].
    pub fn hand_over(&self, target: Option<NodeId>, limit: Duration) -> BoxFuture<'_, Result<NodeId, RaftError>> {
        Box::pin(async move { Ok(self.inner.consensus.hand_over(target, limit).await?) })
    }

    /// This node's id.
    #[must_use]
    pub fn node_id(&self) -> NodeId {
        self.inner.identity.node_id
    }

    /// Whether `node` was removed from both the member list and the Raft membership. Until then, its RPCs are still
    /// needed.
    #[must_use]
    pub fn is_gone(&self, node: NodeId) -> bool {
        let knows = || self.inner.consensus.watch_status().look(|status| status.addresses.contains_key(&node));
        self.read(|machine| machine.was_removed(node)) && !knows()
    }

    /// The cluster's id.
    #[must_use]
    pub fn cluster_id(&self) -> ClusterId {
        self.inner.identity.cluster_id
    }

    /// The lease to which this node's origins are attached. It stays alive while the node can reach the leader.
    /// `None` before there is a leader, and while an expired lease is being replaced.
    #[must_use]
    pub fn node_lease(&self) -> Option<LeaseId> {
        self.inner.lease.value()
    }

    /// Subscribes to [`RaftHandle::node_lease`]. A task that holds a claim must stop when its lease is lost.
    #[must_use]
    pub fn watch_node_lease(&self) -> watch::Receiver<Option<LeaseId>> {
        self.inner.lease.subscribe()
    }

    pub(super) fn set_node_lease(&self, lease: Option<LeaseId>) {
        self.inner.lease.send_if_modified(|old| std::mem::replace(old, lease) != lease);
    }

    /// The underlying Raft instance, for the peer service and the reconciler.
    #[must_use]
    pub fn consensus(&self) -> &Consensus {
        &self.inner.consensus
    }

    /// The lease timers. Never hold the guard across an await.
    pub(super) fn leases(&self) -> std::sync::MutexGuard<'_, LeaseKeeper> {
        self.inner.leases.lock().expect("the lease lock is not poisoned")
    }

    /// The token timers. Never hold the guard across an await.
    pub(super) fn tokens(&self) -> std::sync::MutexGuard<'_, TokenKeeper> {
        self.inner.tokens.lock().expect("the token lock is not poisoned")
    }

    /// The cluster settings currently in effect on this node.
    #[must_use]
    pub fn settings(&self) -> Arc<ClusterSettings> {
        Arc::new(ClusterSettings::of(&self.catalog().settings, &self.inner.given))
    }

    /// The cluster settings given in this node's options.
    #[must_use]
    pub fn given(&self) -> &Settings {
        &self.inner.given
    }

    pub(super) fn quota_bytes(&self) -> u64 {
        self.inner.quota_bytes
    }

    /// Connections to the other nodes.
    #[must_use]
    pub fn peers(&self) -> &Peers {
        &self.inner.peers
    }

    /// This node's uptime in milliseconds, on the consensus clock.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.inner.consensus.now_ms().saturating_sub(self.inner.began_ms)
    }

    /// Waits until this node has applied `index`.
    ///
    /// # Errors
    /// `Timeout`.
    pub async fn wait_applied(&self, index: LogIndex, timeout: Duration) -> Result<(), RaftError> {
        Ok(self.inner.consensus.wait_applied(index, timeout).await?)
    }
}

//~ LATE_ANSWER>LATE_RESPONSE_GRACE given>configured_settings began_ms>started_ms Again>Retry late>on_replaced left>remaining asked>leader_id propose_by_hearsay>propose_via_members look>f leads>is_leader hand_over>transfer_leadership is_gone>is_removed knows>in_raft_membership ended>outcome _news>_changed
