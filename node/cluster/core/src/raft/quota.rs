//! Enforces the storage quota before a command is proposed, like etcd's `quotaAlarmer`. A command that would exceed the
//! quota is rejected, and the first such command raises the cluster-wide alarm.

use autoradio_machine::{Admission, Alarm, AlarmKind, Command, Refusal};
use autoradio_store::ConsensusError;

use super::{RaftError, RaftHandle};

impl RaftHandle {
    /// Rejects a command that would exceed this node's quota.
    pub(super) async fn admit(&self, command: &Command) -> Result<(), RaftError> {
        let quota_bytes = self.quota_bytes();
        match self.read(|machine| machine.admit(command, quota_bytes)) {
            Admission::Admitted => return Ok(()),
            Admission::Refused => {}
            Admission::RaiseAlarm => self.raise_no_space(quota_bytes).await?,
        }
        Err(ConsensusError::Refused(Refusal::NoSpace).into())
    }

    async fn raise_no_space(&self, quota_bytes: u64) -> Result<(), RaftError> {
        let alarm = Alarm { member: self.node_id(), kind: AlarmKind::NoSpace };
        tracing::error!(quota_bytes, "the store has reached its quota: only deletes and compactions are accepted now");
        self.propose_admitted(&Command::Alarm { alarm, active: true }).await.map(drop)
    }
}
