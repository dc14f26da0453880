//! Holds back proposals while the cluster is below [`autoradio_machine::Level::MINIMUM`]. No other code has to check
//! for the features up to that level.

use autoradio_machine::{Command, Machine};
use autoradio_store::ConsensusError;
use tokio::time::timeout;

use super::{PROPOSE_TIMEOUT, RaftError, RaftHandle};

impl RaftHandle {
    /// Waits for the minimum level, which a new or upgraded cluster reaches moments after it has a leader. The commands
    /// that lead there pass at once.
    pub(super) async fn await_minimum_level(&self, command: &Command) -> Result<(), RaftError> {
        let is_reached = || self.read(Machine::require_minimum_level).is_ok();
        if command.forms_cluster() || is_reached() {
            return Ok(());
        }
        let mut status = self.watch_status();
        let raised = async { while !is_reached() && status.changed().await.is_ok() {} };
        if timeout(self.peers().consensus_timeout(PROPOSE_TIMEOUT), raised).await.is_err() {
            if !self.has_majority() {
                return Err(RaftError::NoLeader);
            }
            // This node may only be lagging, and must then not blame a member.
            self.barrier().await?;
        }
        Ok(self.read(Machine::require_minimum_level).map_err(ConsensusError::Refused)?)
    }
}
