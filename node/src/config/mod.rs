//! A node's configuration, whole and checked; made from arguments and environment by `args`, or by hand in tests.

pub mod args;
mod capacity;
mod client_tls;
mod environment;
mod files;
#[cfg(test)]
pub(crate) mod fixture;
mod host_facts;
mod host_name;
mod https;
mod initial_cluster;
mod layers;
mod raft_timing;
mod reporting;
mod resolve;
mod retention;
pub mod toml_file;
mod urls;

pub use autoradio_runtime::child::ProgramMode;
pub use client_tls::ClientTls;
pub use environment::with_environment;
pub use files::EnvironmentFiles;
pub use host_facts::Facts;
pub use https::Https;
pub use layers::{Layers, read_again};
pub use reporting::{Addresses, Reporting, Statsd};
pub use resolve::{ConfigError, resolve};
pub use retention::Keeping;

use std::{
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    time::Duration,
};

use autoradio_cluster::membership::Entry;
use autoradio_machine::{Level, PublicFace, Settings};
use autoradio_runtime::open_files::Places;

/// etcd's `--initial-cluster-state`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ClusterState {
    /// A new cluster, unless one of the members listed answers for a cluster that lives.
    #[default]
    New,
    /// Join one that exists.
    Existing,
}

/// What a node found out by itself.
#[derive(Clone, Debug, Default)]
pub struct Detected {
    /// The network device whose bandwidth is measured.
    pub device: Option<String>,
    /// Whether neither `--bwlimit` nor the device gave the bandwidth.
    pub bwlimit_is_guess: bool,
    /// What was taken for options that nobody gave, and why.
    pub notes: Vec<String>,
}

/// Everything a node is told.
#[derive(Clone, Debug)]
pub struct Config {
    /// The node's name; the host name by default.
    pub name: String,
    /// Folder of log, snapshots and identity.
    pub data_dir: PathBuf,
    /// What was said of settings that all nodes share: the cluster's word counts where there is one.
    pub given: Settings,
    /// Where peers connect to (2380).
    pub peer_listen: Vec<SocketAddr>,
    /// Where etcd's clients and `radioctl --server` connect to without TLS (2379).
    pub client_listen: Vec<SocketAddr>,
    /// What peers are told: `http://host:2380`.
    pub peer_urls: Vec<String>,
    /// What clients are told: `http://host:2379`, or `https://`.
    pub client_urls: Vec<String>,
    /// etcd's `--initial-cluster`: name and peer URL.
    pub initial_cluster: Vec<(String, String)>,
    /// etcd's `--initial-cluster-state`.
    pub initial_cluster_state: ClusterState,
    /// etcd's `--initial-cluster-token`.
    pub initial_cluster_token: String,
    /// etcd's `--auth-token-ttl`: a token ends when it was not used for so long.
    pub auth_token_ttl: Duration,
    /// HTTP fronts (80).
    pub http_listen: Vec<SocketAddr>,
    /// The same by TLS (443).
    pub https: Https,
    /// DNS, UDP and TCP (53), as long as the cluster has a domain; empty for never.
    pub dns_listen: Vec<SocketAddr>,
    /// Its answers a second over UDP for each network of clients (200); 0 for no limit.
    pub dns_rate_limit_per_s: u32,
    /// The local Icecast.
    pub icecast: ProgramMode,
    /// Its address and port (8000).
    pub icecast_listen: SocketAddr,
    /// Whether the front serves `/PATH` itself; else it redirects to an Icecast.
    pub icecast_proxy: bool,
    /// liquidsoap, for transcoding mounts.
    pub liquidsoap: ProgramMode,
    /// radioctl's socket; `None` for none.
    pub admin_socket: Option<PathBuf>,
    /// Addresses that DNS gives for this node.
    pub public_ips: Vec<IpAddr>,
    /// At most so many listeners, or fewer where the system grants fewer open files.
    pub max_clients: u32,
    /// Reverse proxies whose word on their clients counts.
    pub trusted_proxies: Vec<autoradio_icy::forwarded::TrustedProxy>,
    /// How many connections of each kind there may be.
    pub places: Places,
    /// Bandwidth in Mbit/s.
    pub bwlimit_mbit_per_s: u32,
    /// What the node found out by itself.
    pub detected: Detected,
    /// The interval of the leader's heartbeat (100 ms).
    pub heartbeat: Duration,
    /// Election timeout, least and most, on a LAN (500 to 800 ms).
    pub election: (Duration, Duration),
    /// The newest feature level that this node follows: what its version knows, unless a test says otherwise.
    pub level: Level,
    /// What is kept, and how much of it.
    pub keeping: Keeping,
    /// Whom it tells of its work.
    pub reporting: Reporting,
    /// TLS where etcd's clients and `radioctl --server` connect to.
    pub client_tls: ClientTls,
}

impl Config {
    /// The settings of the HTTP server.
    #[must_use]
    pub fn http(&self) -> autoradio_http::Config {
        autoradio_http::Config {
            name: self.name.clone(),
            http_listen: self.http_listen.clone(),
            https_listen: self.https.listen.clone(),
            icecast_listen: self.icecast_listen,
            icecast_proxy: self.icecast_proxy,
            max_clients: self.max_clients,
            trusted_proxies: self.trusted_proxies.clone(),
            places: self.places,
        }
    }

    /// The settings of relays, fallbacks and transcoders.
    #[must_use]
    pub fn sources(&self) -> autoradio_sources::Config {
        autoradio_sources::Config {
            name: self.name.clone(),
            data_dir: self.data_dir.clone(),
            http_listen: self.http_listen.clone(),
            liquidsoap: self.liquidsoap.clone(),
        }
    }

    /// The settings of the local Icecast.
    #[must_use]
    pub fn icecast(&self) -> autoradio_icecast::Config {
        autoradio_icecast::Config {
            data_dir: self.data_dir.clone(),
            icecast: self.icecast.clone(),
            icecast_listen: self.icecast_listen,
            icecast_proxy: self.icecast_proxy,
            max_clients: self.max_clients,
            http_listen: self.http_listen.clone(),
            name: self.name.clone(),
            places: self.places,
        }
    }

    /// What etcd's clients meet of it.
    #[must_use]
    pub fn etcd(&self) -> autoradio_etcd::Config {
        autoradio_etcd::Config {
            name: self.name.clone(),
            data_dir: self.data_dir.clone(),
            quota_bytes: self.keeping.quota_bytes,
            nightly_snapshots: self.keeping.nightly_snapshots,
        }
    }

    /// What the node says of itself in the member list.
    #[must_use]
    pub fn entry(&self) -> Entry {
        let icecast_port = if self.icecast == ProgramMode::Off { 0 } else { self.icecast_listen.port() };
        Entry {
            name: self.name.clone(),
            peer_urls: self.peer_urls.clone(),
            client_urls: self.client_urls.clone(),
            public: PublicFace {
                ips: self.public_ips.clone(),
                http_port: self.http_listen.first().map_or(0, SocketAddr::port),
                icecast_port,
                max_clients: self.max_clients,
                bwlimit_mbit_per_s: self.bwlimit_mbit_per_s,
                version: env!("CARGO_PKG_VERSION").into(),
            },
        }
    }
}
