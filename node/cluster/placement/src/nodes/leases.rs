//! Tracks lease expiry. The caller supplies the time.
//!
//! Only the leader tracks expiry, by its own monotonic clock. As in etcd, a new leader resets every lease to its full
//! TTL, so a lease can live longer than granted but never shorter.

use std::collections::BTreeMap;

use autoradio_machine::{LeaseId, LeaseInfo};

/// The deadline of each lease, kept on the leader.
#[derive(Debug, Default)]
pub struct LeaseTracker {
    /// The Raft term in which this node is the leader.
    term: Option<u64>,
    deadlines: BTreeMap<LeaseId, Deadline>,
}

#[derive(Clone, Copy, Debug)]
struct Deadline {
    ttl_s: i64,
    at_ms: u64,
}

impl Deadline {
    fn full_ttl(ttl_s: i64, now_ms: u64) -> Self {
        let ttl_ms = u64::try_from(ttl_s).unwrap_or(0).saturating_mul(1_000);
        Self { ttl_s, at_ms: now_ms.saturating_add(ttl_ms) }
    }
}

impl LeaseTracker {
    /// Sets the Raft term in which this node is the leader, or `None` if it is not the leader. Each new term resets all
    /// leases.
    pub fn set_leader_term(&mut self, term: Option<u64>) {
        if self.term != term {
            *self = Self { term, deadlines: BTreeMap::new() };
        }
    }

    /// Synchronizes with the state machine: new leases get their full TTL, and revoked leases are dropped.
    pub fn sync(&mut self, now_ms: u64, leases: &[LeaseInfo]) {
        let known = std::mem::take(&mut self.deadlines);
        let deadline = |lease: &LeaseInfo| known.get(&lease.id).copied();
        let tracked = leases.iter().filter(|_| self.term.is_some());
        self.deadlines = tracked
            .map(|lease| (lease.id, deadline(lease).unwrap_or_else(|| Deadline::full_ttl(lease.ttl_s, now_ms))))
            .collect();
    }

    /// Returns a lease's deadline. A lease that is not tracked yet starts with its full TTL.
    fn deadline(&mut self, now_ms: u64, lease: LeaseInfo) -> Option<&mut Deadline> {
        self.term?;
        let deadline = self.deadlines.entry(lease.id).or_insert_with(|| Deadline::full_ttl(lease.ttl_s, now_ms));
        // An expired lease is being revoked, and must not be renewed.
        (deadline.at_ms > now_ms).then_some(deadline)
    }

    /// Renews a lease and returns its TTL in seconds; `None` if the lease has expired or this node is not the leader.
    pub fn renew(&mut self, now_ms: u64, lease: LeaseInfo) -> Option<i64> {
        let deadline = self.deadline(now_ms, lease)?;
        *deadline = Deadline::full_ttl(deadline.ttl_s, now_ms);
        Some(deadline.ttl_s)
    }

    /// A lease's remaining time in milliseconds; `None` if the lease has expired or this node is not the leader.
    pub fn remaining_ms(&mut self, now_ms: u64, lease: LeaseInfo) -> Option<u64> {
        self.deadline(now_ms, lease).map(|deadline| deadline.at_ms - now_ms)
    }

    /// The time until the first lease expires unless it is renewed.
    #[must_use]
    pub fn until_first_expiry_ms(&self, now_ms: u64) -> Option<u64> {
        self.deadlines.values().map(|deadline| deadline.at_ms.saturating_sub(now_ms)).min()
    }

    /// The expired leases, in id order. The caller proposes their revocation.
    #[must_use]
    pub fn expired(&self, now_ms: u64) -> Vec<LeaseId> {
        self.deadlines.iter().filter(|(_, d)| d.at_ms <= now_ms).map(|(&id, _)| id).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lease(id: LeaseId, ttl_s: i64) -> LeaseInfo {
        LeaseInfo { id, ttl_s }
    }

    fn leader(leases: &[LeaseInfo]) -> LeaseTracker {
        let mut tracker = LeaseTracker::default();
        tracker.set_leader_term(Some(1));
        tracker.sync(0, leases);
        tracker
    }

    #[test]
    fn lease_expires_without_renewal() {
        let tracker = leader(&[lease(1, 10), lease(2, 20)]);
        assert_eq!(tracker.expired(9_999), Vec::<LeaseId>::new());
        assert_eq!(tracker.expired(10_000), [1]);
        assert_eq!(tracker.expired(20_000), [1, 2]);
    }

    #[test]
    fn renewal_extends_a_lease() {
        let mut tracker = leader(&[lease(1, 10)]);
        assert_eq!(tracker.renew(9_000, lease(1, 10)), Some(10));
        tracker.sync(9_500, &[lease(1, 10)]);
        assert_eq!(tracker.expired(18_999), Vec::<LeaseId>::new());
        assert_eq!(tracker.remaining_ms(18_000, lease(1, 10)), Some(1_000));
        assert_eq!(tracker.expired(19_000), [1]);
    }

    /// Regression test: a late keep-alive was granted two more seconds on a lease that was already being revoked.
    #[test]
    fn expired_lease_cannot_be_renewed() {
        let mut tracker = leader(&[lease(1, 10)]);
        assert_eq!(tracker.remaining_ms(9_999, lease(1, 10)), Some(1));
        assert_eq!((tracker.renew(10_000, lease(1, 10)), tracker.remaining_ms(10_000, lease(1, 10))), (None, None));
        assert_eq!(tracker.expired(10_000), [1], "the lease stays expired");
    }

    #[test]
    fn new_leader_resets_every_ttl() {
        let mut tracker = leader(&[lease(1, 10)]);
        tracker.set_leader_term(None);
        tracker.sync(5_000, &[lease(1, 10)]);
        assert_eq!(tracker.expired(1_000_000), Vec::<LeaseId>::new());
        assert_eq!(tracker.renew(6_000, lease(1, 10)), None, "only the leader renews leases");
        tracker.set_leader_term(Some(3));
        assert_eq!(tracker.renew(9_000, lease(1, 10)), Some(10), "renewal works before the first sync");
        tracker.sync(9_100, &[lease(1, 10)]);
        assert_eq!(tracker.expired(18_999), Vec::<LeaseId>::new());
        assert_eq!(tracker.expired(19_000), [1]);
    }

    #[test]
    fn revoked_leases_are_dropped_and_extreme_ttls_are_safe() {
        let mut tracker = leader(&[lease(1, i64::MAX), lease(2, -5)]);
        assert_eq!(tracker.expired(u64::MAX - 1), [2], "a negative TTL expires immediately");
        tracker.sync(1, &[]);
        assert_eq!(tracker.expired(u64::MAX), Vec::<LeaseId>::new());
    }
}
