//! The demo's three nodes: each in a runtime of its own, so that it can be killed like a process.

use std::{
    net::SocketAddr,
    path::Path,
    time::{Duration, Instant},
};

use autoradio_machine::{MountName, Settings};
use autoradio_proto::admin::{
    CreateConsoleLinkRequest, CreateMountRequest, SetDrainedRequest, admin_client::AdminClient,
    logins_client::LoginsClient,
};
use autoradio_runtime::{open_files::ConnectionLimits, port_owner};
use tokio::{
    runtime::Runtime,
    time::{sleep, timeout},
};
use tonic::{Code, transport::Channel};

use super::DemoError;
use crate::{
    config::{ClusterState, Config, ProgramMode, StorageConfig},
    context::Context,
    daemon::{Node, Start},
};

/// The first port that the demo uses. Each node has a block of ten ports.
const FIRST_PORT: u16 = 8_700;
/// Ports used per node: HTTP, clients and peers.
const PORTS: u16 = 3;
pub(super) const NODES: usize = 3;
/// Timeout for starting a node, including the wait for a killed node's files to be released.
const START_TIMEOUT: Duration = Duration::from_secs(20);
/// Delay between start attempts.
const START_EVERY: Duration = Duration::from_millis(250);

/// A demo node, running or killed.
pub(super) struct DemoNode {
    config: Config,
    running: Option<RunningNode>,
}

struct RunningNode {
    runtime: Runtime,
    node: Node,
}

/// The address of a node's HTTP server.
pub(super) fn http_address(index: usize) -> SocketAddr {
    address(index, 0)
}

fn address(index: usize, offset: u16) -> SocketAddr {
    let index = u16::try_from(index).unwrap_or_default();
    ([127, 0, 0, 1], FIRST_PORT + index * 10 + offset).into()
}

/// Checks all ports before anything starts, because another demo may be using them.
pub(super) async fn check_ports() -> Result<(), DemoError> {
    for addr in (0..NODES).flat_map(|index| (0..PORTS).map(move |offset| address(index, offset))) {
        if let Err(error) = std::net::TcpListener::bind(addr) {
            return Err(DemoError::Port { addr, reason: port_owner::explain(addr, error).await });
        }
    }
    Ok(())
}

/// Kills the node. Simply dropping its runtime would block, which is not allowed inside an async task.
impl Drop for DemoNode {
    fn drop(&mut self) {
        self.kill();
    }
}

impl DemoNode {
    pub(super) fn new(index: usize, dir: &Path) -> Self {
        let (client, peer) = (address(index, 1), address(index, 2));
        let config = Config {
            name: format!("node{}", index + 1),
            data_dir: dir.join(format!("node{}", index + 1)),
            given: Settings::new(),
            peer_listen: vec![peer],
            client_listen: vec![client],
            peer_urls: vec![format!("http://{peer}")],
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
            icecast_proxy: true,
            icecast_listen: address(index, 3),
            admin_socket: None,
            public_ips: vec![[127, 0, 0, 1].into()],
            max_clients: 1_000,
            trusted_proxies: vec![],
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
        Self { config, running: None }
    }

    pub(super) fn name(&self) -> &str {
        &self.config.name
    }

    /// The node's context, if it is running.
    pub(super) fn context(&self) -> Option<&Context> {
        self.running.as_ref().map(|running| running.node.context())
    }

    /// Starts the node. Retries for a while, because a killed node releases its files and ports with a delay.
    pub(super) async fn start(&mut self, start: Start) -> Result<(), DemoError> {
        if self.running.is_some() {
            return Ok(());
        }
        let began = Instant::now();
        loop {
            let runtime = tokio::runtime::Builder::new_multi_thread()
                .worker_threads(2)
                .thread_name(&self.config.name)
                .enable_all()
                .build()
                .map_err(DemoError::Runtime)?;
            let starting = runtime.spawn(Node::start_as(self.config.clone(), start.clone()));
            let reason = match timeout(START_TIMEOUT, starting).await {
                Ok(Ok(Ok(node))) => {
                    self.running = Some(RunningNode { runtime, node });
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

    /// Stops the node abruptly, like `kill -9`: all its tasks stop and no peer is notified.
    pub(super) fn kill(&mut self) {
        if let Some(RunningNode { runtime, node }) = self.running.take() {
            runtime.shutdown_background();
            drop(node);
        }
    }

    /// Stops the node gracefully.
    pub(super) async fn stop(&mut self) {
        if let Some(RunningNode { runtime, node }) = self.running.take() {
            if let Err(error) = runtime.spawn(node.stop()).await {
                tracing::warn!(%error, "a node of the demo did not stop cleanly");
            }
            runtime.shutdown_background();
        }
    }

    /// Creates a mount through this node, as radioctl does. Returns the source's user name and password.
    pub(super) async fn create_mount(&self, name: &MountName) -> Result<(String, String), DemoError> {
        let mut admin = self.admin().await?;
        let request = CreateMountRequest { name: name.to_string(), ..CreateMountRequest::default() };
        let reply = admin.create_mount(request).await.map_err(DemoError::refused)?.into_inner();
        let mount = reply.mount.ok_or_else(|| DemoError::Admin("the response has no mount".into()))?;
        Ok((mount.username, reply.password))
    }

    /// Drains a node, or puts it back into service.
    pub(super) async fn set_drained(&self, node: &str, drained: bool) -> Result<(), DemoError> {
        let request = SetDrainedRequest { node: node.to_owned(), drained };
        self.admin().await?.set_drained(request).await.map_err(DemoError::refused)?;
        Ok(())
    }

    /// Creates a link that logs in to this node's console once. Waits until the new cluster supports logins.
    pub(super) async fn console_link(&self) -> Result<String, DemoError> {
        let (mut logins, began) = (LoginsClient::new(self.channel().await?), Instant::now());
        loop {
            match logins.create_console_link(CreateConsoleLinkRequest {}).await {
                Err(status) if status.code() == Code::FailedPrecondition && began.elapsed() < START_TIMEOUT => {
                    sleep(START_EVERY).await;
                }
                result => return result.map(|reply| reply.into_inner().url).map_err(DemoError::refused),
            }
        }
    }

    async fn admin(&self) -> Result<AdminClient<Channel>, DemoError> {
        self.channel().await.map(AdminClient::new)
    }

    async fn channel(&self) -> Result<Channel, DemoError> {
        let url = self.config.client_urls.first().cloned().unwrap_or_default();
        let endpoint = tonic::transport::Endpoint::from_shared(url).map_err(|e| DemoError::Admin(e.to_string()))?;
        let endpoint = endpoint.connect_timeout(Duration::from_secs(2)).timeout(Duration::from_secs(10));
        endpoint.connect().await.map_err(|e| DemoError::Admin(e.to_string()))
    }

    /// The URL that other nodes use to join.
    pub(super) fn peer_url(&self) -> String {
        self.config.peer_urls.first().cloned().unwrap_or_default()
    }
}
