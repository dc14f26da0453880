//! Leader leases: when a majority last acknowledged this node as leader, and what this node has promised as a voter.
//!
//! A voter that receives a message from its leader promises to vote for no other candidate for a fixed time, called the
//! *lease*. A leader that a majority acknowledged within the lease is therefore still the leader (Ongaro's
//! dissertation, §6.4.1), and may respond without contacting the other nodes.
//!
//! The lease is checked at the time of each response, on a clock that keeps running while the process is stopped.
//! openraft's lease cannot be used for this: its clock stops with the machine, and it does not see our heartbeats.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use autoradio_machine::NodeId;

use crate::{
    Options, RaftStatus, Role, Transport,
    clock::{Clock, Moment},
    timeouts::Timeouts,
    votes::Ballot,
};

/// The leader counts as lost after no contact for this many times the maximum election timeout. By then, another leader
/// could have been elected.
const LEADER_LOSS_TIMEOUTS: u32 = 2;

/// This node's lease state, as leader and as voter. Clones share the same state.
#[derive(Clone, Debug)]
pub(crate) struct Quorum {
    clock: Clock,
    pub(crate) timeouts: Timeouts,
    state: Arc<Mutex<LeaseState>>,
}

#[derive(Debug, Default)]
struct LeaseState {
    /// The latest term in which this node was acknowledged as leader.
    leader_term: u64,
    /// For each node, the send time of the latest request that the node acknowledged in `leader_term`.
    acknowledged: BTreeMap<NodeId, Moment>,
    /// Set when this leader gets no responses from a majority. The leader must then allow the other nodes to hold an
    /// election.
    isolated: bool,
    /// The nodes whose last response said that they have voted for or seen a newer leader.
    refused: BTreeSet<NodeId>,
    /// Set during a leadership transfer. During a transfer, voters are released from their promise not to vote for
    /// another node.
    transferring: bool,
    /// The last term in which this node attempted a leadership transfer.
    transfer_term: u64,
    /// When this node last received a message from a leader. `last_leader` is that leader's ballot.
    last_contact: Moment,
    last_leader: Ballot,
    /// Messages from the last leader are ignored until this time, because that leader timed out and a candidate is
    /// campaigning.
    ignore_until: Moment,
    /// The highest ballot that this node has voted for or accepted as leader. Lower ballots are rejected. openraft
    /// allows two candidates in one term, and a node may vote for both in turn.
    highest_ballot: Ballot,
    /// When this node last voted.
    voted_at: Moment,
}

impl Quorum {
    /// Creates the state at startup. `voted` is the persisted ballot, or `None` for a new node. A restarted node may
    /// have granted a leader lease just before it stopped, so it waits one lease period before it votes. It also
    /// rejects leaders whose ballot is older than `voted`.
    pub(crate) fn new(options: &Options, transport: Arc<dyn Transport>, voted: Option<Ballot>) -> Self {
        let last_contact = if voted.is_some() { options.clock.now() } else { Moment::default() };
        let highest_ballot = voted.unwrap_or_default();
        Self {
            clock: options.clock,
            timeouts: Timeouts::new(options, transport),
            state: Arc::new(Mutex::new(LeaseState { last_contact, highest_ballot, ..LeaseState::default() })),
        }
    }

