//! The handles and settings that origins and replication use.

use std::{path::PathBuf, sync::Arc};

use autoradio_cluster::{peer::Peers, raft::RaftHandle, trust::ClusterTime, view::ViewHandle};
use autoradio_media::playout::PlayerBuffer;
use autoradio_placement::deadline::Deadline;
use autoradio_runtime::{problems::Problems, supervisor::Supervisor};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    GapFiller, Metrics,
    logs::{LiveMount, MountLogs},
};

/// The handles shared by origins and replication. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// The node's data directory.
    pub data_dir: PathBuf,
    /// The value of `--buffer-memory`.
    pub buffer_memory_mib: u32,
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
    /// Provides the fallbacks' audio for gaps in the logs.
    pub gap_filler: Arc<dyn GapFiller>,
    pub problems: Problems,
    pub metrics: Arc<Metrics>,
    /// Cancelled when the node stops.
    pub stop: CancellationToken,
    /// Owns tasks that end by themselves.
    pub tasks: TaskTracker,
    /// Restarts tasks that must run for as long as the node does.
    pub supervisor: Supervisor,
}

impl Context {
    /// How much audio a mount's players have buffered while it plays normally.
    pub fn player_buffer(&self, live: &LiveMount) -> PlayerBuffer {
        live.player_buffer(self.known_mount(live.name()).as_deref())
    }

    /// How much time there is to bring a mount new audio, if any node may be involved.
    pub fn deadline(&self, live: &LiveMount) -> Deadline {
        let buffer = self.player_buffer(live);
        // Nobody is waiting for a mount that has long been off air.
        let deficit = live.playout().deficit().filter(|_| !live.has_run_out(buffer));
        Deadline::new(buffer.min, deficit.unwrap_or_default(), self.peers.longest_round_trip())
    }
}
