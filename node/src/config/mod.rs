//! A node's validated configuration. It is built from arguments, environment and files, or directly in tests.

pub mod args;
mod capacity;
mod check;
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
#[cfg(test)]
mod reference;
mod reporting;
mod resolve;
mod retention;
pub mod toml_file;
mod urls;
mod variable_names;

pub use autoradio_runtime::child::ProgramMode;
pub use check::{check, check_machine};
pub use client_tls::ClientTls;
pub use environment::with_environment;
pub use files::EnvironmentFiles;
pub use host_facts::HostFacts;
pub use https::Https;
pub use layers::{Layers, reload};
pub use reporting::{Addresses, Reporting, Statsd};
pub use resolve::{ConfigError, resolve};
pub use retention::StorageConfig;
pub use variable_names::Warning;

use std::{
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    time::Duration,
};

use autoradio_cluster::peer::MemberEntry;
use autoradio_machine::{Level, PublicFace, Settings};
use autoradio_runtime::open_files::ConnectionLimits;

/// etcd's `--initial-cluster-state`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ClusterState {
    /// Create a cluster, unless a listed member already belongs to a running one.
    #[default]
    New,
    /// Join an existing cluster.
    Existing,
}

/// Values that the node detected itself.
#[derive(Clone, Debug, Default)]
pub struct DetectedValues {
    /// The network device whose bandwidth is measured.
    pub device: Option<String>,
    /// Whether the bandwidth limit is a guess, because `--bwlimit` is not set and the network device reports no speed.
    pub bwlimit_is_guess: bool,
    /// The machine's own addresses among those that the node uses.
    pub local_ips: Vec<IpAddr>,
    /// Log notes that explain the detected defaults.
    pub notes: Vec<String>,
}

/// The complete configuration of a node.
#[derive(Clone, Debug)]
pub struct Config {
    /// The node's name; the host name by default.
    pub name: String,
    /// Directory for the Raft log, snapshots and node identity.
    pub data_dir: PathBuf,
    /// Cluster-wide settings given as options. Values stored in the cluster take precedence.
    pub given: Settings,
    /// Listen addresses for peers (port 2380).
    pub peer_listen: Vec<SocketAddr>,
    /// Listen addresses without TLS for etcd clients and `radioctl --server` (port 2379).
    pub client_listen: Vec<SocketAddr>,
    /// URLs advertised to peers, such as `http://host:2380`.
    pub peer_urls: Vec<String>,
    /// URLs advertised to clients, such as `http://host:2379`.
    pub client_urls: Vec<String>,
    /// etcd's `--initial-cluster`: name and peer URL.
    pub initial_cluster: Vec<(String, String)>,
    /// etcd's `--initial-cluster-state`.
    pub initial_cluster_state: ClusterState,
    /// etcd's `--initial-cluster-token`.
    pub initial_cluster_token: String,
    /// etcd's `--auth-token-ttl`: a token expires after being unused for this long.
    pub auth_token_ttl: Duration,
    /// Listen addresses of the HTTP server (port 80).
    pub http_listen: Vec<SocketAddr>,
    /// HTTPS addresses (port 443) and certificate files.
    pub https: Https,
    /// Listen addresses for RTMP sources. Empty disables RTMP.
    pub rtmp_listen: Vec<SocketAddr>,
    /// Listen addresses for DNS over UDP and TCP (port 53), used while the cluster has a domain. Empty disables DNS.
    pub dns_listen: Vec<SocketAddr>,
    /// UDP DNS responses per second for each client network (default 200). 0 disables the limit.
    pub dns_rate_limit_per_s: u32,
    /// The local Icecast.
    pub icecast: ProgramMode,
    /// Listen address of the local Icecast (port 8000).
    pub icecast_listen: SocketAddr,
    /// Whether the HTTP server serves `/PATH` itself. Otherwise it redirects to Icecast.
    pub icecast_proxy: bool,
    /// liquidsoap, for transcoding mounts.
    pub liquidsoap: ProgramMode,
    /// The program that produces transcoding mounts.
    pub transcoder: autoradio_sources::TranscoderChoice,
    /// Path of the admin socket for radioctl. `None` disables the socket.
    pub admin_socket: Option<PathBuf>,
    /// Addresses published in DNS for this node.
    pub public_ips: Vec<IpAddr>,
    /// Maximum number of listeners, reduced if the system allows too few open files.
    pub max_clients: u32,
    /// Proxies whose forwarding headers are trusted.
    pub trusted_proxies: Vec<autoradio_icy::forwarded::TrustedNetwork>,
    /// Networks that need no login on the client port.
    pub trusted_networks: Vec<autoradio_icy::forwarded::TrustedNetwork>,
    /// Connection limits for each kind of connection.
    pub places: ConnectionLimits,
    /// Bandwidth in Mbit/s.
    pub bwlimit_mbit_per_s: u32,
    /// Memory for stream buffers.
    pub buffer_memory_mib: u32,
    /// Values that the node detected itself.
    pub detected: DetectedValues,
    /// The interval of the leader's heartbeat (100 ms).
    pub heartbeat: Duration,
    /// Minimum and maximum election timeout on a LAN (500 to 800 ms).
    pub election: (Duration, Duration),
    /// The newest feature level that this node supports. Only tests lower it.
    pub level: Level,
    /// Storage quota, compaction and nightly snapshots.
    pub keeping: StorageConfig,
    /// statsd and the access log.
    pub reporting: Reporting,
    /// TLS settings of the client port.
    pub client_tls: ClientTls,
}