    fn state(&self) -> MutexGuard<'_, LeaseState> {
        self.state.lock().expect("the quorum lock is not poisoned")
    }

    pub(crate) fn now(&self) -> Moment {
        self.clock.now()
    }

    /// How long this node refuses other candidates after a message from its leader.
    pub(crate) fn election_timeout(&self) -> Duration {
        self.promise_duration(&self.state())
    }

    /// How long this node refuses to vote for other candidates. If the node has seen no leader since it started, the
    /// duration is only the leader lease, so that a cluster starts quickly even with a long election timeout.
    fn promise_duration(&self, state: &LeaseState) -> Duration {
        if state.last_leader == Ballot::default() {
            return self.timeouts.lease();
        }
        self.timeouts.election(self.timeouts.round_trip(state.last_leader.1))
    }

    /// How long a leader may be out of contact before it counts as lost.
    pub(crate) fn leader_loss_timeout(&self, status: &RaftStatus) -> Duration {
        let round_trip = match status.role {
            Role::Leader => self.timeouts.longest_round_trip(status.other_voters()),
            _ => status.leader.map_or(Duration::ZERO, |leader| self.timeouts.round_trip(leader)),
        };
        (self.timeouts.election(round_trip) + self.timeouts.max_jitter()) * LEADER_LOSS_TIMEOUTS
    }

    /// Records whether this leader has lost contact with the majority.
    pub(crate) fn set_isolated(&self, isolated: bool) {
        self.state().isolated = isolated;
    }

    /// Whether this leader is isolated and should send nothing to `node`.
    ///
    /// Messages still go to a node that has rejected this leader. That node will not renew the lease, and its response
    /// reveals the newer term. Without that response, this leader would never step down and campaign again.
    pub(crate) fn should_withhold_from(&self, node: NodeId) -> bool {
        let state = self.state();
        state.isolated && !state.refused.contains(&node)
    }

    /// Records that `node` rejected this leader because it has voted for or seen a newer one.
    pub(crate) fn record_rejection(&self, node: NodeId) {
        self.state().refused.insert(node);
    }

    /// Records that `node` acknowledged a request sent at `sent_at`. The acknowledgement renews that node's promise not
    /// to vote for another candidate.
    pub(crate) fn record_ack(&self, term: u64, node: NodeId, sent_at: Moment) {
        let mut state = self.state();
        if term > state.leader_term {
            (state.leader_term, state.acknowledged) = (term, BTreeMap::new());
        }
        state.refused.remove(&node);
        if term == state.leader_term && !state.transferring {
            let latest = state.acknowledged.entry(node).or_insert(sent_at);
            *latest = sent_at.max(*latest);
        }
    }

    /// The age of the most recent requests from this leader that a majority has acknowledged, measured from when they
    /// were sent. During a membership change, both the old and the new voter set need a majority. `None` if this node
    /// is not the leader, or if no majority has responded in this term.
    fn majority_age(&self, status: &RaftStatus) -> Option<Duration> {
        if status.role != Role::Leader {
            return None;
        }
        let now = self.now();
        let state = self.state();
        let ack_time = |id: &NodeId| match state.acknowledged.get(id) {
            _ if *id == status.node_id => Some(now),
            entry if state.leader_term == status.term => entry.copied(),
            _ => None,
        };
        let oldest =
            status.voter_sets.iter().map(|set| majority_at(set.iter().filter_map(ack_time).collect(), set.len()));
        oldest.min().flatten().map(|at| now.since(at))
    }

    /// Whether the leader named in `status` is still in contact. This check is needed because in openraft a leader
    /// keeps its role after losing its majority, and followers keep reporting a leader that has become unreachable.
    pub(crate) fn has_live_leader(&self, status: &RaftStatus) -> bool {
        let age = self.leader_contact_age(status);
        // This check runs for every request. The first comparison usually avoids looking up the round-trip times.
        age <= self.timeouts.configured().1 || age <= self.leader_loss_timeout(status)
    }

    /// How long the leader in `status` stays live if there is no further contact.
    pub(crate) fn time_until_leader_loss(&self, status: &RaftStatus) -> Duration {
        self.leader_loss_timeout(status).saturating_sub(self.leader_contact_age(status))
    }

    fn leader_contact_age(&self, status: &RaftStatus) -> Duration {
        match status.role {
            Role::Leader => self.majority_age(status).unwrap_or_else(|| self.elected_age()),
            _ => self.time_since_leader(),
        }
    }

    /// The time since this node's last vote. A newly elected leader has no acknowledgements yet, so it uses this time
    /// in place of their age.
    fn elected_age(&self) -> Duration {
        self.now().since(self.state().voted_at)
    }

    /// Whether this node is the leader and a majority of the voters probably still follow it, because their election
    /// timeouts have not expired yet.
    pub(crate) fn is_followed(&self, status: &RaftStatus) -> bool {
        // Allow one extra round trip, because an acknowledgement is already that old when it arrives.
        let round_trip = self.timeouts.longest_round_trip(status.other_voters());
        self.is_acknowledged_within(status, self.timeouts.election(round_trip) + round_trip)
    }

    /// Whether this node holds the leader lease, so that no other node can be the leader now.
    pub(crate) fn has_lease(&self, status: &RaftStatus) -> bool {
        let is_released = self.state().transfer_term >= status.term;
        !is_released && self.is_acknowledged_within(status, self.timeouts.lease())
    }

    fn is_acknowledged_within(&self, status: &RaftStatus, time: Duration) -> bool {
        let is_transferring = self.state().transferring;
        // Leave a 10% margin for clock drift.
        !is_transferring && self.majority_age(status).is_some_and(|age| age <= time * 9 / 10)
    }

    /// Starts a leadership transfer, which releases the voters from their promise not to elect another leader. The
    /// target may still win the election after this node has given up on the transfer. The leader lease therefore stays
    /// invalid for the rest of the term, and each confirmation of leadership needs a response from a majority.
    pub(crate) fn begin_transfer(&self, term: u64) -> LeaseRelease {
        let mut state = self.state();
        (state.transferring, state.transfer_term) = (true, term);
        LeaseRelease(self.clone())
    }

    /// Records a message from `leader` and renews this node's promise not to vote for another node. Returns false and
    /// promises nothing if this node knows a higher ballot or is ignoring this leader.
    pub(crate) fn accept_leader(&self, leader: Ballot) -> bool {
        let now = self.now();
        let mut state = self.state();
        if leader < state.highest_ballot || state.is_ignoring(leader, now) {
            return false;
        }
        (state.last_contact, state.last_leader, state.ignore_until, state.highest_ballot) =
            (now, leader, Moment::default(), leader);
        true
    }

    /// Whether this node ignores `leader` because a candidate is about to replace it.
    pub(crate) fn is_ignoring(&self, leader: Ballot) -> bool {
        self.state().is_ignoring(leader, self.now())
    }

    /// Ignores the last leader for the duration `limit`, or until `stop_ignoring_leader` is called. Called when this
    /// node grants a pre-vote to `candidate` or is the candidate itself. Returns false if the leader has been seen in
    /// the meantime.
    ///
    /// This guards against an old leader that returns between the pre-vote and the vote. This node would then renew its
    /// promise to that leader and refuse the vote. The candidate's higher term would still depose the old leader,
    /// leaving the cluster without a leader.
    pub(crate) fn ignore_leader(&self, candidate: NodeId, limit: Duration) -> bool {
        let now = self.now();
        let mut state = self.state();
        let allowed = !state.is_promised(candidate, now, self.promise_duration(&state));
        if allowed {
            state.ignore_until = now + limit;
        }
        allowed
    }

    /// Accepts messages from the last leader again.
    pub(crate) fn stop_ignoring_leader(&self) {
        self.state().ignore_until = Moment::default();
    }

    /// Whether this node must not vote for `candidate` now, because it has promised the leader not to vote for other
    /// nodes.
    pub(crate) fn is_promised(&self, candidate: NodeId) -> bool {
        let (now, state) = (self.now(), self.state());
        state.is_promised(candidate, now, self.promise_duration(&state))
    }

    /// The highest ballot that this node has voted for or seen.
    pub(crate) fn highest_ballot(&self) -> Ballot {
        self.state().highest_ballot
    }

    /// The time since the last message from a leader.
    pub(crate) fn time_since_leader(&self) -> Duration {
        self.now().since(self.state().last_contact)
    }

    /// Whether the election timeout has expired.
    pub(crate) fn is_leader_timed_out(&self) -> bool {
        self.time_since_leader() > self.election_timeout()
    }

    /// Whether this node may vote for `candidate`, which may be itself. A promise to a live leader forbids that, except
    /// in a leadership transfer. If the vote is allowed, leaders with lower ballots are rejected from now on.
    pub(crate) fn may_vote(&self, candidate: Ballot, is_transfer: bool) -> bool {
        let now = self.now();
        let mut state = self.state();
        let allowed = is_transfer || !state.is_promised(candidate.1, now, self.promise_duration(&state));
        if allowed {
            (state.highest_ballot, state.voted_at) = (candidate.max(state.highest_ballot), now);
        }
        allowed
    }
}

