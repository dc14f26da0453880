//! [`RaftHandle`], the interface between Raft and the rest of the node.

use std::{
    sync::{Arc, Mutex, Weak},
    time::{Duration, Instant},
};

use autoradio_machine::{Catalog, ClusterId, Command, LeaseId, LogIndex, Machine, NodeId, Settings};
use autoradio_placement::{nodes::leases::LeaseTracker, settings::ClusterSettings};
use autoradio_runtime::backoff::Backoff;
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use autoradio_store::{Consensus, ConsensusError, DiskSpace, Identity, ProposalResult, RaftStatus};
use futures_util::future::BoxFuture;
use tokio::{sync::watch, time::timeout};

use super::{ClaimTable, ProposalCounters, RaftError, TokenTimers, forward, reads::ReadBatcher};
use crate::password::GuessLimiter;
use crate::{peer::Peers, trust::ClusterTime};

/// Timeout for a proposal or read on a LAN, after which its outcome is unknown. etcd allows 5 s plus an election.
pub const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Minimum and maximum backoff between attempts to reach a leader.
const RETRY: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(320));

/// How long to keep waiting for a response from a leader that has been replaced.
const LATE_RESPONSE_GRACE: Duration = Duration::from_millis(250);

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
    leases: Mutex<LeaseTracker>,
    tokens: Mutex<TokenTimers>,
    guesses: GuessLimiter,
    proposals: ProposalCounters,
    reads: ReadBatcher,
    quota_bytes: u64,
    /// The cluster settings given in this node's options.
    configured_settings: Settings,
    /// When this handle was created, on the consensus clock.
    started_ms: u64,
}