impl Config {
    /// The RTMP port that is shown to encoders. A loopback address, as behind a proxy, is of no use to them unless the
    /// node's public address is a loopback address too.
    pub(crate) fn rtmp_port(&self) -> Option<u16> {
        let is_public = |ip: IpAddr| !ip.is_loopback() || self.public_ips.contains(&ip);
        self.rtmp_listen.iter().find(|address| is_public(address.ip())).map(SocketAddr::port)
    }

    /// The settings of the HTTP server.
    #[must_use]
    pub fn http(&self) -> autoradio_http::Config {
        autoradio_http::Config {
            name: self.name.clone(),
            http_listen: self.http_listen.clone(),
            https_listen: self.https.listen.clone(),
            rtmp_listen: self.rtmp_listen.clone(),
            icecast_listen: self.icecast_listen,
            icecast_proxy: self.icecast_proxy,
            max_clients: self.max_clients,
            trusted_proxies: self.trusted_proxies.clone(),
            connection_limits: self.places,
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
            transcoder: self.transcoder,
        }
    }

    /// The settings of the local Icecast.
    #[must_use]
    pub fn icecast(&self) -> autoradio_icecast::Config {
        autoradio_icecast::Config {
            data_dir: self.data_dir.clone(),
            icecast: self.icecast.clone(),
            icecast_listen: self.icecast_listen,
            has_access_log: self.reporting.access_log.is_some()
                && self.reporting.log_addresses == reporting::Addresses::Plain,
            max_clients: self.max_clients,
            http_listen: self.http_listen.clone(),
            name: self.name.clone(),
            places: self.places,
        }
    }

    /// The settings of the etcd API.
    #[must_use]
    pub fn etcd(&self) -> autoradio_etcd::Config {
        autoradio_etcd::Config {
            name: self.name.clone(),
            data_dir: self.data_dir.clone(),
            quota_bytes: self.keeping.quota_bytes,
            nightly_snapshots: self.keeping.nightly_snapshots,
        }
    }

    /// This node's entry in the member list.
    #[must_use]
    pub fn entry(&self) -> MemberEntry {
        let icecast_port = if self.icecast == ProgramMode::Off { 0 } else { self.icecast_listen.port() };
        MemberEntry {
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