impl LeaseState {
    /// Whether this node must refuse to vote for `candidate` because it has promised to support its current leader. A
    /// vote for that leader is always allowed. So if a failed candidate has deposed the leader, the leader can be
    /// re-elected at once.
    fn is_promised(&self, candidate: NodeId, now: Moment, lease: Duration) -> bool {
        let is_same_leader = self.last_leader.1 == candidate && self.highest_ballot == self.last_leader;
        now.since(self.last_contact) <= lease && !is_same_leader
    }

    fn is_ignoring(&self, leader: Ballot, now: Moment) -> bool {
        leader <= self.last_leader && now < self.ignore_until
    }
}

/// The latest moment at which a majority had acknowledged this leader. `voters` is the total number of voters.
fn majority_at(mut times: Vec<Moment>, voters: usize) -> Option<Moment> {
    times.sort_unstable_by(|a, b| b.cmp(a));
    times.get(voters / 2).copied()
}

/// Guard for a leadership transfer. Dropping it discards all earlier acknowledgements.
pub(crate) struct LeaseRelease(Quorum);

impl Drop for LeaseRelease {
    fn drop(&mut self) {
        let mut state = self.0.state();
        (state.transferring, state.acknowledged) = (false, BTreeMap::new());
    }
}

#[cfg(test)]
mod tests;
