//! The nodes of `autoradio-node demo`: each in a runtime of its own, so that it can be killed like a process.

use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Context as _, anyhow};
use autoradio_admin::create_join_token;
use autoradio_cluster::caller::Requester;
use autoradio_demo::{
    DemoError,
    node::{DemoNode, address, http_address},
};
use autoradio_machine::{MountName, Settings};
use autoradio_placement::{ClusterView, failover::fallback};
use autoradio_runtime::{open_files::ConnectionLimits, watched::WatchExt};
use tokio::{
    runtime::Runtime,
    time::{sleep, timeout},
};

use crate::{
    config::{ClusterState, Config, ProgramMode, StorageConfig},
    context::Context,
    daemon::{Daemon, Start},
};

/// Timeout for starting a node, including the wait for a killed node's files to be released.
const START_TIMEOUT: Duration = Duration::from_secs(20);
/// Delay between start attempts.
const START_EVERY: Duration = Duration::from_millis(250);

/// A demo node, running or killed.
pub(crate) struct InProcessNode {
    config: Config,
    socket: PathBuf,
    has_started: bool,
    running: Option<RunningNode>,
}

struct RunningNode {
    runtime: Runtime,
    daemon: Daemon,
    context: Context,
}

/// Kills the node. Simply dropping its runtime would block, which is not allowed inside an async task.
impl Drop for InProcessNode {
    fn drop(&mut self) {
        self.kill();
    }
}

async fn start_daemon(config: Config, start: Start) -> anyhow::Result<(Daemon, Context)> {
    let daemon = Daemon::open(config).await?;
    daemon.start(start).await?;
    let context = daemon.watch_context().value().map_err(|_| anyhow!("the node has stopped"))?;
    Ok((daemon, context))
}

impl InProcessNode {
    async fn invite(&self) -> anyhow::Result<Start> {
        let raft = &self.running.as_ref().context("the first node is not running")?.context.raft;
        let ttl_ms = u64::try_from(START_TIMEOUT.as_millis())? * 2;
        let token = create_join_token(raft, &Requester::trusted("demo", ""), ttl_ms, false).await?.0;
        Ok(Start::JoinByToken(self.config.peer_urls[0].clone(), token))
    }
}

impl DemoNode for InProcessNode {
    fn new(index: usize, dir: &Path) -> Self {
        let (client, peer) = (address(index, 1), address(index, 2));
        let socket = dir.join(format!("node{}.sock", index + 1));
        let config = Config {
            name: format!("node{}", index + 1),
            data_dir: dir.join(format!("node{}", index + 1)),
            given: Settings::new(),
            peer_listen: vec![peer],
            client_listen: vec![client],
            peer_urls: vec![format!("https://{peer}")],
            client_urls: vec![format!("http://{client}")],
            initial_cluster: Vec::new(),
            initial_cluster_state: ClusterState::New,
            initial_cluster_token: "autoradio-demo".into(),
            auth_token_ttl: Duration::from_secs(300),
            https: Default::default(),
            http_listen: vec![http_address(index)],
            dns_rate_limit_per_s: autoradio_dns::DEFAULT_RATE_PER_S,
            rtmp_listen: Vec::new(),
            dns_listen: Vec::new(),
            icecast: ProgramMode::Off,
            liquidsoap: ProgramMode::Off,
            transcoder: autoradio_sources::TranscoderChoice::Auto,
            icecast_proxy: true,
            icecast_listen: address(index, 3),
            admin_socket: Some(socket.clone()),
            public_ips: vec![[127, 0, 0, 1].into()],
            max_clients: 1_000,
            trusted_proxies: vec![],
            trusted_networks: Vec::new(),
            places: ConnectionLimits::default(),
            bwlimit_mbit_per_s: 100,
            buffer_memory_mib: 512,
            detected: Default::default(),
            heartbeat: autoradio_store::Options::HEARTBEAT,
            election: autoradio_store::Options::ELECTION,
            level: autoradio_machine::Level::LATEST,
            keeping: StorageConfig::default(),
            reporting: Default::default(),
            client_tls: Default::default(),
        };
        Self { config, socket, has_started: false, running: None }
    }

    fn name(&self) -> &str {
        &self.config.name
    }

    fn admin_socket(&self) -> &Path {
        &self.socket
    }

    fn is_running(&self) -> bool {
        self.running.is_some()
    }

    fn is_leader(&self) -> bool {
        let view = self.running.as_ref().map(|running| running.context.view.now());
        view.is_some_and(|view| view.leader == Some(view.me))
    }

    fn origin(&self, mount: &MountName) -> Option<String> {
        let view = self.running.as_ref()?.context.view.now();
        let claim = view.catalog.origins.get(mount)?;
        Some(view.catalog.members.get(&claim.origin.node)?.name.clone())
    }

    fn title(&self, mount: &MountName) -> Option<String> {
        let live = self.running.as_ref()?.context.http.logs.get(mount)?;
        Some(live.with_log(|log| log.title())?.text().to_owned())
    }

    fn playout_order(&self, mount: &MountName) -> Vec<String> {
        let Some(view) = self.running.as_ref().map(|running| running.context.view.now()) else { return vec![] };
        let mut members: Vec<_> = view.catalog.members.iter().collect();
        // In an empty view all nodes are equally healthy, including one that has just joined.
        members.sort_by_key(|(id, _)| fallback::rank(&ClusterView::default(), mount, **id));
        members.into_iter().map(|(_, member)| member.name.clone()).collect()
    }

    /// Retries for a while, because a killed node releases its files and ports with a delay.
    async fn start(&mut self, first: Option<&Self>) -> Result<(), DemoError> {
        if self.running.is_some() {
            return Ok(());
        }
        let start = match first {
            _ if self.has_started => Start::Existing,
            None => Start::Init,
            Some(first) => first
                .invite()
                .await
                .map_err(|error| DemoError::Start { node: self.config.name.clone(), reason: error.to_string() })?,
        };
        let began = Instant::now();
        loop {
            let runtime = tokio::runtime::Builder::new_multi_thread()
                .worker_threads(2)
                .thread_name(&self.config.name)
                .enable_all()
                .build()
                .map_err(DemoError::Runtime)?;
            let starting = runtime.spawn(start_daemon(self.config.clone(), start.clone()));
            let reason = match timeout(START_TIMEOUT, starting).await {
                Ok(Ok(Ok((daemon, context)))) => {
                    self.running = Some(RunningNode { runtime, daemon, context });
                    self.has_started = true;
                    return Ok(());
                }
                Ok(Ok(Err(error))) => error.to_string(),
                Ok(Err(error)) => error.to_string(),
                Err(_) => "timed out".to_owned(),
            };
            runtime.shutdown_background();
            if began.elapsed() >= START_TIMEOUT {
                return Err(DemoError::Start { node: self.config.name.clone(), reason });
            }
            sleep(START_EVERY).await;
        }
    }

    fn kill(&mut self) {
        if let Some(RunningNode { runtime, daemon, .. }) = self.running.take() {
            runtime.shutdown_background();
            drop(daemon);
        }
    }

    async fn stop(&mut self) {
        if let Some(RunningNode { runtime, daemon, .. }) = self.running.take() {
            if let Err(error) = runtime.spawn(daemon.stop()).await {
                tracing::warn!(%error, "a node of the demo did not stop cleanly");
            }
            runtime.shutdown_background();
        }
    }
}
