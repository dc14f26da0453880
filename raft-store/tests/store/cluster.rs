//! A test cluster whose nodes run in one process and talk over an in-memory network.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
    time::Duration,
};

use autoradio_launcher::{AsyncHosting, Hosting, deref_to};
use autoradio_machine::{Command, Event, LogIndex, Machine, NodeId, PutRequest, RangeRequest};
use autoradio_store::{
    BoxFuture, Consensus, ConsensusError, Identity, Observer, Options, ProposalResult, Role, RpcKind, StoreError,
    Transport, TransportError,
};
use bytes::Bytes;
use rustix::fs::{FlockOperation, flock};

pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);

/// An election timeout that a busy machine does not exceed, for tests that rely on the leader staying the same.
pub(crate) const STEADY_ELECTION: (Duration, Duration) = (Duration::from_millis(2_500), Duration::from_secs(3));

/// Polls `probe` until it returns a value, and panics on timeout.
pub(crate) async fn eventually<T>(what: &str, probe: impl AsyncFnMut() -> Option<T>) -> T {
    autoradio_launcher::eventually_within(what, TIMEOUT, probe).await
}

pub(crate) fn put(key: &str, value: &str) -> Command {
    Command::Put(PutRequest { key: key.to_owned().into(), value: value.to_owned().into(), ..PutRequest::default() })
}

#[derive(Default)]
struct Network {
    nodes: BTreeMap<NodeId, Consensus>,
    /// Nodes that can neither send nor receive requests.
    isolated: BTreeSet<NodeId>,
    /// Nodes that can send requests but not receive them.
    closed: BTreeSet<NodeId>,
    /// The transfer time per megabyte.
    megabyte: Duration,
    round_trip: Duration,
    /// RPCs of this kind are dropped.
    lost: Option<RpcKind>,
}

struct MemoryTransport {
    from: NodeId,
    network: Arc<Mutex<Network>>,
}

impl Transport for MemoryTransport {
    fn call(
        &self,
        target: NodeId,
        _addr: String,
        kind: RpcKind,
        payload: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Bytes, TransportError>> {
        Box::pin(async move {
            let (node, megabyte) = {
                let network = self.network.lock().unwrap();
                let cut = |id| network.isolated.contains(id);
                let open = !cut(&self.from)
                    && !cut(&target)
                    && !network.closed.contains(&target)
                    && network.lost != Some(kind);
                (network.nodes.get(&target).filter(|_| open).cloned(), network.megabyte)
            };
            let unreachable = |reason: String| TransportError::Unreachable { target, reason };
            let node = node.ok_or_else(|| unreachable("cut".into()))?;
            let transfer_time = megabyte * u32::try_from(payload.len() >> 10).unwrap() / 1_024;
            let one_way = self.round_trip(target) / 2;
            let answer = tokio::time::timeout(timeout, async {
                tokio::time::sleep(transfer_time + one_way).await;
                let answer = node.handle(kind, payload).await;
                if !one_way.is_zero() {
                    tokio::time::sleep(one_way).await;
                }
                answer
            });
            answer
                .await
                .map_err(|_| TransportError::Timeout { target, timeout })?
                .map_err(|e| unreachable(e.to_string()))
        })
    }

    fn round_trip(&self, _: NodeId) -> Duration {
        self.network.lock().unwrap().round_trip
    }
}

/// An observer that records events and snapshot restores.
#[derive(Default)]
pub(crate) struct RecordingObserver {
    pub(crate) events: Mutex<Vec<Event>>,
    pub(crate) restored: Mutex<Vec<LogIndex>>,
}

impl Observer for RecordingObserver {
    fn applied(&self, _: &Machine, _: LogIndex, events: &[Event]) {
        self.events.lock().unwrap().extend_from_slice(events);
    }
    fn restored(&self, _: &Machine, index: LogIndex) {
        self.restored.lock().unwrap().push(index);
    }
}

/// Hosts stores on an in-memory network. Their folders persist across restarts.
pub(crate) struct Stores {
    network: Arc<Mutex<Network>>,
    folder: std::path::PathBuf,
    _temporary: Option<tempfile::TempDir>,
    pub(crate) counters: BTreeMap<NodeId, Arc<RecordingObserver>>,
    snapshot_every: u64,
    pub(crate) cluster_id: u64,
    /// Adjusts the options of each node before it starts.
    pub(crate) adjust: fn(&mut Options),
    /// Folders for nodes that are not stored under the common folder.
    pub(crate) custom_folders: BTreeMap<NodeId, std::path::PathBuf>,
}

impl Hosting for Stores {
    type Id = NodeId;
    type Node = Consensus;

