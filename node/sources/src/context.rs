//! The handles and settings that relays, fallbacks and transcoders use.

use std::{net::SocketAddr, path::PathBuf, sync::Arc};

use autoradio_cluster::{peer::Peers, raft::RaftHandle, trust::ClusterTime, view::ViewHandle};
use autoradio_runtime::{child::ProgramMode, problems::Problems, supervisor::Supervisor};
use autoradio_stream::logs::MountLogs;
use tokio_util::task::TaskTracker;

use crate::{FilePositions, Intros, Metrics, RenditionFormats, TranscoderChoice, Transcoders};

/// The settings of relays, fallbacks and transcoders.
#[derive(Clone, Debug)]
pub struct Config {
    /// The node's name.
    pub name: String,
    /// The node's data directory.
    pub data_dir: PathBuf,
    /// The addresses of the HTTP server.
    pub http_listen: Vec<SocketAddr>,
    /// Whether to run liquidsoap, and which program.
    pub liquidsoap: ProgramMode,
    /// The program that transcodes.
    pub transcoder: TranscoderChoice,
}

/// The handles shared by relays, fallbacks and transcoders. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// The settings from the command line.
    pub config: Arc<Config>,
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
    /// The programmes of the mounts that have playlists.
    pub playout: autoradio_playout::Playout,
    /// Where each mount's fallback files have stopped.
    pub file_positions: FilePositions,
    /// The transcoders that this node runs.
    pub transcoders: Transcoders,
    /// The formats of the files that fallbacks play.
    pub rendition_formats: RenditionFormats,
    /// The mounts' intros, in memory.
    pub intros: Intros,
    /// The problems shown in `radioctl status`.
    pub problems: Problems,
    /// The metrics of this crate.
    pub metrics: Arc<Metrics>,
    /// Tracks short-lived tasks.
    pub tasks: TaskTracker,
    /// Restarts tasks that must run for as long as the node does.
    pub supervisor: Supervisor,
}
