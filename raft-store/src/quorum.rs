//! Who hears whom: since when a majority answers this node as leader, and what this node has promised as a voter.
//!
//! A voter that heard a leader votes for nobody else for a while, the *lease*. So a leader that a majority answered within the
//! lease leads, whatever else may have happened (Ongaro's dissertation, §6.4.1), and may speak for the cluster: by a clock
//! that runs on while the process is stopped, looked at when it speaks. openraft 0.9 tells how long ago a majority answered
//! in a status, which does not age.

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

/// A leader that no majority has answered for so many of the longest silences has surely been replaced, or could be.
const UNHEARD_ELECTIONS: u32 = 2;

/// What this node knows. Clones are one.
#[derive(Clone, Debug)]
pub(crate) struct Quorum {
    clock: Clock,
    pub(crate) timeouts: Timeouts,
    known: Arc<Mutex<Known>>,
}

#[derive(Debug, Default)]
struct Known {
    /// The term that this node leads, or led.
    leading: u64,
    /// When each node was asked what it has answered in that term.
    asked: BTreeMap<NodeId, Moment>,
    /// No majority answers this leader: it must not keep the others from electing another.
    unheard: bool,
    /// Who answered this leader last that it has voted for a later one, or heard it.
    refused: BTreeSet<NodeId>,
    /// Leadership is being handed on: voters may be released from their promise.
    handing_on: bool,
    /// The last term in which it was tried to hand on.
    released: u64,
    /// When a leader was heard last, and who it was.
    heard: Moment,
    heard_of: Ballot,
    /// Until when it is not heard: it was missed, and somebody stands in its place.
    let_go: Moment,
    /// Whom this node voted for last, or heard as leader: nobody who came before is heard any more. Two may stand in one
    /// term, and both be voted for, one after the other.
    bound: Ballot,
    /// When it voted.
    voted_at: Moment,
}