    /// A leader whose term is the highest among the reachable nodes. The nodes need not agree on it, because tests also
    /// run nodes that are not members or receive no requests.
    fn settled_leader(cluster: &autoradio_launcher::Cluster<Self>) -> Option<NodeId> {
        let reachable = || cluster.running_ids().filter(|id| cluster.is_reachable(*id));
        let leader = reachable().find(|id| cluster.handle(*id).status().role == Role::Leader)?;
        let term = cluster.handle(leader).status().term;
        reachable().all(|id| cluster.handle(id).status().term <= term).then_some(leader)
    }
}

impl AsyncHosting for Stores {
    const TIMEOUT: Duration = TIMEOUT;

    async fn start_node(&mut self, id: NodeId) -> Consensus {
        self.open(id).await.unwrap()
    }

    async fn stop_node(&self, id: NodeId, node: Consensus) {
        self.network.lock().unwrap().nodes.remove(&id);
        match node.shutdown().await {
            // The store only waits a few seconds for its last sync, which a busy machine may exceed.
            Err(ConsensusError::Timeout(_)) => self.wait_closed(id).await,
            closed => closed.unwrap(),
        }
    }
}

impl Stores {
    pub(crate) fn folder(&self, id: NodeId) -> std::path::PathBuf {
        self.custom_folders.get(&id).cloned().unwrap_or_else(|| self.folder.join(id.to_string()))
    }

    async fn open(&mut self, id: NodeId) -> Result<Consensus, StoreError> {
        let mut options = Options {
            heartbeat: Duration::from_millis(100),
            election: (Duration::from_millis(400), Duration::from_millis(800)),
            snapshot_every_entries: self.snapshot_every,
            keep_entries: self.snapshot_every / 2,
            ..Options::new(self.folder(id))
        };
        (self.adjust)(&mut options);
        let counter = Arc::new(RecordingObserver::default());
        let transport = Arc::new(MemoryTransport { from: id, network: self.network.clone() });
        let identity = Identity { cluster_id: self.cluster_id, node_id: id };
        let node = Consensus::open(options, identity, transport, counter.clone()).await?;
        self.counters.insert(id, counter);
        self.network.lock().unwrap().nodes.insert(id, node.clone());
        Ok(node)
    }

    /// Waits until sled has released its lock on a node's database.
    async fn wait_closed(&self, id: NodeId) {
        let database = std::fs::File::open(self.folder(id).join("log/db")).unwrap();
        eventually("the database is closed", || async { flock(&database, FlockOperation::NonBlockingLockShared).ok() })
            .await;
    }

    fn is_reachable(&self, id: NodeId) -> bool {
        !self.network.lock().unwrap().isolated.contains(&id)
    }
}

pub(crate) struct Cluster(autoradio_launcher::Cluster<Stores>);

deref_to!(Cluster, 0: autoradio_launcher::Cluster<Stores>);

impl Cluster {
    pub(crate) fn empty(snapshot_every: u64) -> Self {
        let temporary = tempfile::tempdir().unwrap();
        let mut cluster = Self::in_folder(temporary.path(), snapshot_every);
        cluster._temporary = Some(temporary);
        cluster
    }

    /// An empty cluster whose node folders are under `folder`, which outlives it.
    pub(crate) fn in_folder(folder: &std::path::Path, snapshot_every: u64) -> Self {
        Self(autoradio_launcher::Cluster::new(Stores {
            network: Arc::default(),
            folder: folder.to_owned(),
            _temporary: None,
            counters: BTreeMap::new(),
            snapshot_every,
            cluster_id: 7,
            adjust: |_| {},
            custom_folders: BTreeMap::new(),
        }))
    }

    /// Starts voters 1 to `voters` and waits for a leader, which stays until the test removes it.
    pub(crate) async fn of(voters: NodeId) -> Self {
        Self::with(voters, 5_000).await
    }

    /// Like `of`, with a snapshot after this many entries.
    pub(crate) async fn with(voters: NodeId, snapshot_every: u64) -> Self {
        let mut cluster = Self::empty(snapshot_every);
        if voters > 1 {
            cluster.adjust = |options| options.election = STEADY_ELECTION;
        }
        cluster.bootstrap(voters).await;
        cluster
    }

