//! The handles and settings that the HTTP server's handlers use.

use std::{net::SocketAddr, sync::Arc};

use autoradio_access::Access;
use autoradio_cluster::{peer::Peers, raft::RaftHandle, tls::PublicCertificate, trust::ClusterTime, view::ViewHandle};
use autoradio_events::Reporter;
use autoradio_icecast::SharedState;
use autoradio_icy::forwarded::TrustedNetwork;
use autoradio_library::Library;
use autoradio_runtime::{
    connection_limits::FairLimiter, open_files::ConnectionLimits, problems::Problems, supervisor::Supervisor,
};
use autoradio_sources::{Intros, Transcoders};
use autoradio_stream::{ingest::Ingest, logs::MountLogs, origin::Claims};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{Bandwidth, HlsListeners, HttpsPorts, Metrics, OpenPorts, Rewind, handover::Handover};

/// The settings of the HTTP server's handlers.
#[derive(Clone, Debug)]
pub struct Config {
    /// The node's name.
    pub name: String,
    /// The addresses of the HTTP server.
    pub http_listen: Vec<SocketAddr>,
    /// The addresses of the HTTPS server.
    pub https_listen: Vec<SocketAddr>,
    /// The addresses of `--rtmp-listen`.
    pub rtmp_listen: Vec<SocketAddr>,
    /// The local Icecast's address.
    pub icecast_listen: SocketAddr,
    /// Whether the node serves `/PATH` itself. Otherwise it redirects to an Icecast.
    pub icecast_proxy: bool,
    /// The maximum number of listeners.
    pub max_clients: u32,
    /// Proxies whose `X-Forwarded-For` and PROXY headers are trusted.
    pub trusted_proxies: Vec<TrustedNetwork>,
    /// The connection limits, by kind of connection.
    pub connection_limits: ConnectionLimits,
}

/// The handles shared by the HTTP server's handlers. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// The settings from the command line.
    pub config: Arc<Config>,
    /// Decides who may listen.
    pub access: Access,
    /// Claims mounts for sources on this node.
    pub claims: Claims,
    /// Authenticates sources and puts them on air.
    pub ingest: Ingest,
    /// The replicated state, and the handle that changes it.
    pub raft: RaftHandle,
    /// The current view of the cluster.
    pub view: ViewHandle,
    /// Connections to the other nodes.
    pub peers: Peers,
    /// The time that all nodes share.
    pub clock: ClusterTime,
    /// This node's mount logs.
    pub logs: MountLogs,
    /// The certificate for HTTPS.
    pub certificate: PublicCertificate,
    /// Whether the HTTPS ports are open.
    pub https_ports: HttpsPorts,
    /// The extra ports that are open.
    pub extra_ports: OpenPorts,
    /// Limits the number of listeners, of every kind.
    pub listener_slots: FairLimiter,
    /// The bandwidth reserved for listeners.
    pub bandwidth: Bandwidth,
    /// This node's HLS state: admitted clients, counted listeners and segment windows.
    pub hls: HlsListeners,
    /// Reads past HLS segments from the recordings.
    pub rewind: Rewind,
    /// Holds the audio of episodes.
    pub library: Library,
    /// Connections that are passed to the next process.
    pub handover: Arc<Handover>,
    /// The transcoders that this node runs.
    pub transcoders: Transcoders,
    /// The mounts' intros, in memory.
    pub intros: Intros,
    /// The state of the local Icecast.
    pub icecast_state: SharedState,
    pub problems: Problems,
    pub metrics: Arc<Metrics>,
    /// Receives events and access log entries.
    pub reporter: Arc<Reporter>,
    /// Cancelled when the node stops.
    pub stop: CancellationToken,
    /// Tracks short-lived tasks.
    pub tasks: TaskTracker,
    /// Restarts tasks that must run for as long as the node does.
    pub supervisor: Supervisor,
}
