//! The store's size and quota (etcd's `storage/quota.go`). Each node has its own quota, so the quota is checked before
//! a command is proposed. Only the resulting alarm is replicated.

use crate::{AlarmKind, Command, Machine, Op, PutRequest, TxnRequest, alarm};

/// The overhead counted per key version (etcd's `kvOverhead`). It is close to the real memory use.
pub(crate) const VERSION_BYTES: u64 = 256;
/// The size counted per lease (etcd's `leaseOverhead`).
pub(crate) const LEASE_BYTES: u64 = 64;

/// etcd's default quota: 2 GiB.
pub const QUOTA_DEFAULT_BYTES: u64 = 2 << 30;

/// Extra space for internal keys (mounts, members, claims) when clients have filled the quota. 50 nodes and 1,000
/// mounts use less than 1% of it.
pub const INTERNAL_RESERVE_BYTES: u64 = 64 << 20;

/// The store's size, as counted for the quota.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreSize {
    /// The size of all stored versions and leases.
    pub bytes: u64,
    /// The size that would remain if all history were compacted.
    pub live_bytes: u64,
}

/// Whether a command may be proposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// The command fits within the quota.
    Admitted,
    /// The command is rejected for lack of space.
    Refused,
    /// The command is rejected, and the NOSPACE alarm must be raised.
    RaiseAlarm,
}

impl Machine {
    /// The store's current size.
    #[must_use]
    pub fn size(&self) -> StoreSize {
        let leases = LEASE_BYTES * self.leases.len() as u64;
        StoreSize { bytes: self.store.bytes() + leases, live_bytes: self.store.live_bytes() + leases }
    }

    /// Whether `command` may be proposed at a node with this quota.
    #[must_use]
    pub fn admit(&self, command: &Command, quota_bytes: u64) -> Admission {
        let cost = cost(command);
        // Always admit a command that adds nothing, because it may free space.
        if cost == 0 {
            return Admission::Admitted;
        }
        let is_exempt = alarm::is_internal(command);
        let limit_bytes = if is_exempt { quota_bytes.saturating_add(INTERNAL_RESERVE_BYTES) } else { quota_bytes };
        match (self.size().bytes.saturating_add(cost) < limit_bytes, is_exempt) {
            (true, _) => Admission::Admitted,
            (false, true) => Admission::Refused,
            (false, false) if self.is_alarmed(AlarmKind::NoSpace) => Admission::Refused,
            (false, false) => Admission::RaiseAlarm,
        }
    }
}

/// The most bytes that a command can add.
pub(crate) fn cost(command: &Command) -> u64 {
    match command {
        Command::Put(put) => put_cost(put),
        Command::Txn(txn) => txn_cost(txn),
        Command::LeaseGrant { .. } | Command::NodeLease { .. } => LEASE_BYTES,
        Command::List(write) => write.cost(),
        Command::Library(write) => write.cost(),
        Command::Bin(write) => write.cost(),
        Command::Login(command) => command.cost(),
        Command::As(attributed) => cost(&attributed.command),
        _ => 0,
    }
}

pub(crate) fn put_cost(put: &PutRequest) -> u64 {
    VERSION_BYTES + (put.key.len() + put.value.len()) as u64
}

fn txn_cost(txn: &TxnRequest) -> u64 {
    let sum = |ops: &[Op]| -> u64 {
        let cost = |op: &Op| match op {
            Op::Put(put) => put_cost(put),
            Op::Txn(inner) => txn_cost(inner),
            Op::Range(_) | Op::Delete(_) => 0,
        };
        ops.iter().map(cost).sum()
    };
    sum(&txn.success).max(sum(&txn.failure))
}
