//! Clusters in this process: temporary folders, free loopback ports, no Icecast, no DNS.

use std::{net::Ipv4Addr, path::Path, time::Duration};

use autoradio_launcher::{AsyncHosting, DaemonHosting, Hosting, NodeView, deref_to, eventually_within, voters_among};
pub(crate) use autoradio_launcher::{free_addr, free_port_pair};
use autoradio_machine::{Command, PutRequest, RangeRequest, Setting, Settings};
use autoradio_node::{
    config::{ClientTls, ClusterState, Config, ProgramMode, StorageConfig},
    context::Context,
    daemon::{Node, Start},
};
use autoradio_placement::status::data_copies::data_copies;
use autoradio_runtime::open_files::ConnectionLimits;
use tempfile::TempDir;

use crate::connection::{connect, until_closed};

/// The timeout of a request or a read. It is generous even for a busy machine.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(20);

/// The daemon's program.
pub(crate) const NODE: &str = env!("CARGO_BIN_EXE_autoradio-node");

/// A node's configuration with its data below `dir`.
pub(crate) fn config(dir: &Path, name: &str) -> Config {
    let (peer, client) = (free_addr(), free_addr());
    Config {
        name: name.into(),
        data_dir: dir.join(name),
        given: Settings::from([(Setting::Hold, "5s".into())]),
        peer_listen: vec![peer],
        client_listen: vec![client],
        peer_urls: vec![format!("http://{peer}")],
        client_urls: vec![format!("http://{client}")],
        initial_cluster: vec![],
        initial_cluster_state: ClusterState::New,
        initial_cluster_token: "test".into(),
        auth_token_ttl: Duration::from_secs(300),
        https: Default::default(),
        http_listen: vec![free_addr()],
        dns_rate_limit_per_s: autoradio_dns::DEFAULT_RATE_PER_S,
        rtmp_listen: Vec::new(),
        dns_listen: vec![],
        icecast: ProgramMode::Off,
        liquidsoap: ProgramMode::Off,
        transcoder: Default::default(),
        icecast_proxy: true,
        icecast_listen: free_addr(),
        admin_socket: None,
        public_ips: vec![Ipv4Addr::LOCALHOST.into()],
        max_clients: 1_000,
        trusted_proxies: vec![],
        // A node gives its own process no rights, and the tests run in that process.
        trusted_networks: vec!["127.0.0.0/8".parse().expect("a network")],
        places: ConnectionLimits::default(),
        bwlimit_mbit_per_s: 100,
        buffer_memory_mib: 512,
        detected: Default::default(),
        heartbeat: Duration::from_millis(100),
        election: (Duration::from_millis(500), Duration::from_millis(1_000)),
        level: autoradio_machine::Level::LATEST,
        keeping: StorageConfig::default(),
        reporting: Default::default(),
        client_tls: ClientTls::default(),
    }
}

/// Like [`config`], with an admin socket in `dir`.
pub(crate) fn config_with_socket(dir: &Path, name: &str) -> Config {
    Config { admin_socket: Some(dir.join(format!("{name}.sock"))), ..config(dir, name) }
}

/// Polls until `check` returns a value, and returns that value. It waits longer than [`TIMEOUT`], because some
/// checks depend on ffmpeg, which runs at a low priority.
pub(crate) async fn eventually<T>(what: &str, check: impl AsyncFnMut() -> Option<T>) -> T {
    eventually_within(what, autoradio_launcher::TIMEOUT, check).await
}

/// Hosts nodes in this process.
pub(crate) struct InProcess {
    pub(crate) configs: Vec<Config>,
    dir: TempDir,
}

impl Hosting for InProcess {
    type Id = usize;
    type Node = Node;

    fn settled_leader(cluster: &autoradio_launcher::Cluster<Self>) -> Option<usize> {
        let raft = |index| &cluster.handle(index).context().raft;
        let index_of = |id| cluster.running_ids().find(|&index| raft(index).node_id() == id);
        cluster.named_by_all(|index| index_of(raft(index).status().leader?))
    }
}

impl DaemonHosting for InProcess {
    fn view(cluster: &autoradio_launcher::Cluster<Self>, index: usize) -> Option<NodeView<usize>> {
        let context = cluster.handle(index).context();
        let revision = context.raft.catalog().revision;
        // The view follows the store with a delay.
        let view = Some(context.view.now()).filter(|view| view.catalog.revision >= revision)?;
        let report = |other| {
            let load = &view.loads.get(&cluster.handle(other).context().raft.node_id())?.load;
            load.ready.then_some((other, load.sequence))
        };
        Some(NodeView {
            revision,
            has_quorum: view.quorum,
            reports: cluster.running_ids().filter_map(report).collect(),
            copies: data_copies(&view).iter().map(|data| (data.copies.unwrap_or(0), data.wanted)).collect(),
        })
    }
}

