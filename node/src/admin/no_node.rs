//! Why there is no node behind a daemon.

use autoradio_watched::Watched;
use tokio::sync::watch;
use tonic::Status;

use crate::context::Context;

/// Why a daemon has no node at this moment. Who asks after a reboot must not be told to found a cluster anew.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Absent {
    /// It is part of no cluster.
    #[error("this node is not part of a cluster; run: autoradio-node init, or autoradio-node join HOST")]
    Stranger,
    /// It is about to be there.
    #[error("this node is starting, or joining a cluster: try again in a moment; its log says what it waits for")]
    Starting,
    /// It is about to be gone.
    #[error("this node is ending")]
    Ending,
}

/// The node behind a daemon, or why there is none.
pub type Presence = Result<Context, Absent>;

/// The node, once it is part of a cluster.
pub(crate) fn ready(presence: &watch::Receiver<Presence>) -> Result<Context, Status> {
    presence.value().map_err(|absent| Status::failed_precondition(absent.to_string()))
}
