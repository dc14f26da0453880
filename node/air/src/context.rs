//! What the parts of the air share.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    path::PathBuf,
    sync::Arc,
};

use autoradio_cluster::{peer::Peers, raft::RaftHandle, tls::PublicCertificate, view::ViewHandle};
use autoradio_process::{connection_limits::Fair, open_files::Places, supervisor::Lasting};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    Bandwidth, HlsListeners, HttpsPorts, Metrics, Reporter, handover::Handover, onair::OnAir, transcoders::Transcoders,
};

/// Whether and how to run a program that is not ours.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ProgramMode {
    /// Where it is found on PATH.
    #[default]
    Auto,
    /// Never.
    Off,
    /// This program.
    Path(PathBuf),
}

/// What they were told.
#[derive(Clone, Debug)]
pub struct Config {
    /// The node's name.
    pub name: String,
    /// The node's folder, in which the local Icecast has one.
    pub data_dir: PathBuf,
    /// Where sources and listeners come to.
    pub http_listen: Vec<SocketAddr>,
    /// Where they come to by TLS.
    pub https_listen: Vec<SocketAddr>,
    /// The local Icecast.
    pub icecast: ProgramMode,
    /// Its address and port.
    pub icecast_listen: SocketAddr,
    /// Whether the front serves `/PATH` itself; else it redirects to an Icecast, and this node's takes sources.
    pub icecast_proxy: bool,
    /// liquidsoap, for transcoding mounts.
    pub liquidsoap: ProgramMode,
    /// At most so many listeners.
    pub max_clients: u32,
    /// Reverse proxies whose word on their clients counts.
    pub trusted_proxies: Vec<autoradio_policy::forwarded::TrustedProxy>,
    /// How many connections of each kind there may be.
    pub places: Places,
}

/// What the parts of the air share. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// What they were told.
    pub config: Arc<Config>,
    /// The replicated state, and the way to change it.
    pub raft: RaftHandle,
    /// The cluster as this node sees it now.
    pub view: ViewHandle,
    /// What is shown to who comes by TLS.
    pub certificate: PublicCertificate,
    /// Whether the ports for that are open.
    pub https_ports: HttpsPorts,
    /// Connections to the other nodes.
    pub peers: Peers,
    /// The mount logs of this node.
    pub on_air: OnAir,
    /// The places for listeners, of every kind.
    pub listener_places: Fair,
    /// The bandwidth that they need.
    pub bandwidth: Bandwidth,
    /// Who listens to them by HLS.
    pub hls: HlsListeners,
    /// Its listeners and sources, on their way to the next process.
    pub handover: Arc<Handover>,
    /// The transcoders that this node runs.
    pub transcoders: Transcoders,
    /// The formats of the files that fallbacks play.
    pub rendition_formats: crate::RenditionFormats,
    /// What is counted here.
    pub metrics: Arc<Metrics>,
    /// Where events and visits are told.
    pub reporter: Arc<Reporter>,
    /// Cancelled when the node stops.
    pub stop: CancellationToken,
    /// Owns tasks that end by themselves.
    pub tasks: TaskTracker,
    /// Owns tasks that the node needs for as long as it runs.
    pub lasting: Lasting,
}

/// Where a socket on `listen` is reached from this machine.
pub(crate) fn reachable(listen: SocketAddr) -> SocketAddr {
    let ip = match listen.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    SocketAddr::new(ip, listen.port())
}
