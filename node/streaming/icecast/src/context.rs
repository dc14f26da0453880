//! The handles and settings that the local Icecast's tasks use.

use std::{net::SocketAddr, path::PathBuf, sync::Arc};

use autoradio_cluster::view::ViewHandle;
use autoradio_runtime::{child::ProgramMode, open_files::ConnectionLimits, problems::Problems, supervisor::Supervisor};
use autoradio_stream::logs::MountLogs;
use tokio_util::sync::CancellationToken;

use crate::Metrics;

/// The settings of the local Icecast's tasks.
#[derive(Clone, Debug)]
pub struct Config {
    /// The node's data directory.
    pub data_dir: PathBuf,
    /// Whether to run a local Icecast, and which program.
    pub icecast: ProgramMode,
    /// The local Icecast's address.
    pub icecast_listen: SocketAddr,
    /// Whether Icecast writes an access log, which has plain addresses.
    pub has_access_log: bool,
    /// The maximum number of listeners.
    pub max_clients: u32,
    /// The addresses of the HTTP server.
    pub http_listen: Vec<SocketAddr>,
    /// The node's name.
    pub name: String,
    /// The connection limit for each kind of connection.
    pub places: ConnectionLimits,
}

/// The handles shared by the local Icecast's tasks. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// The settings from the command line.
    pub config: Arc<Config>,
    /// The current view of the cluster.
    pub view: ViewHandle,
    /// This node's mount logs.
    pub logs: MountLogs,
    /// The problems shown in `radioctl status`.
    pub problems: Problems,
    /// The metrics of this crate.
    pub metrics: Arc<Metrics>,
    /// Cancelled when the node stops.
    pub stop: CancellationToken,
    /// Cancelled before `stop` if the node hands its connections to its next process.
    pub handover: CancellationToken,
    /// Restarts tasks that must run for as long as the node does.
    pub supervisor: Supervisor,
}