    /// Starts and bootstraps voters 1 to `voters`, and waits for a leader.
    pub(crate) async fn bootstrap(&mut self, voters: NodeId) {
        for id in 1..=voters {
            self.restart(id).await;
        }
        let all = (1..=voters).map(|id| (id, format!("http://host{id}:2380"))).collect();
        self.node(1).bootstrap(all).await.unwrap();
        // Until a node has seen a leader, it ignores the configured election timeout, and may depose the first leader.
        eventually("every voter to follow the leader", || async {
            let term = self.node(self.leader().await).status().term;
            (1..=voters).all(|id| self.node(id).status().applied_term == term).then_some(())
        })
        .await;
    }

    /// Starts a node, unless its store cannot be opened.
    pub(crate) async fn start(&mut self, id: NodeId) -> Result<(), StoreError> {
        let node = self.open(id).await?;
        self.insert(id, node);
        Ok(())
    }

    /// Shuts down a node whose consensus has already failed.
    pub(crate) async fn abandon(&mut self, id: NodeId) {
        self.network.lock().unwrap().nodes.remove(&id);
        // An error is expected, because the consensus has already stopped.
        drop(self.remove(id).shutdown().await);
    }

    pub(crate) fn isolate(&self, id: NodeId) {
        self.network.lock().unwrap().isolated.insert(id);
    }

    /// Blocks incoming requests to a node. Its own requests still succeed.
    pub(crate) fn block_incoming(&self, id: NodeId) {
        self.network.lock().unwrap().closed.insert(id);
    }

    /// Sets the transfer time per megabyte on all links.
    pub(crate) fn slow_down(&self, megabyte: Duration) {
        self.network.lock().unwrap().megabyte = megabyte;
    }

    pub(crate) fn set_round_trip(&self, round_trip: Duration) {
        self.network.lock().unwrap().round_trip = round_trip;
    }

    pub(crate) fn drop_rpcs(&self, kind: RpcKind) {
        self.network.lock().unwrap().lost = Some(kind);
    }

    pub(crate) fn heal(&self) {
        let mut network = self.network.lock().unwrap();
        network.isolated.clear();
        network.closed.clear();
        network.lost = None;
    }

    pub(crate) fn node(&self, id: NodeId) -> Consensus {
        self.handle(id).clone()
    }

    /// Puts a key on the current leader, retrying while there is none.
    pub(crate) async fn put(&self, key: &str, value: &str) -> ProposalResult {
        self.put_within(key, value, Duration::from_secs(2)).await
    }

    /// Like `put`, with this timeout for each attempt.
    pub(crate) async fn put_within(&self, key: &str, value: &str, timeout: Duration) -> ProposalResult {
        let command = put(key, value);
        eventually("a put", || async {
            let leader = self.leader().await;
            match self.node(leader).propose(&command, timeout).await {
                Ok(proposed) => Some(proposed),
                Err(ConsensusError::NotLeader { .. } | ConsensusError::NoQuorum | ConsensusError::Timeout(_)) => None,
                Err(error) => panic!("{error}"),
            }
        })
        .await
    }

    /// Gets a read index from this node. It retries, because one round can time out on a busy machine.
    pub(crate) async fn read_index(&self, id: NodeId) -> LogIndex {
        eventually("a read index", || async {
            match self.node(id).read_index(TIMEOUT).await {
                Err(ConsensusError::NoQuorum) => None,
                result => Some(result.unwrap()),
            }
        })
        .await
    }

    /// Puts each number below `count` into the same key, one after the other.
    pub(crate) async fn put_numbers(&self, key: &str, count: u32) {
        for number in 0..count {
            self.put(key, &number.to_string()).await;
        }
    }

    pub(crate) fn get(&self, id: NodeId, key: &str) -> Option<String> {
        let request = RangeRequest { key: key.to_owned().into(), ..RangeRequest::default() };
        let found = self.node(id).read(|machine| machine.range(&request)).unwrap();
        found.kvs.first().map(|kv| String::from_utf8_lossy(&kv.value).into_owned())
    }

    pub(crate) async fn wait_value(&self, id: NodeId, key: &str, value: &str) {
        eventually("the value to be replicated", || async { (self.get(id, key)? == value).then_some(()) }).await;
    }

    pub(crate) async fn wait_value_on_all(&self, key: &str, value: &str) {
        for id in self.running_ids() {
            self.wait_value(id, key, value).await;
        }
    }

    /// Waits until a node's observer has seen a snapshot past the index `beyond`. The observer may be notified after
    /// the new state becomes readable.
    pub(crate) async fn wait_restored(&self, id: NodeId, beyond: LogIndex) {
        let restored = || self.counters[&id].restored.lock().unwrap().iter().copied().find(|index| *index > beyond);
        eventually("a snapshot to be installed", || async { restored() }).await;
    }
}
