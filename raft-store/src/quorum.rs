//! Leader leases: when a majority last acknowledged this node as leader, and what this node has promised as a voter.
//!
//! A voter that receives a message from its leader promises to vote for no other candidate for a while, the *lease*. A
//! leader that a majority acknowledged within the lease is therefore still the leader (Ongaro's dissertation, §6.4.1),
//! and may respond on its own authority.
//!
//! The lease is checked at the time of each response, on a clock that keeps running while the process is stopped.
//! openraft 0.9 reports the age of the last acknowledgement only in its metrics, where it goes stale.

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

/// A leader counts as lost after this many maximum election timeouts without contact. By then it could have been
/// replaced.
const UNHEARD_ELECTIONS: u32 = 2;

/// This node's lease state, as leader and as voter. Clones share the same state.
#[derive(Clone, Debug)]
pub(crate) struct Quorum {
    clock: Clock,
    pub(crate) timeouts: Timeouts,
    known: Arc<Mutex<Known>>,
}

#[derive(Debug, Default)]
struct Known {
    /// The latest term in which this node was acknowledged as leader.
    leading: u64,
    /// For each node, the send time of the latest request that it acknowledged in that term.
    asked: BTreeMap<NodeId, Moment>,
    /// Set when no majority responds to this leader. It must then not keep the others from electing a new one.
    unheard: bool,
    /// The nodes whose last response said that they have voted for or seen a newer leader.
    refused: BTreeSet<NodeId>,
    /// Set during a leadership transfer, which releases the voters from their promise.
    handing_on: bool,
    /// The last term in which this node attempted a leadership transfer.
    released: u64,
    /// When this node last received a message from a leader. The next field is that leader's ballot.
    heard: Moment,
    heard_of: Ballot,
    /// The last leader is ignored until this time, because it timed out and a candidate is campaigning.
    let_go: Moment,
    /// The highest ballot that this node has voted for or accepted as leader. Lower ballots are rejected. openraft
    /// allows two candidates in one term, and a node may vote for both in turn.
    bound: Ballot,
    /// When this node last voted.
    voted_at: Moment,
}

impl Quorum {
    /// Creates the state at startup. `voted` is the persisted ballot, or `None` for a new node, which has promised
    /// nothing. A restarted node may have made a promise just before it stopped, so it waits out one lease. It also
    /// rejects leaders older than its vote.
    pub(crate) fn new(options: &Options, transport: Arc<dyn Transport>, voted: Option<Ballot>) -> Self {
        let heard = if voted.is_some() { options.clock.now() } else { Moment::default() };
        let bound = voted.unwrap_or_default();
        Self {
            clock: options.clock,
            timeouts: Timeouts::new(options, transport),
            known: Arc::new(Mutex::new(Known { heard, bound, ..Known::default() })),
        }
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().expect("the quorum lock is not poisoned")
    }

    pub(crate) fn now(&self) -> Moment {
        self.clock.now()
    }

    /// How long this node refuses other candidates after a message from its leader.
    pub(crate) fn election_timeout(&self) -> Duration {
        self.promise(&self.known())
    }

    /// A node that has seen no leader since it started waits only for the lease, so a cluster starts quickly with any
    /// timeout.
    fn promise(&self, known: &Known) -> Duration {
        if known.heard_of == Ballot::default() {
            return self.timeouts.lease();
        }
        self.timeouts.election(self.timeouts.round_trip(known.heard_of.1))
    }

    /// How long a leader may be out of contact before it counts as lost.
    pub(crate) fn unheard_max(&self, status: &RaftStatus) -> Duration {
        let round_trip = match status.role {
            Role::Leader => self.timeouts.longest_round_trip(status),
            _ => status.leader.map_or(Duration::ZERO, |leader| self.timeouts.round_trip(leader)),
        };
        (self.timeouts.election(round_trip) + self.timeouts.spread()) * UNHEARD_ELECTIONS
    }

    /// Records whether this leader has lost contact with the majority.
    pub(crate) fn set_unheard(&self, unheard: bool) {
        self.known().unheard = unheard;
    }

    /// Whether this isolated leader should send nothing to `node`. A node that has rejected it is exempt: that node
    /// makes no promise, and its response reveals the newer term. Without it, this leader would never step down and
    /// campaign again.
    pub(crate) fn is_unheard_by(&self, node: NodeId) -> bool {
        let known = self.known();
        known.unheard && !known.refused.contains(&node)
    }

