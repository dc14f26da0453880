//! Whether the daemon has a running node, and if not, why.

use autoradio_watched::WatchExt;
use tokio::sync::watch;
use tonic::Status;

use crate::context::Context;

/// Why the daemon has no running node. The cases are distinct so that, after a reboot, users are not advised to create
/// a new cluster.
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

/// The daemon's running node, or the reason why there is none.
pub type NodeState = Result<Context, NoNode>;

/// Returns the running node's context, or the error to send to the client.
pub(crate) fn ready(presence: &watch::Receiver<NodeState>) -> Result<Context, Status> {
    presence.value().map_err(|absent| Status::failed_precondition(absent.to_string()))
}
