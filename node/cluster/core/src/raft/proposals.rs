//! Metrics on this node's proposals.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::RaftError;

/// Counts this node's pending and failed proposals.
#[derive(Debug, Default)]
pub struct ProposalCounters {
    pending: AtomicU64,
    failed: AtomicU64,
}

/// Guard that counts a proposal as pending until it is dropped.
pub(super) struct PendingGuard<'a> {
    proposals: &'a ProposalCounters,
}

impl ProposalCounters {
    /// The number of proposals in flight.
    #[must_use]
    pub fn pending(&self) -> u64 {
        self.pending.load(Relaxed)
    }

    /// The number of failed proposals since startup. A rejection by the state machine does not count, because the entry
    /// was applied.
    #[must_use]
    pub fn failed(&self) -> u64 {
        self.failed.load(Relaxed)
    }

    pub(super) fn begin(&self) -> PendingGuard<'_> {
        self.pending.fetch_add(1, Relaxed);
        PendingGuard { proposals: self }
    }
}

impl PendingGuard<'_> {
    pub(super) fn end(self, error: Option<&RaftError>) {
        if error.is_some_and(|error| error.refusal().is_none()) {
            self.proposals.failed.fetch_add(1, Relaxed);
        }
    }
}

impl Drop for PendingGuard<'_> {
    fn drop(&mut self) {
        self.proposals.pending.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Refusal;
    use autoradio_store::ConsensusError;

    use super::*;

    #[test]
    fn rejection_is_not_a_failure_and_dropped_proposal_is_not_pending() {
        let proposals = ProposalCounters::default();
        let refused = RaftError::Consensus(ConsensusError::Refused(Refusal::EmptyKey));
        proposals.begin().end(Some(&refused));
        proposals.begin().end(None);
        drop(proposals.begin());
        assert_eq!((proposals.pending(), proposals.failed()), (0, 0));
        let last = proposals.begin();
        assert_eq!(proposals.pending(), 1);
        last.end(Some(&RaftError::NoLeader));
        assert_eq!((proposals.pending(), proposals.failed()), (0, 1));
    }
}
