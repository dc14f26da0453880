//! The handles that this crate uses.

use std::path::PathBuf;

use autoradio_cluster::{peer::Peers, raft::RaftHandle, trust::ClusterTime, view::ViewHandle};
use autoradio_runtime::supervisor::Supervisor;
use autoradio_stream::logs::MountLogs;
use tokio_util::sync::CancellationToken;

/// The handles and settings that the public page and the now-playing API use.
#[derive(Clone)]
pub struct Context {
    /// The folder in which the recent songs are saved.
    pub data_dir: PathBuf,
    /// Decides who may search and request songs.
    pub access: autoradio_access::Access,
    /// Reads the uploaded covers, and stores song requests.
    pub raft: RaftHandle,
    /// The current view of the cluster.
    pub view: ViewHandle,
    /// Connections to the other nodes.
    pub peers: Peers,
    /// The time that all nodes share.
    pub clock: ClusterTime,
    /// This node's mount logs, which hold the titles with their URLs and tags.
    pub logs: MountLogs,
    /// Knows the next songs, and the covers of tracks.
    pub playout: autoradio_playout::Playout,
    /// Cancelled when the node stops.
    pub stop: CancellationToken,
    /// Runs the background tasks.
    pub supervisor: Supervisor,
}

impl Context {
    /// The cluster's time, in milliseconds since 1970.
    pub(crate) fn now_ms(&self) -> u64 {
        self.clock.now_ms()
    }
}
