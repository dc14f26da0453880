//! The state of a restart that the daemon holds back, and the override of its wait.

use autoradio_placement::nodes::restart::RestartLoad;
use autoradio_proto::failure;
use autoradio_runtime::watched::WatchExt;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tonic::Status;

/// What keeps this node from restarting. Clones share the state.
#[derive(Clone, Default)]
pub struct RestartState {
    /// The obstacles, for the load report.
    pub load: watch::Sender<RestartLoad>,
    forced: CancellationToken,
}

impl RestartState {
    /// Whether an administrator has ended the wait.
    #[must_use]
    pub fn is_forced(&self) -> bool {
        self.forced.is_cancelled()
    }

    pub(crate) fn force(&self) -> Result<(), Status> {
        match self.load.value() {
            RestartLoad { failure: Some(reason), .. } => Err(failure::conflict(format!(
                "the next start would fail: {reason}. Correct that, or run systemctl stop autoradio-node"
            ))),
            RestartLoad { waits_for: None, .. } => {
                Err(failure::conflict("this node is not waiting to restart; run systemctl restart autoradio-node"))
            }
            RestartLoad { .. } => {
                self.forced.cancel();
                Ok(())
            }
        }
    }
}
