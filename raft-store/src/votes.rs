//! Tracks this node's vote requests: which were granted, and which voters may still be writing to a slow disk.

use std::{collections::BTreeSet, sync::Arc};

use autoradio_machine::NodeId;

use crate::{
    threads::{Mutex, MutexGuard},
    types::Vote,
};

/// A term and a candidate in it. As in openraft, the higher node id wins within a term.
pub(crate) type Ballot = (u64, NodeId);

/// The term and candidate of a vote.
pub(crate) fn ballot(vote: &Vote) -> Ballot {
    (vote.leader_id.term, vote.leader_id.voted_for().unwrap_or_default())
}

/// The vote requests of this node's latest election. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Votes(Arc<Mutex<Inner>>);

#[derive(Debug, Default)]
struct Inner {
    term: u64,
    awaited: BTreeSet<NodeId>,
    granted: BTreeSet<NodeId>,
}

/// Guard for a vote request. The request counts as pending until the guard is dropped.
pub(crate) struct Awaited {
    votes: Votes,
    term: u64,
    of: NodeId,
}

impl Votes {
    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("the votes lock is not poisoned")
    }

    /// Registers a vote request to `voter`.
    pub(crate) fn ask(&self, term: u64, of: NodeId) -> Awaited {
        let mut inner = self.inner();
        if term > inner.term {
            *inner = Inner { term, ..Inner::default() };
        }
        if term == inner.term {
            inner.awaited.insert(of);
        }
        Awaited { votes: self.clone(), term, of }
    }

    /// The voters that have not responded yet.
    pub(crate) fn awaited(&self) -> BTreeSet<NodeId> {
        self.inner().awaited.clone()
    }

    /// The term of the latest election, and the voters that granted their vote.
    pub(crate) fn granted(&self) -> (u64, BTreeSet<NodeId>) {
        let inner = self.inner();
        (inner.term, inner.granted.clone())
    }
}

impl Awaited {
    /// Records the voter's response.
    pub(crate) fn end(self, is_granted: bool) {
        let mut inner = self.votes.inner();
        if is_granted && inner.term == self.term {
            inner.granted.insert(self.of);
        }
    }
}

impl Drop for Awaited {
    fn drop(&mut self) {
        let mut inner = self.votes.inner();
        if inner.term == self.term {
            inner.awaited.remove(&self.of);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_those_of_the_last_candidacy_count() {
        let votes = Votes::default();
        let (late, first) = (votes.ask(3, 2), votes.ask(4, 2));
        let second = votes.ask(4, 3);
        late.end(true);
        assert_eq!((votes.granted(), votes.awaited()), ((4, BTreeSet::new()), BTreeSet::from([2, 3])));
        first.end(true);
        second.end(false);
        assert_eq!((votes.granted(), votes.awaited()), ((4, BTreeSet::from([2])), BTreeSet::new()));
        drop(votes.ask(5, 3));
        assert_eq!((votes.granted(), votes.awaited()), ((5, BTreeSet::new()), BTreeSet::new()));
    }
}

//~ Awaited>PendingVote awaited>pending ask>begin_request of>voter end>complete only_those_of_the_last_candidacy_count>only_votes_of_the_latest_election_count