    /// Records that `node` rejected this leader because it has voted for or seen a newer one.
    pub(crate) fn refused(&self, node: NodeId) {
        self.known().refused.insert(node);
    }

    /// Records that `node` acknowledged a request sent at `sent_at`, and so renewed its promise.
    pub(crate) fn answered(&self, term: u64, node: NodeId, asked: Moment) {
        let mut known = self.known();
        if term > known.leading {
            (known.leading, known.asked) = (term, BTreeMap::new());
        }
        known.refused.remove(&node);
        if term == known.leading && !known.handing_on {
            let latest = known.asked.entry(node).or_insert(asked);
            *latest = asked.max(*latest);
        }
    }

    /// The age of the latest requests that a majority acknowledged (of both voter sets, during a membership change).
    /// `None` if this node is not the leader, or no majority has responded in this term.
    fn majority_age(&self, status: &RaftStatus) -> Option<Duration> {
        if status.role != Role::Leader {
            return None;
        }
        let now = self.now();
        let known = self.known();
        let asked = |id: &NodeId| match known.asked.get(id) {
            _ if *id == status.node_id => Some(now),
            asked if known.leading == status.term => asked.copied(),
            _ => None,
        };
        let oldest = status.voter_sets.iter().map(|set| majority_at(set.iter().filter_map(asked).collect(), set.len()));
        oldest.min().flatten().map(|at| now.since(at))
    }

    /// Whether the leader in `status` is still in contact. openraft's leader keeps its role without a majority, and its
    /// followers keep naming a leader that has become unreachable.
    pub(crate) fn hears_leader(&self, status: &RaftStatus) -> bool {
        let age = match status.role {
            Role::Leader => self.majority_age(status).unwrap_or_else(|| self.elected_age()),
            _ => self.silent(),
        };
        // This runs for every request, and the first comparison spares it the lookup of round trips.
        age <= self.timeouts.configured().1 || age <= self.unheard_max(status)
    }

    /// The time since this node's last vote. It stands in for the acknowledgements that a newly elected leader does not
    /// have yet.
    fn elected_age(&self) -> Duration {
        self.now().since(self.known().voted_at)
    }

    /// Whether this node is the leader and a majority has probably not timed out on it yet.
    pub(crate) fn is_followed(&self, status: &RaftStatus) -> bool {
        // An acknowledgement is already one round trip old when it arrives.
        let round_trip = self.timeouts.longest_round_trip(status);
        self.is_answered_within(status, self.timeouts.election(round_trip) + round_trip)
    }

    /// Whether this node holds the leader lease, so that no other node can be the leader now.
    pub(crate) fn is_sure(&self, status: &RaftStatus) -> bool {
        let is_released = self.known().released >= status.term;
        !is_released && self.is_answered_within(status, self.timeouts.lease())
    }

    fn is_answered_within(&self, status: &RaftStatus, time: Duration) -> bool {
        let is_handing_on = self.known().handing_on;
        // Leave a 10% margin for clock drift.
        !is_handing_on && self.majority_age(status).is_some_and(|age| age <= time * 9 / 10)
    }

    /// Starts a leadership transfer, which releases the voters from their promise. The target may still win after this
    /// node has given up on the transfer. So the lease stays invalid for the rest of the term, and each confirmation
    /// needs a majority.
    pub(crate) fn hand_on(&self, term: u64) -> HandingOn {
        let mut known = self.known();
        (known.handing_on, known.released) = (true, term);
        HandingOn(self.clone())
    }

    /// Records a message from `leader` and renews the promise. Returns false and promises nothing if this node knows a
    /// higher ballot or is ignoring this leader.
    pub(crate) fn hear(&self, leader: Ballot) -> bool {
        let now = self.now();
        let mut known = self.known();
        if leader < known.bound || known.has_let_go(leader, now) {
            return false;
        }
        (known.heard, known.heard_of, known.let_go, known.bound) = (now, leader, Moment::default(), leader);
        true
    }

    /// Whether this node ignores `leader` because a candidate is about to replace it.
    pub(crate) fn has_let_go(&self, leader: Ballot) -> bool {
        self.known().has_let_go(leader, self.now())
    }

