//! The time of leases. Pure: the caller says what time it is.
//!
//! Only the leader counts, by its own monotonic clock; a new leader gives every lease its full time anew (as etcd
//! does), so that a lease can live longer than granted but never shorter.

use std::collections::BTreeMap;

use autoradio_machine::{LeaseId, LeaseInfo};

/// When each lease runs out, on the leader.
#[derive(Debug, Default)]
pub struct LeaseKeeper {
    /// The term in which this node leads.
    term: Option<u64>,
    deadlines: BTreeMap<LeaseId, Deadline>,
}

#[derive(Clone, Copy, Debug)]
struct Deadline {
    ttl_s: i64,
    at_ms: u64,
}

impl Deadline {
    fn anew(ttl_s: i64, now_ms: u64) -> Self {
        let ttl_ms = u64::try_from(ttl_s).unwrap_or(0).saturating_mul(1_000);
        Self { ttl_s, at_ms: now_ms.saturating_add(ttl_ms) }
    }
}

impl LeaseKeeper {
    /// Follows this node's leadership: with each that begins, all leases begin anew.
    pub fn lead(&mut self, term: Option<u64>) {
        if self.term != term {
            *self = Self { term, deadlines: BTreeMap::new() };
        }
    }

    /// Follows the machine: leases that are new get their full time, those gone are forgotten.
    pub fn sync(&mut self, now_ms: u64, leases: &[LeaseInfo]) {
        let known = std::mem::take(&mut self.deadlines);
        let deadline = |lease: &LeaseInfo| known.get(&lease.id).copied();
        let followed = leases.iter().filter(|_| self.term.is_some());
        self.deadlines = followed
            .map(|lease| (lease.id, deadline(lease).unwrap_or_else(|| Deadline::anew(lease.ttl_s, now_ms))))
            .collect();
    }

    /// A lease's deadline; one that is not known yet has its full time.
    fn deadline(&mut self, now_ms: u64, lease: LeaseInfo) -> Option<&mut Deadline> {
        self.term?;
        let deadline = self.deadlines.entry(lease.id).or_insert_with(|| Deadline::anew(lease.ttl_s, now_ms));
        // Its time is up: it is being revoked, whoever asks for it now.
        (deadline.at_ms > now_ms).then_some(deadline)
    }

    /// Gives a lease its full time anew; its time to live in seconds, or `None` where its time is up or this node does not
    /// lead.
    pub fn keep(&mut self, now_ms: u64, lease: LeaseInfo) -> Option<i64> {
        let deadline = self.deadline(now_ms, lease)?;
        *deadline = Deadline::anew(deadline.ttl_s, now_ms);
        Some(deadline.ttl_s)
    }

    /// What is left of a lease's time, in milliseconds; `None` as with [`LeaseKeeper::keep`].
    pub fn remaining_ms(&mut self, now_ms: u64, lease: LeaseInfo) -> Option<u64> {
        self.deadline(now_ms, lease).map(|deadline| deadline.at_ms - now_ms)
    }

    /// The leases that have run out, oldest id first: to be revoked by a proposal.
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

    fn leader(leases: &[LeaseInfo]) -> LeaseKeeper {
        let mut keeper = LeaseKeeper::default();
        keeper.lead(Some(1));
        keeper.sync(0, leases);
        keeper
    }

    #[test]
    fn a_lease_that_is_not_kept_runs_out() {
        let keeper = leader(&[lease(1, 10), lease(2, 20)]);
        assert_eq!(keeper.expired(9_999), Vec::<LeaseId>::new());
        assert_eq!(keeper.expired(10_000), [1]);
        assert_eq!(keeper.expired(20_000), [1, 2]);
    }

    #[test]
    fn a_lease_that_is_kept_lives_on() {
        let mut keeper = leader(&[lease(1, 10)]);
        assert_eq!(keeper.keep(9_000, lease(1, 10)), Some(10));
        keeper.sync(9_500, &[lease(1, 10)]);
        assert_eq!(keeper.expired(18_999), Vec::<LeaseId>::new());
        assert_eq!(keeper.remaining_ms(18_000, lease(1, 10)), Some(1_000));
        assert_eq!(keeper.expired(19_000), [1]);
    }

    /// Who came late, while what had run out was being revoked, was promised two seconds more of a lease that was gone then.
    #[test]
    fn a_lease_whose_time_is_up_is_gone_for_whoever_asks() {
        let mut keeper = leader(&[lease(1, 10)]);
        assert_eq!(keeper.remaining_ms(9_999, lease(1, 10)), Some(1));
        assert_eq!((keeper.keep(10_000, lease(1, 10)), keeper.remaining_ms(10_000, lease(1, 10))), (None, None));
        assert_eq!(keeper.expired(10_000), [1], "and it stays so");
    }

    #[test]
    fn a_new_leader_gives_full_time_anew() {
        let mut keeper = leader(&[lease(1, 10)]);
        keeper.lead(None);
        keeper.sync(5_000, &[lease(1, 10)]);
        assert_eq!(keeper.expired(1_000_000), Vec::<LeaseId>::new());
        assert_eq!(keeper.keep(6_000, lease(1, 10)), None, "only the leader keeps leases");
        keeper.lead(Some(3));
        assert_eq!(keeper.keep(9_000, lease(1, 10)), Some(10), "before it was looked through");
        keeper.sync(9_100, &[lease(1, 10)]);
        assert_eq!(keeper.expired(18_999), Vec::<LeaseId>::new());
        assert_eq!(keeper.expired(19_000), [1]);
    }

    #[test]
    fn a_revoked_lease_is_forgotten_and_absurd_times_do_no_harm() {
        let mut keeper = leader(&[lease(1, i64::MAX), lease(2, -5)]);
        assert_eq!(keeper.expired(u64::MAX - 1), [2], "a negative time is over at once");
        keeper.sync(1, &[]);
        assert_eq!(keeper.expired(u64::MAX), Vec::<LeaseId>::new());
    }
}
