//! The handles and settings that the access checks use.

use std::{net::IpAddr, sync::Arc};

use autoradio_cluster::{peer::Peers, raft::RaftHandle, view::ViewHandle};
use autoradio_runtime::{problems::Problems, supervisor::Supervisor};
use autoradio_stream::logs::Audience;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::Metrics;

/// The settings from the command line.
#[derive(Clone, Debug)]
pub struct Config {
    /// The node's name. An authentication backend receives it as `server` if the cluster has no domain.
    pub name: String,
    /// The port of the HTTP server.
    pub http_port: u16,
    /// The addresses of the HTTP server. The local Icecast connects from one of them, or from a loopback address.
    pub own_addresses: Vec<IpAddr>,
}

/// The handles that the access checks use.
pub struct Context {
    /// The settings from the command line.
    pub config: Config,
    /// The replicated state, which holds the rules.
    pub raft: RaftHandle,
    /// The current view of the cluster.
    pub view: ViewHandle,
    /// Connections to the other nodes.
    pub peers: Peers,
    /// This node's connected listeners.
    pub audience: Audience,
    /// The problems that `radioctl status` shows.
    pub problems: Problems,
    /// The metrics of this crate.
    pub metrics: Arc<Metrics>,
    /// Cancelled when the node stops.
    pub stop: CancellationToken,
    /// Tracks short-lived tasks.
    pub tasks: TaskTracker,
    /// Restarts tasks that must run for as long as the node does.
    pub supervisor: Supervisor,
}
