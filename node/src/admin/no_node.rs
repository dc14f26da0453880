//! Whether the daemon has a running node, and if not, why.

use autoradio_watched::Watched;
use tokio::sync::watch;
use tonic::Status;

use crate::context::Context;

/// Why the daemon has no running node. The cases are distinct so that, after a reboot, users are not advised to create
/// a new cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Absent {
    /// The daemon is not a member of any cluster.
    #[error("this node is not part of a cluster; run: autoradio-node init, or autoradio-node join HOST")]
    Stranger,
    /// The node is starting or joining a cluster.
    #[error("this node is starting or joining a cluster; try again in a moment, or check its log")]
    Starting,
    /// The node is shutting down.
    #[error("this node is shutting down")]
    Ending,
}

/// The daemon's running node, or the reason why there is none.
pub type Presence = Result<Context, Absent>;

/// Returns the running node's context, or the error to send to the client.
pub(crate) fn ready(presence: &watch::Receiver<Presence>) -> Result<Context, Status> {
    presence.value().map_err(|absent| Status::failed_precondition(absent.to_string()))
}

//~ Absent>NoNode Stranger>NotMember Ending>Stopping Presence>NodeState
