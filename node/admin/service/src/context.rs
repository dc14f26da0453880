//! The handles that the administration API uses, and the reasons why they can be unavailable.

use std::sync::Arc;

use autoradio_cluster::{peer::Peers, raft::RaftHandle, server::Inspector, trust::ClusterTime, view::ViewHandle};
use autoradio_runtime::uptime::Lifecycle;
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tonic::Status;

/// The handles of a running node that the administration API uses. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// The node's name.
    pub name: String,
    /// Reads the replicated state and proposes changes to it.
    pub raft: RaftHandle,
    /// The current view of the cluster.
    pub view: ViewHandle,
    /// Connections to the other nodes.
    pub peers: Peers,
    /// The time that all nodes share.
    pub clock: ClusterTime,
    /// The HTTP server, which holds this node's listeners and mount logs.
    pub http: autoradio_http::Context,
    /// The etcd API, which writes backups.
    pub etcd: autoradio_etcd::Context,
    /// The HTTPS certificate and its renewal.
    pub https: autoradio_https::Context,
    /// The listener history and the play log.
    pub history: autoradio_history::History,
    /// The recordings of mounts.
    pub recordings: autoradio_recording::Recordings,
    /// The mounts' programmes, and the library.
    pub playout: autoradio_playout::Playout,
    /// Checks the URLs of fetched tracks.
    pub downloads: autoradio_downloads::Downloads,
    /// All kinds of data outside Raft.
    pub data: autoradio_files::data::Data,
    pub backup: autoradio_backup::Context,
    /// Provides this node's diagnostics and events.
    pub inspector: Arc<dyn Inspector>,
    /// The node's start time and readiness.
    pub life: Lifecycle,
    /// What keeps this node from restarting.
    pub restart: crate::RestartState,
    /// Cancelled when the node stops.
    pub stop: CancellationToken,
    /// Tracks the tasks that stream events to clients.
    pub tasks: TaskTracker,
}

/// Why the daemon has no running node. The reasons are kept apart so that a user whose machine has just rebooted is not
/// advised to create a new cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoNode {
    /// The daemon is not a member of any cluster.
    #[error("this node is not part of a cluster; run: autoradio-node init, or autoradio-node join HOST")]
    NotMember,
    /// The node is starting or joining a cluster.
    #[error("this node is starting or joining a cluster; try again in a moment, or check its log")]
    Starting,
    /// The node is shutting down.
    #[error("this node is shutting down")]
    Stopping,
}

impl From<NoNode> for Status {
    fn from(reason: NoNode) -> Self {
        Self::failed_precondition(reason.to_string())
    }
}

/// Looks up the daemon's running node. The admin socket is open before a node starts, so each call looks it up again.
#[derive(Clone)]
pub struct NodeHandle(Arc<dyn Fn() -> Result<Context, NoNode> + Send + Sync>);

impl NodeHandle {
    /// Creates a handle that calls `lookup` for each request.
    #[must_use]
    pub fn new(lookup: impl Fn() -> Result<Context, NoNode> + Send + Sync + 'static) -> Self {
        Self(Arc::new(lookup))
    }

    /// Returns the running node's context, or the error to send to the client.
    pub(crate) fn context(&self) -> Result<Context, Status> {
        Ok((self.0)()?)
    }
}
