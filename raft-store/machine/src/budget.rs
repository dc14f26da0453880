//! Limits on the cost of one command.
//!
//! `apply` runs on every node, and again at each restart. A small but expensive request, such as a hundred ranges over
//! all keys, must therefore be rejected before it can exhaust a node. All nodes must reject the request at the same
//! point, so these limits are part of the replicated rules.

use bytes::Bytes;

use crate::Refusal;

/// Maximum keys that one command may scan or change: a few hundred milliseconds of work. etcd has no such limit.
pub const KEYS_MAX: usize = 100_000;

/// Maximum size of one command's response. It equals the default message limit of gRPC clients, and is half the message
/// limit between nodes.
pub const RESPONSE_BYTES_MAX: usize = 4 << 20;

/// The overhead counted per key-value pair, for its metadata and framing.
const PAIR_BYTES: usize = 64;

/// The remaining budget of one command or read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    keys: usize,
    bytes: usize,
}

impl Budget {
    /// The budget of one command.
    pub const COMMAND: Self = Self::new(KEYS_MAX, RESPONSE_BYTES_MAX);

    /// A budget for scanning `keys` keys and returning `bytes` bytes.
    #[must_use]
    pub const fn new(keys: usize, bytes: usize) -> Self {
        Self { keys, bytes }
    }

    /// Charges for one key that is scanned or changed.
    pub(crate) fn charge_key(&mut self) -> Result<(), Refusal> {
        self.keys = self.keys.checked_sub(1).ok_or(Refusal::TooManyKeys)?;
        Ok(())
    }

    /// Deducts one key-value pair from the response's budget.
    pub(crate) fn charge_response(&mut self, key: &Bytes, value: &Bytes) -> Result<(), Refusal> {
        let bytes = PAIR_BYTES.saturating_add(key.len()).saturating_add(value.len());
        self.bytes = self.bytes.checked_sub(bytes).ok_or(Refusal::AnswerTooLarge)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use imbl::OrdSet;

    use super::*;
    use crate::{
        Command, Machine, PutRequest,
        machine::{LEASES_MAX, Lease},
    };

    /// Revoking a lease must never fail, so the limit is enforced when keys are attached.
    #[test]
    fn keys_per_lease_are_limited() {
        let mut machine = Machine::default();
        machine.apply(1, &Command::LeaseGrant { id: 7, ttl_s: 60 }).result.expect("the lease is granted");
        let lease = machine.leases.get_mut(&7).expect("the lease exists");
        lease.keys = (0..KEYS_MAX).map(|i| Bytes::from(i.to_string())).collect();
        let mut attach = |key: &'static str| {
            let put = PutRequest { key: key.into(), lease: 7, ..PutRequest::default() };
            machine.apply(2, &Command::Put(put)).result.map(drop)
        };
        assert_eq!(attach("one more"), Err(Refusal::LeaseFull));
        assert_eq!(attach("5"), Ok(()), "the key is already attached");
    }

    /// Without a limit, a client could keep all members busy indefinitely by creating long-lived leases.
    #[test]
    fn client_leases_are_limited_but_node_leases_are_not() {
        let mut machine = Machine::default();
        let lease = Lease { ttl_s: 60, keys: OrdSet::new() };
        let most = i64::try_from(LEASES_MAX).expect("the limit fits in an i64");
        machine.leases = (1..=most).map(|id| (id, lease.clone())).collect();
        let refused =
            machine.apply(1, &Command::LeaseGrant { id: 0, ttl_s: 60 }).result.expect_err("the limit is reached");
        assert!(refused.to_string().contains("100000 leases"), "{refused}");
        assert!(machine.apply(1, &Command::NodeLease { ttl_s: 10 }).result.is_ok(), "node leases are exempt");
    }
}