impl AsyncHosting for InProcess {
    const TIMEOUT: Duration = TIMEOUT;

    async fn start_node(&mut self, index: usize) -> Node {
        Node::start(self.configs[index].clone()).await.expect("the node starts again")
    }

    async fn stop_node(&self, _: usize, node: Node) {
        node.stop().await;
    }
}

/// A cluster of nodes `n0`, `n1`, … in this process.
pub(crate) struct Cluster(autoradio_launcher::Cluster<InProcess>);

deref_to!(Cluster, 0: autoradio_launcher::Cluster<InProcess>);

impl Cluster {
    /// Creates a cluster of `count` nodes: the first node with `init`, the others with `join`.
    pub(crate) async fn start(count: usize) -> Self {
        Self::start_with(count, |_, _| {}).await
    }

    /// Like `start`, with an election timeout that is longer than [`TIMEOUT`]. The leader then changes only through a
    /// transfer, even on a busy machine.
    pub(crate) async fn start_without_elections(count: usize) -> Self {
        Self::start_with(count, |_, config| config.election = (TIMEOUT * 2, TIMEOUT * 2 + config.election.1)).await
    }

    /// Like `start`, but calls `change` on each node's configuration first.
    pub(crate) async fn start_with(count: usize, change: impl Fn(usize, &mut Config)) -> Self {
        let dir = tempfile::tempdir().expect("a temporary folder can be made");
        let mut cluster = Self(autoradio_launcher::Cluster::new(InProcess { configs: vec![], dir }));
        for index in 0..count {
            let mut config = config(cluster.dir.path(), &format!("n{index}"));
            change(index, &mut config);
            let start = if index == 0 { Start::Init } else { invite(cluster.context(0)).await };
            let node = Node::start_as(config.clone(), start).await.expect("the node starts");
            cluster.configs.push(config);
            cluster.insert(index, node);
            let is_ready = async || cluster.is_ready(index + 1).then_some(());
            eventually_within("all nodes are ready", autoradio_launcher::TIMEOUT, is_ready).await;
        }
        cluster
    }

    fn is_ready(&self, members: usize) -> bool {
        let voters = voters_among(members);
        self.running().all(|context| {
            context.raft.status().voters.len() == voters
                && context.metrics.life.ready()
                && context.view.now().voters.len() == voters
                && context.view.now().loads.len() == members
                && context.view.now().loads.values().all(|heard| heard.load.ready)
                && context.raft.catalog().members.values().all(|member| !member.client_urls.is_empty())
        })
    }

    /// The contexts of the running nodes.
    pub(crate) fn running(&self) -> impl Iterator<Item = &Context> {
        self.running_ids().map(|index| self.context(index))
    }

    /// The context of a running node.
    pub(crate) fn context(&self, index: usize) -> &Context {
        self.handle(index).context()
    }

    /// Stops all nodes, and removes their folders.
    pub(crate) async fn shutdown(mut self) {
        self.stop_all().await;
    }
}

/// The way for one node to join the cluster of `member`.
pub(crate) async fn invite(member: &Context) -> Start {
    eventually("it can be written to", async || member.raft.barrier().await.ok()).await;
    Start::JoinByToken(member.config.peer_urls[0].clone(), crate::trust::token(member, 600_000).await)
}

/// Writes a key through one node.
pub(crate) async fn put(context: &Context, key: &str, value: &str) {
    let request = PutRequest { key: key.to_owned().into(), value: value.to_owned().into(), ..PutRequest::default() };
    context.raft.propose(Command::Put(request)).await.expect("the write is taken");
}

/// Reads a key from one node's local state, without a read barrier.
pub(crate) fn get(context: &Context, key: &str) -> Option<String> {
    let request = RangeRequest { key: key.to_owned().into(), ..RangeRequest::default() };
    let found = context.raft.read(|machine| machine.range(&request)).expect("the newest revision can be read");
    found.kvs.first().map(|pair| String::from_utf8_lossy(&pair.value).into_owned())
}

/// Sends a GET to a node's client port, and returns the whole response.
pub(crate) async fn http_get(cluster: &Cluster, index: usize, path: &str) -> String {
    let request = format!("GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    until_closed(connect(cluster.configs[index].client_listen[0], &request).await).await
}
