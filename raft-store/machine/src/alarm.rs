//! Replicated alarms, as in etcd. While an alarm is active, some commands are rejected (etcd's `applierV3Capped` and
//! `applierV3Corrupt`). The cluster's internal commands are exempt, so that streams keep playing.

use serde::{Deserialize, Serialize};

use crate::{Command, Machine, NodeId, Op, Refusal, TxnRequest, quota, schema};

/// Maximum number of active alarms. A limit is needed because every command scans the alarms and, as in etcd, an alarm
/// may name a member that does not exist.
const ALARMS_MAX: usize = 1_000;

/// The condition that an alarm reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum AlarmKind {
    /// The store has reached its quota. Only the cluster's internal commands may add data.
    NoSpace,
    /// The members' states differ. Client writes are rejected.
    Corrupt,
}

/// An alarm, which stays active until it is disarmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Alarm {
    /// The member that the alarm concerns.
    pub member: NodeId,
    /// The reported condition.
    pub kind: AlarmKind,
}

impl Machine {
    /// The active alarms, ordered by member.
    #[must_use]
    pub fn alarms(&self) -> Vec<Alarm> {
        self.alarms.iter().copied().collect()
    }

    /// Whether any member has an active alarm of this kind.
    #[must_use]
    pub fn is_alarmed(&self, kind: AlarmKind) -> bool {
        self.alarms.iter().any(|alarm| alarm.kind == kind)
    }

    /// Rejects a command that an active alarm forbids.
    pub(crate) fn check_alarms(&self, command: &Command) -> Result<(), Refusal> {
        if self.alarms.is_empty() || is_internal(command) {
            return Ok(());
        }
        // Leases may still be revoked, so that no lock is held forever.
        let changes = matches!(
            command,
            Command::Put(_)
                | Command::Delete(_)
                | Command::Txn(_)
                | Command::Compact { .. }
                | Command::LeaseGrant { .. }
        );
        if changes && self.is_alarmed(AlarmKind::Corrupt) {
            return Err(Refusal::Corrupt);
        }
        if quota::cost(command) > 0 && self.is_alarmed(AlarmKind::NoSpace) {
            return Err(Refusal::NoSpace);
        }
        Ok(())
    }

    /// Raises or disarms an alarm. Returns whether that changed anything.
    pub(crate) fn set_alarm(&mut self, alarm: Alarm, active: bool) -> Result<bool, Refusal> {
        if !active {
            return Ok(self.alarms.remove(&alarm));
        }
        if self.rules.has_limits() && self.alarms.len() >= ALARMS_MAX && !self.alarms.contains(&alarm) {
            return Err(Refusal::Full { what: "alarms".into(), max: ALARMS_MAX as u64 });
        }
        Ok(self.alarms.insert(alarm))
    }
}

/// Whether a command touches only the cluster's internal state: keys under `autoradio/`, members and node leases.
pub(crate) fn is_internal(command: &Command) -> bool {
    match command {
        Command::Put(put) => is_internal_key(&put.key),
        Command::Delete(delete) => is_internal_key(&delete.key) && is_internal_end(&delete.range_end),
        Command::Txn(txn) => is_internal_txn(txn),
        Command::Compact { .. } | Command::LeaseGrant { .. } | Command::LeaseRevoke { .. } => false,
        Command::Init(_)
        | Command::MemberAdd(_)
        | Command::MemberUpdate(_)
        | Command::MemberRemove { .. }
        | Command::Alarm { .. }
        | Command::NodeLease { .. }
        | Command::Trust(_)
        | Command::Auth(_)
        | Command::MemberLevel { .. }
        | Command::Raise { .. }
        | Command::List(_)
        | Command::Library(_)
        | Command::Bin(_)
        | Command::Login(_)
        | Command::Reassign(_) => true,
        Command::As(attributed) => is_internal(&attributed.command),
    }
}

fn is_internal_txn(txn: &TxnRequest) -> bool {
    txn.success.iter().chain(&txn.failure).all(|op| match op {
        Op::Range(_) => true,
        Op::Put(put) => is_internal_key(&put.key),
        Op::Delete(delete) => is_internal_key(&delete.key) && is_internal_end(&delete.range_end),
        Op::Txn(inner) => is_internal_txn(inner),
    })
}

pub(crate) fn is_internal_key(key: &[u8]) -> bool {
    key.starts_with(schema::ROOT.as_bytes())
}

/// Whether a range that starts under `autoradio/` also ends there. An empty end means a single key.
fn is_internal_end(end: &[u8]) -> bool {
    end.is_empty() || is_internal_key(end) || end == schema::ROOT_END
}