/// The outcome of one attempt in a retry loop.
pub(super) enum Attempt<T> {
    /// The request succeeded.
    Done(T),
    /// The request had no effect and can be retried, possibly with another leader.
    Retry,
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
        configured_settings: Settings,
    ) -> Self {
        let started_ms = consensus.now_ms();
        let inner = Arc::new_cyclic(|inner: &Weak<Inner>| {
            let handle = inner.clone();
            let reads = ReadBatcher::start(move || handle.upgrade().map(|inner| Self { inner }));
            Inner {
                consensus,
                identity,
                peers,
                catalog: claims.watch_catalog(),
                claims,
                lease: watch::Sender::new(None),
                leases: Mutex::default(),
                tokens: Mutex::default(),
                guesses: GuessLimiter::default(),
                proposals: ProposalCounters::default(),
                reads,
                quota_bytes,
                configured_settings,
                started_ms,
            }
        });
        Self { inner }
    }

    #[must_use]
    pub fn guesses(&self) -> &GuessLimiter {
        &self.inner.guesses
    }

    /// Proposes a command from any node and waits until this node has applied it.
    ///
    /// An attempt that certainly had no effect is retried with the next leader, within [`PROPOSE_TIMEOUT`]. An attempt
    /// whose outcome is unknown is not retried.
    pub fn propose(&self, command: Command) -> BoxFuture<'_, Result<ProposalResult, RaftError>> {
        Box::pin(async move { self.propose_ref(&command).await })
    }

    /// Proposes a command that only this node, as leader, may decide. It is never forwarded to another leader.
    ///
    /// # Errors
    /// [`RaftError`]; `NotLeader` means that the command was certainly not applied.
    pub(crate) async fn propose_as_leader(&self, command: Command) -> Result<ProposalResult, RaftError> {
        let pending = self.inner.proposals.begin();
        let proposed = self.inner.consensus.propose(&command, PROPOSE_TIMEOUT).await.map_err(RaftError::from);
        pending.end(proposed.as_ref().err());
        proposed
    }

    /// Like [`RaftHandle::propose`], but borrows the command so that the caller can retry it.
    pub(super) async fn propose_ref(&self, command: &Command) -> Result<ProposalResult, RaftError> {
        let pending = self.inner.proposals.begin();
        let proposed = self.propose_checked(command).await;
        pending.end(proposed.as_ref().err());
        proposed
    }

    async fn propose_checked(&self, command: &Command) -> Result<ProposalResult, RaftError> {
        self.await_minimum_level(command).await?;
        self.admit(command).await?;
        self.propose_admitted(command).await
    }

    /// Like [`RaftHandle::propose`], but without the checks of the feature level and the quota.
    pub(super) async fn propose_admitted(&self, command: &Command) -> Result<ProposalResult, RaftError> {
        // If the leader is replaced before it responds, the outcome is unknown.
        let on_replaced = || Err(RaftError::LeaderReplaced);
        let proposed = self
            .with_leader(on_replaced, |leader, remaining| async move {
                if leader != self.node_id() {
                    return forward::propose(&self.inner.peers, &self.inner.consensus, leader, command, remaining)
                        .await;
                }
                match self.inner.consensus.propose(command, remaining).await {
                    Ok(proposed) => Ok(Attempt::Done(proposed)),
                    Err(ConsensusError::NotLeader { .. } | ConsensusError::NoQuorum) => Ok(Attempt::Retry),
                    Err(error) => Err(error.into()),
                }
            })
            .await?;
        self.inner.consensus.wait_applied(proposed.index, PROPOSE_TIMEOUT).await?;
        Ok(proposed)
    }

    /// Waits until a read of this node's state is linearizable. Concurrent callers share one request to the leader.
    pub fn barrier(&self) -> BoxFuture<'_, Result<(), RaftError>> {
        Box::pin(async move { self.inner.reads.barrier(self.peers().consensus_timeout(PROPOSE_TIMEOUT)).await })
    }

    /// Asks the leader for a read index, and waits until it is applied here.
    pub(super) async fn read_round(&self) -> Result<(), RaftError> {
        // A read changes nothing, so it can be retried with the next leader.
        let on_replaced = || Ok(Attempt::Retry);
        let index = self
            .with_leader(on_replaced, |leader, remaining| async move {
                if leader != self.node_id() {
                    return forward::read_index(&self.inner.peers, leader, remaining).await;
                }
                match self.inner.consensus.read_index(remaining).await {
                    Ok(index) => Ok(Attempt::Done(index)),
                    // Retry after a timeout too, so that the caller gets the more informative `NoLeader`.
                    Err(ConsensusError::NotLeader { .. } | ConsensusError::NoQuorum | ConsensusError::Timeout(_)) => {
                        Ok(Attempt::Retry)
                    }
                    Err(error) => Err(error.into()),
                }
            })
            .await?;
        Ok(self.inner.consensus.wait_applied(index, PROPOSE_TIMEOUT).await?)
    }

    /// Calls `attempt` with the current leader and the remaining time, and retries until an attempt succeeds. If the
    /// leader is replaced before it responds, `on_replaced` provides the result. Otherwise a request to a leader behind
    /// a network partition would hang, because a partition produces no error.
    pub(super) async fn with_leader<T, F>(
        &self,
        on_replaced: impl Fn() -> Result<Attempt<T>, RaftError>,
        attempt: impl Fn(NodeId, Duration) -> F,
    ) -> Result<T, RaftError>
    where
        F: Future<Output = Result<Attempt<T>, RaftError>>,
    {
        let deadline = Instant::now() + self.peers().consensus_timeout(PROPOSE_TIMEOUT);
        let mut backoff = Backoff::new(RETRY.0, RETRY.1);
        let mut leaders = self.inner.consensus.watch_leader();
        loop {
            let remaining = deadline.saturating_duration_since(Instant::now());
            if remaining.is_zero() {
                return Err(RaftError::NoLeader);
            }
            leaders.mark_unchanged();
            let (leader, _, fatal) = self.inner.consensus.leadership();
            if let Some(reason) = fatal {
                return Err(ConsensusError::Stopped(reason).into());
            }
            if let Some(leader) = leader {
                let outcome = tokio::select! {
                    outcome = attempt(leader, remaining) => outcome?,
                    () = self.replaced(leader) => on_replaced()?,
                };
                if let Attempt::Done(done) = outcome {
                    return Ok(done);
                }
            }
            // Wait for a leader change or the backoff, whichever comes first. If the channel is closed, the deadline
            // ends the loop.
            let _changed = timeout(backoff.next_delay().min(remaining), leaders.changed()).await;
        }
    }

    /// Waits until `leader_id` has been replaced as leader, plus a grace period for a response in flight.
    /// Never returns if `leader_id` is this node, because a local request always completes.
    async fn replaced(&self, leader_id: NodeId) {
        if leader_id == self.node_id() {
            std::future::pending::<()>().await;
        }
        let mut leaders = self.inner.consensus.watch_leader();
        if leaders.until(|leader| leader.is_some_and(|leader| leader != leader_id)).await.is_err() {
            std::future::pending::<()>().await;
        }
        tokio::time::sleep(self.peers().request_timeout(leader_id, LATE_RESPONSE_GRACE)).await;
    }

    /// Asks the other members who the leader is, and proposes a command to that leader. A node needs this after its
    /// address has changed, because the leader's messages no longer reach it. Does not wait until the command is
    /// applied locally.
    pub(crate) async fn propose_via_members(&self, command: &Command) -> Result<(), RaftError> {
        let peers = &self.inner.peers;
        for node in peers.urls().into_keys() {
            let Some(leader) = forward::query_leader(peers, node).await.filter(|leader| *leader != self.node_id())
            else {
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
    pub fn proposals(&self) -> &ProposalCounters {
        &self.inner.proposals
    }

    /// Runs `f` on the local state, which may lag behind the leader. The read blocks no writer, but a slow `f` still
    /// belongs on a blocking thread.
    pub fn read<R>(&self, f: impl FnOnce(&Machine) -> R) -> R {
        self.inner.consensus.read(f)
    }

    /// The claim table. It holds this node's claims, and the catalog as stored, without the claims known only from load
    /// reports.
    #[must_use]
    pub fn claims(&self) -> &ClaimTable {
        &self.inner.claims
    }

    /// Whether this node knows a leader, which means that it reaches a majority.
    #[must_use]
    pub fn has_majority(&self) -> bool {
        self.inner.consensus.watch_leader().value().is_some()
    }

    /// This node's current catalog. It includes all claims that are in force, even those that have not been written to
    /// the store yet.
    #[must_use]
    pub fn catalog(&self) -> Catalog {
        self.inner.catalog.value()
    }

    /// Runs `f` on the catalog without cloning it, for per-request lookups. Catalog updates block until it returns.
    pub fn with_catalog<R>(&self, f: impl FnOnce(&Catalog) -> R) -> R {
        self.inner.catalog.with_value(f)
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
    pub fn space(&self) -> DiskSpace {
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

    /// Whether this node is the leader and has recently received responses from a majority.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.inner.consensus.leads()
    }

    /// Transfers leadership from this node to `target`, or to the best candidate. Returns the new leader.
    pub fn transfer_leadership(
        &self,
        target: Option<NodeId>,
        limit: Duration,
    ) -> BoxFuture<'_, Result<NodeId, RaftError>> {
        Box::pin(async move { Ok(self.inner.consensus.transfer_leadership(target, limit).await?) })
    }

    /// This node's id.
    #[must_use]
    pub fn node_id(&self) -> NodeId {
        self.inner.identity.node_id
    }

    /// Whether `node` was removed from both the member list and the Raft membership. Until the second removal is
    /// committed, Raft needs the node's RPCs.
    #[must_use]
    pub fn is_removed(&self, node: NodeId) -> bool {
        let in_raft_membership = || self.inner.consensus.watch_status().with_value(|status| status.has_member(node));
        self.read(|machine| machine.was_removed(node)) && !in_raft_membership()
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
    pub(super) fn leases(&self) -> std::sync::MutexGuard<'_, LeaseTracker> {
        self.inner.leases.lock().expect("the lease lock is not poisoned")
    }

    /// The token timers. Never hold the guard across an await.
    pub(super) fn tokens(&self) -> std::sync::MutexGuard<'_, TokenTimers> {
        self.inner.tokens.lock().expect("the token lock is not poisoned")
    }

    /// The cluster settings currently in effect on this node.
    #[must_use]
    pub fn settings(&self) -> Arc<ClusterSettings> {
        let catalog = self.catalog();
        let settings = ClusterSettings::of(&catalog.settings, &self.inner.configured_settings);
        Arc::new(ClusterSettings { zone_rules: catalog.zone_rules, ..settings })
    }

    /// A log field for a source's address or user agent. It is left out unless `log-source-addresses` is set.
    #[must_use]
    pub fn source_detail<T: std::fmt::Display>(&self, detail: T) -> Option<tracing::field::DisplayValue<T>> {
        self.settings().log_source_addresses.then(|| tracing::field::display(detail))
    }

    /// The cluster settings given in this node's options.
    #[must_use]
    pub fn configured_settings(&self) -> &Settings {
        &self.inner.configured_settings
    }

    pub(super) fn quota_bytes(&self) -> u64 {
        self.inner.quota_bytes
    }

    /// The time that all nodes share.
    #[must_use]
    pub fn clock(&self) -> &ClusterTime {
        self.inner.peers.keyring().time()
    }

    /// Connections to the other nodes.
    #[must_use]
    pub fn peers(&self) -> &Peers {
        &self.inner.peers
    }

    /// This node's uptime in milliseconds, on the consensus clock.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.inner.consensus.now_ms().saturating_sub(self.inner.started_ms)
    }

    /// Waits until this node has applied `index`.
    ///
    /// # Errors
    /// `Timeout`.
    pub async fn wait_applied(&self, index: LogIndex, timeout: Duration) -> Result<(), RaftError> {
        Ok(self.inner.consensus.wait_applied(index, timeout).await?)
    }
}