impl Quorum {
    /// A node that starts, and whom it voted for last. One that is new has promised nothing; another may have, a moment before it
    /// was stopped, and promises nothing to who came before its vote.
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
        self.known.lock().expect("nothing panics while it holds what is known")
    }

    pub(crate) fn now(&self) -> Moment {
        self.clock.now()
    }

    /// For how long this node votes for nobody else after it has heard its leader.
    pub(crate) fn election_timeout(&self) -> Duration {
        self.promise(&self.known())
    }

    /// A node that has heard no leader since it started waits only for the lease, so a cluster starts quickly with any timeout.
    fn promise(&self, known: &Known) -> Duration {
        if known.heard_of == Ballot::default() {
            return self.timeouts.lease();
        }
        self.timeouts.election(self.timeouts.round_trip(known.heard_of.1))
    }

    /// How long a leader may go unanswered, or unheard, before it is taken for lost.
    pub(crate) fn unheard_max(&self, status: &RaftStatus) -> Duration {
        let round_trip = match status.role {
            Role::Leader => self.timeouts.longest_round_trip(status),
            _ => status.leader.map_or(Duration::ZERO, |leader| self.timeouts.round_trip(leader)),
        };
        (self.timeouts.election(round_trip) + self.timeouts.spread()) * UNHEARD_ELECTIONS
    }

    /// Notes whether a majority answers this leader.
    pub(crate) fn set_unheard(&self, unheard: bool) {
        self.known().unheard = unheard;
    }

    /// Whether this leader had better send nothing to a node. Who refused it takes no promise from what it is sent, and tells it who
    /// came later: it would never know else, and stand in no election.
    pub(crate) fn is_unheard_by(&self, node: NodeId) -> bool {
        let known = self.known();
        known.unheard && !known.refused.contains(&node)
    }

    /// A node answered this leader that it has voted for a later one, or heard it.
    pub(crate) fn refused(&self, node: NodeId) {
        self.known().refused.insert(node);
    }

    /// A node answered this leader what it was asked at that moment, and promised thereby.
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

    /// How long ago a majority (of both sets, while voters are changed) was asked what it has answered; `None` where it
    /// never was in this term, or this node does not lead.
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

    /// Whether there is a leader by this status: openraft's own goes on as such while nobody answers it, and its followers
    /// name one that they do not hear any more.
    pub(crate) fn hears_leader(&self, status: &RaftStatus) -> bool {
        let age = match status.role {
            Role::Leader => self.majority_age(status).unwrap_or_else(|| self.elected_age()),
            _ => self.silent(),
        };
        // This runs for every request, and the first comparison spares it the lookup of round trips.
        age <= self.timeouts.configured().1 || age <= self.unheard_max(status)
    }

    /// How long ago this node stood for election: who has just been elected was not answered yet.
    fn elected_age(&self) -> Duration {
        self.now().since(self.known().voted_at)
    }

    /// Whether this node leads, and a majority has probably not missed it yet.
    pub(crate) fn is_followed(&self, status: &RaftStatus) -> bool {
        // An answer is a round trip old when it arrives.
        let round_trip = self.timeouts.longest_round_trip(status);
        self.is_answered_within(status, self.timeouts.election(round_trip) + round_trip)
    }

    /// Whether this node leads at this moment, and nobody else can.
    pub(crate) fn is_sure(&self, status: &RaftStatus) -> bool {
        let is_released = self.known().released >= status.term;
        !is_released && self.is_answered_within(status, self.timeouts.lease())
    }

    fn is_answered_within(&self, status: &RaftStatus, time: Duration) -> bool {
        let is_handing_on = self.known().handing_on;
        // Clocks need not run at quite the same rate.
        !is_handing_on && self.majority_age(status).is_some_and(|age| age <= time * 9 / 10)
    }

    /// This node releases voters from their promise. Whom it chose may still be voted for when it has given up and leads on: promises
    /// mean nothing any more in this term, and a majority has to be asked each time.
    pub(crate) fn hand_on(&self, term: u64) -> HandingOn {
        let mut known = self.known();
        (known.handing_on, known.released) = (true, term);
        HandingOn(self.clone())
    }

    /// This leader was heard. False where this node has voted for a later one, or heard it, or lets this one go: then nothing is
    /// promised.
    pub(crate) fn hear(&self, leader: Ballot) -> bool {
        let now = self.now();
        let mut known = self.known();
        if leader < known.bound || known.has_let_go(leader, now) {
            return false;
        }
        (known.heard, known.heard_of, known.let_go, known.bound) = (now, leader, Moment::default(), leader);
        true
    }

    /// Whether this leader is one that somebody is about to replace.
    pub(crate) fn has_let_go(&self, leader: Ballot) -> bool {
        self.known().has_let_go(leader, self.now())
    }

    /// This node would vote for `candidate`, or is it. The leader that was heard last is not heard for so long, or until it is taken
    /// back: one that came back between this and the vote would be promised what makes the vote impossible, and be replaced all the
    /// same, by nobody, since the candidate is in a later term by then. False where a leader was heard meanwhile.
    pub(crate) fn let_go(&self, candidate: NodeId, limit: Duration) -> bool {
        let now = self.now();
        let mut known = self.known();
        let may = !known.is_promised(candidate, now, self.promise(&known));
        if may {
            known.let_go = now + limit;
        }
        may
    }

    /// Whoever was let go is heard again.
    pub(crate) fn take_back(&self) {
        self.known().let_go = Moment::default();
    }

    /// Whether this node has promised a leader not to vote for this one yet.
    pub(crate) fn is_promised(&self, candidate: NodeId) -> bool {
        let (now, known) = (self.now(), self.known());
        known.is_promised(candidate, now, self.promise(&known))
    }

    /// Whether this node's last vote was for itself in this term, and it has heard of nobody later.
    pub(crate) fn stands(&self, ballot: Ballot) -> bool {
        self.known().bound == ballot
    }

    /// For how long no leader was heard.
    pub(crate) fn silent(&self) -> Duration {
        self.now().since(self.known().heard)
    }

    /// Whether a leader is missed: the election timeout is over.
    pub(crate) fn misses_leader(&self) -> bool {
        self.silent() > self.election_timeout()
    }

    /// Whether this node may vote for this one, itself or another: not while it hears a leader, unless that one chose
    /// the candidate. Earlier leaders are not heard any more then.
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
    /// Who was promised something may be elected again at once: a leader that lost its term to a candidate whom nobody elected.
    fn is_promised(&self, candidate: NodeId, now: Moment, lease: Duration) -> bool {
        let is_to_it = self.heard_of.1 == candidate && self.bound == self.heard_of;
        now.since(self.heard) <= lease && !is_to_it
    }

    fn has_let_go(&self, leader: Ballot, now: Moment) -> bool {
        leader <= self.heard_of && now < self.let_go
    }
}

/// The latest moment at or after which a majority of so many was asked.
fn majority_at(mut asked: Vec<Moment>, of: usize) -> Option<Moment> {
    asked.sort_unstable_by(|a, b| b.cmp(a));
    asked.get(of / 2).copied()
}

/// Leadership is being handed on. What was answered before this ends counts no more.
pub(crate) struct HandingOn(Quorum);

impl Drop for HandingOn {
    fn drop(&mut self) {
        let mut known = self.0.known();
        (known.handing_on, known.asked) = (false, BTreeMap::new());
    }
}

#[cfg(test)]
mod tests;
