//! Tracks this node's vote requests: which were granted, and which voters may still be writing to a slow disk.

use std::{collections::BTreeSet, sync::Arc};

use autoradio_machine::NodeId;

use crate::{
    threads::{Mutex, MutexGuard},
    types::Vote,
};

/// A term, and the id of a candidate in that term. As in openraft, the higher node id wins within a term.
pub(crate) type Ballot = (u64, NodeId);

/// The term and candidate of a vote.
pub(crate) fn ballot(vote: &Vote) -> Ballot {
    (vote.leader_id.term, vote.leader_id.node_id)
}

/// The vote requests of this node's latest election. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Votes(Arc<Mutex<Inner>>);

#[derive(Debug, Default)]
struct Inner {
    term: u64,
    pending: BTreeSet<NodeId>,
    granted: BTreeSet<NodeId>,
}

/// Guard for a vote request. The request counts as pending until the guard is dropped.
pub(crate) struct PendingVote {
    votes: Votes,
    term: u64,
    voter: NodeId,
}

impl Votes {
    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("the votes lock is not poisoned")
    }

    /// Registers a vote request to `voter`.
    pub(crate) fn begin_request(&self, term: u64, voter: NodeId) -> PendingVote {
        let mut inner = self.inner();
        if term > inner.term {
            *inner = Inner { term, ..Inner::default() };
        }
        if term == inner.term {
            inner.pending.insert(voter);
        }
        PendingVote { votes: self.clone(), term, voter }
    }

    /// The voters that have not responded yet.
    pub(crate) fn pending(&self) -> BTreeSet<NodeId> {
        self.inner().pending.clone()
    }

    /// The term of the latest election, and the voters that granted their vote.
    pub(crate) fn granted(&self) -> (u64, BTreeSet<NodeId>) {
        let inner = self.inner();
        (inner.term, inner.granted.clone())
    }
}

impl PendingVote {
    /// Records the voter's response.
    pub(crate) fn complete(self, is_granted: bool) {
        let mut inner = self.votes.inner();
        if is_granted && inner.term == self.term {
            inner.granted.insert(self.voter);
        }
    }
}

impl Drop for PendingVote {
    fn drop(&mut self) {
        let mut inner = self.votes.inner();
        if inner.term == self.term {
            inner.pending.remove(&self.voter);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_votes_of_the_latest_election_count() {
        let votes = Votes::default();
        let (late, first) = (votes.begin_request(3, 2), votes.begin_request(4, 2));
        let second = votes.begin_request(4, 3);
        late.complete(true);
        assert_eq!((votes.granted(), votes.pending()), ((4, BTreeSet::new()), BTreeSet::from([2, 3])));
        first.complete(true);
        second.complete(false);
        assert_eq!((votes.granted(), votes.pending()), ((4, BTreeSet::from([2])), BTreeSet::new()));
        drop(votes.begin_request(5, 3));
        assert_eq!((votes.granted(), votes.pending()), ((5, BTreeSet::new()), BTreeSet::new()));
    }
}