    /// Ignores the last leader for `limit`, or until `stop_ignoring_leader`. Called when this node grants a pre-vote to
    /// `candidate` or is the candidate itself. Returns false if the leader has been seen in the meantime.
    ///
    /// A leader that returned between the pre-vote and the vote would otherwise get a promise that blocks the vote. The
    /// candidate's higher term would still depose it, which would leave the cluster without a leader.
    pub(crate) fn let_go(&self, candidate: NodeId, limit: Duration) -> bool {
        let now = self.now();
        let mut known = self.known();
        let may = !known.is_promised(candidate, now, self.promise(&known));
        if may {
            known.let_go = now + limit;
        }
        may
    }

    /// Accepts messages from the last leader again.
    pub(crate) fn take_back(&self) {
        self.known().let_go = Moment::default();
    }

    /// Whether a promise to the leader forbids voting for `candidate` now.
    pub(crate) fn is_promised(&self, candidate: NodeId) -> bool {
        let (now, known) = (self.now(), self.known());
        known.is_promised(candidate, now, self.promise(&known))
    }

    /// Whether `ballot` is the highest that this node has voted for or seen.
    pub(crate) fn stands(&self, ballot: Ballot) -> bool {
        self.known().bound == ballot
    }

    /// The time since the last message from a leader.
    pub(crate) fn silent(&self) -> Duration {
        self.now().since(self.known().heard)
    }

    /// Whether the election timeout has expired.
    pub(crate) fn misses_leader(&self) -> bool {
        self.silent() > self.election_timeout()
    }

    /// Whether this node may vote for `candidate`, which may be itself. A promise to a live leader forbids that, except
    /// in a leadership transfer. If the vote is allowed, leaders with lower ballots are rejected from now on.
    pub(crate) fn may_vote(&self, candidate: Ballot, is_chosen: bool) -> bool {
        let now = self.now();
        let mut known = self.known();
        let may = is_chosen || !known.is_promised(candidate.1, now, self.promise(&known));
        if may {
            (known.bound, known.voted_at) = (candidate.max(known.bound), now);
        }
        may
    }
}

impl Known {
    /// A promise does not block the leader that received it. That leader may have lost its term to a failed candidate,
    /// and can be re-elected at once.
    fn is_promised(&self, candidate: NodeId, now: Moment, lease: Duration) -> bool {
        let is_to_it = self.heard_of.1 == candidate && self.bound == self.heard_of;
        now.since(self.heard) <= lease && !is_to_it
    }

    fn has_let_go(&self, leader: Ballot, now: Moment) -> bool {
        leader <= self.heard_of && now < self.let_go
    }
}

/// The latest time that a majority of `voters` nodes has acknowledged.
fn majority_at(mut asked: Vec<Moment>, of: usize) -> Option<Moment> {
    asked.sort_unstable_by(|a, b| b.cmp(a));
    asked.get(of / 2).copied()
}

/// Guard for a leadership transfer. Dropping it discards all earlier acknowledgements.
pub(crate) struct HandingOn(Quorum);

impl Drop for HandingOn {
    fn drop(&mut self) {
        let mut known = self.0.known();
        (known.handing_on, known.asked) = (false, BTreeMap::new());
    }
}

#[cfg(test)]
mod tests;

//~ Known>LeaseState known>state leading>leader_term asked#0>acknowledged asked#1>sent_at asked#6>ack_time asked#8>entry asked#11>times of>voters unheard>isolated handing_on>transferring is_handing_on>is_transferring released>transfer_term heard>last_contact heard_of>last_leader let_go#0>ignore_until let_go#2>ignore_leader has_let_go>is_ignoring take_back>stop_ignoring_leader bound>highest_ballot promise>promise_duration unheard_max>leader_loss_timeout UNHEARD_ELECTIONS>LEADER_LOSS_TIMEOUTS set_unheard>set_isolated is_unheard_by>should_withhold_from refused#2>record_rejection answered>record_ack hears_leader>has_live_leader is_sure>has_lease is_answered_within>is_acknowledged_within hand_on>begin_transfer HandingOn>LeaseRelease hear>accept_leader stands>is_highest_ballot silent>time_since_leader misses_leader>is_leader_timed_out is_chosen>is_transfer is_to_it>is_same_leader may>allowed
