//! Who stands for election, when, and who is voted for.
//!
//! openraft 0.9 stands by itself when it misses a leader, with a higher term that ends any other leadership, and its leader
//! votes for whoever asks: a node that could call the others, and not be called, was elected again and again. So openraft's
//! timer is off. Who misses the leader asks the others first whether they do (pre-vote: Ongaro's dissertation, §9.6), and
//! stands only where a majority would vote for it. Nobody votes while a leader is heard, or while it leads.

use std::{
    collections::BTreeSet,
    pin::pin,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use autoradio_machine::NodeId;
use bytes::Bytes;
use openraft::{
    error::RaftError,
    raft::{VoteRequest, VoteResponse},
};
use serde::{Deserialize, Serialize};
use tokio::{sync::Notify, task::JoinSet, time::timeout};

use crate::{
    Consensus, ConsensusError, RaftStatus, Role, RpcKind,
    clock::Moment,
    network,
    quorum::Quorum,
    read_index::{read, stopped, within},
    timeouts::STEP_ROUND_TRIPS,
    types::LogId,
    votes::ballot,
};

// The first four are for a LAN; each grows by `STEP_ROUND_TRIPS`.

/// How long the others may take to say whether they would vote. It is asked again soon.
const POLL_LIMIT: Duration = Duration::from_millis(250);
/// How long somebody who was told that he would be voted for has to ask for the vote.
const ASKED_LIMIT: Duration = Duration::from_millis(100);
/// How long a leader that was missed is not heard by who said that he would vote for another: so long that candidate may take to
/// write down his own vote.
const LET_GO_LIMIT: Duration = Duration::from_millis(500);
/// How long an election may take by itself. It goes on for as long as somebody writes his vote down.
const ELECTION_LIMIT: Duration = Duration::from_millis(500);
/// How long it may take in all, on disks that are as slow as they may be: two syncs each for the candidate's vote, the others',
/// and the word that it leads.
pub(crate) const ELECTION_MAX: Duration = Duration::from_secs(10);
/// How soon it is looked again whether this node has written its vote down.
const WRITING_LOOK: Duration = Duration::from_millis(50);

/// What somebody who misses the leader brings. Who has more of the log stands; of equals that do so at once, the one with the
/// higher id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Claim {
    last: Option<LogId>,
    node: NodeId,
}

/// What is said to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Opinion {
    /// This node would vote for it.
    For,
    /// It hears a leader, or has the better claim.
    Against,
}

/// This node's own candidacy. Clones are one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Candidacy(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    /// Somebody with a worse claim wants to stand: this node has to, at once.
    wanted: Notify,
    turn: Mutex<Turn>,
    /// Whether it had better not lead.
    reluctant: AtomicBool,
}

/// Whose turn it is to stand.
#[derive(Debug, Default)]
struct Turn {
    /// Another is being elected: until then this node waits.
    after: Moment,
    /// Votes that this node is writing down: it waits for what comes of them.
    voting: usize,
    /// Whether this node is asking the others, or being elected.
    asks: bool,
    /// Whether it gave way meanwhile to one with a better claim that asks too: only one of both may have a majority.
    gave_way: bool,
}

impl Candidacy {
    fn turn(&self) -> MutexGuard<'_, Turn> {
        self.0.turn.lock().expect("nothing panics while it holds the turn")
    }

    /// From when on this node may stand.
    fn after(&self, now: Moment) -> Moment {
        let turn = self.turn();
        if turn.voting > 0 { turn.after.max(now + WRITING_LOOK) } else { turn.after }
    }

    /// This node votes for another: until that is written down, and a while longer, it does not stand itself.
    fn vote(&self, quorum: &Quorum, candidate: NodeId) -> Voting {
        self.turn().voting += 1;
        Voting { candidacy: self.clone(), quorum: quorum.clone(), candidate }
    }

    /// What is said to a claim, where no leader is heard. If it is a yes, this node does not stand before `waits_until`.
    fn judge(&self, mine: Claim, theirs: Claim, waits_until: Moment) -> Opinion {
        let mut turn = self.turn();
        if mine.last > theirs.last || turn.asks && mine > theirs {
            return Opinion::Against;
        }
        turn.gave_way = turn.asks;
        turn.after = waits_until;
        Opinion::For
    }
}

/// This node writes a vote down, until this is dropped.
struct Voting {
    candidacy: Candidacy,
    quorum: Quorum,
    candidate: NodeId,
}

impl Drop for Voting {
    fn drop(&mut self) {
        let after = self.quorum.now() + self.quorum.timeouts.to(self.candidate, ELECTION_LIMIT, STEP_ROUND_TRIPS);
        let mut turn = self.candidacy.turn();
        (turn.voting, turn.after) = (turn.voting - 1, after);
    }
}

/// What those say who were asked, as it comes.
struct Answers(JoinSet<Option<(NodeId, Opinion)>>);

impl Answers {
    /// The next that answers; `None` when nobody does any more.
    async fn next(&mut self) -> Option<(NodeId, Opinion)> {
        loop {
            if let Ok(Some(answer)) = self.0.join_next().await? {
                return Some(answer);
            }
        }
    }
}

impl Consensus {
    /// Lets others stand first: for a node that knows that it is hardly reached.
    pub fn set_reluctant(&self, reluctant: bool) {
        self.candidacy.0.reluctant.store(reluctant, Ordering::Relaxed);
    }

    /// Stands for election whenever a leader is missed, until the consensus stops.
    pub(crate) async fn stand_when_missed(self, seed: Option<u64>) {
        let mut dice = seed.map_or_else(fastrand::Rng::new, fastrand::Rng::with_seed);
        let mut between = move |(least, most): (Duration, Duration)| {
            let spread_ms = u64::try_from(most.saturating_sub(least).as_millis()).unwrap_or(u64::MAX);
            least + Duration::from_millis(dice.u64(0..=spread_ms))
        };
        let (lease, spread) = (self.quorum.timeouts.lease(), (Duration::ZERO, self.quorum.timeouts.spread()));
        let (mut jitter, mut retry) = (between(spread), Moment::default());
        loop {
            let now = self.quorum.now();
            let reluctance = if self.candidacy.0.reluctant.load(Ordering::Relaxed) {
                self.quorum.election_timeout() + spread.1
            } else {
                Duration::ZERO
            };
            let silence_left =
                (self.quorum.election_timeout() + jitter + reluctance).saturating_sub(self.quorum.silent());
            let left = silence_left.max(retry.since(now)).max(self.candidacy.after(now).since(now));
            let wait = async { timeout(left, self.candidacy.0.wanted.notified()).await.is_ok() };
            let Some(is_wanted) = self.closing.run_until_cancelled(wait).await else { return };
            // The leader, and with it the timeout, may have changed during the wait.
            let patience = self.quorum.election_timeout() + jitter;
            let is_due = if is_wanted { self.quorum.misses_leader() } else { self.quorum.silent() >= patience };
            let now = self.quorum.now();
            // It may have voted for another since this wait began: who stood then would depose the leader that it had just elected.
            if !is_due || self.candidacy.after(now) > now {
                continue;
            }
            let may_stand =
                |status: &RaftStatus| status.role != Role::Leader && status.voters.contains(&status.node_id);
            // Who cannot write down its own vote would only keep the others from standing.
            if self.outdated().is_some() || self.waits.hangs() || !self.with_status(may_stand) {
                retry = self.quorum.now() + lease / 4;
                continue;
            }
            let Some(stood) = self.closing.run_until_cancelled(self.stand()).await else { return };
            if let Err(error) = &stood {
                tracing::debug!(%error, "no election");
            }
            // One that fails is tried again after a time that differs from the others'.
            let pause = if matches!(stood, Ok(true)) { lease } else { between((lease / 4, lease)) };
            (jitter, retry) = (between(spread), self.quorum.now() + pause);
        }
    }

    fn claim(&self) -> Claim {
        Claim { last: self.end.get(), node: self.with_status(|status| status.node_id) }
    }

    /// Stands for election where a majority would vote for this node; whether there is a leader then.
    async fn stand(&self) -> Result<bool, ConsensusError> {
        let status = self.status();
        {
            let mut turn = self.candidacy.turn();
            (turn.asks, turn.gave_way, turn.after) = (true, false, Moment::default());
        }
        // Until it is over, who has a worse claim is told so: on a slow disk that takes longer than their patience.
        let stood = self.stand_by(&status).await;
        self.candidacy.turn().asks = false;
        stood
    }

    async fn stand_by(&self, status: &RaftStatus) -> Result<bool, ConsensusError> {
        if !self.has_majority(status).await || self.candidacy.turn().gave_way {
            return Ok(false);
        }
        // One that is heard again meanwhile leads on; one that comes back later comes too late.
        if !self.quorum.let_go(status.node_id, ELECTION_MAX) {
            return Ok(false);
        }
        let is_decided = match self.elect().await {
            Ok(()) => Ok(self.is_decided(status.term).await),
            Err(error) => Err(error),
        };
        self.quorum.take_back();
        is_decided
    }

    /// Waits until an election has an end that was begun in the term `before`; whether there is a leader then. Who stood anew while
    /// others still write their votes to slow disks would never have one.
    pub(crate) async fn is_decided(&self, before: u64) -> bool {
        let over = self.wait_for_status(|now| now.term > before && (now.role == Role::Leader || now.leader.is_some()));
        let (mut over, began) = (pin!(over), self.quorum.now());
        let limit = ELECTION_LIMIT + self.quorum.timeouts.longest_round_trip(&self.status()) * STEP_ROUND_TRIPS;
        loop {
            if let Ok(ended) = timeout(limit, over.as_mut()).await {
                return ended.is_ok();
            }
            if self.quorum.now().since(began) > ELECTION_MAX || !self.is_being_voted().await {
                return false;
            }
        }
    }

    /// Whether this node, or somebody who lives, is writing down his vote for it; or this node that it was elected.
    async fn is_being_voted(&self) -> bool {
        if self.waits.hangs() {
            return false;
        }
        let status = self.with_status(RaftStatus::clone);
        let awaited = self.votes.awaited();
        self.waits.any() || self.leading(&status).is_some() || self.ask(&status, awaited).next().await.is_some()
    }

    /// Asks some of the other voters; who they are that answer, and what they say.
    fn ask(&self, status: &RaftStatus, nodes: impl IntoIterator<Item = NodeId>) -> Answers {
        let mut asked = JoinSet::new();
        let Ok(payload) = network::encode(&self.claim()) else { return Answers(asked) };
        for node in nodes {
            let (transport, payload) = (self.transport.clone(), payload.clone());
            let addr = status.addresses.get(&node).cloned().unwrap_or_default();
            let limit = self.quorum.timeouts.to(node, POLL_LIMIT, STEP_ROUND_TRIPS);
            asked.spawn(async move {
                let answer = transport.call(node, addr, RpcKind::PreVote, payload, limit).await.ok()?;
                Some((node, network::decode(&answer).ok()?))
            });
        }
        Answers(asked)
    }

    /// Asks the other voters.
    async fn has_majority(&self, status: &RaftStatus) -> bool {
        let mut answers = self.ask(status, status.voters.iter().copied().filter(|node| *node != status.node_id));
        let mut voting = BTreeSet::from([status.node_id]);
        while !status.is_majority(&voting) {
            match answers.next().await {
                Some((node, Opinion::For)) => drop(voting.insert(node)),
                Some((_, Opinion::Against)) => {}
                None => return false,
            }
        }
        true
    }

    /// Says whether this node would vote for who misses the leader.
    pub(crate) fn pre_vote(&self, payload: &[u8]) -> Result<Bytes, ConsensusError> {
        let theirs: Claim = read(payload)?;
        let mine = self.claim();
        let step = |base| self.quorum.timeouts.to(theirs.node, base, STEP_ROUND_TRIPS);
        let is_for = !(self.is_bound(theirs.node) || self.waits.hangs())
            && self.candidacy.judge(mine, theirs, self.quorum.now() + step(ASKED_LIMIT)) == Opinion::For
            && self.quorum.let_go(theirs.node, step(LET_GO_LIMIT));
        let opinion = if is_for { Opinion::For } else { Opinion::Against };
        if mine.last > theirs.last && self.candidacy.turn().voting == 0 {
            // It would wait for a time of its own else, and the other ask in vain.
            self.candidacy.0.wanted.notify_one();
        }
        network::encode(&opinion).map_err(stopped)
    }

    /// Whether this node hears another leader than this candidate was, or leads.
    fn is_bound(&self, candidate: NodeId) -> bool {
        self.quorum.is_promised(candidate) || self.with_status(|status| self.quorum.is_followed(status))
    }

    /// Answers a candidate's request for this node's vote; `is_chosen` where the leader wants it to be elected.
    pub(crate) async fn vote(&self, payload: &[u8], is_chosen: bool) -> Result<Bytes, ConsensusError> {
        let request: VoteRequest<NodeId> = read(payload)?;
        let (vote, last) = (self.last_vote(), self.end.get());
        let candidate = ballot(&request.vote);
        let is_bound = !is_chosen && self.is_bound(candidate.1);
        if is_bound || request.last_log_id < last || !self.quorum.may_vote(candidate, is_chosen) {
            let refused: Result<_, RaftError<NodeId>> = Ok(VoteResponse::new(vote, last, false));
            return network::encode(&refused).map_err(stopped);
        }
        let _voting = self.candidacy.vote(&self.quorum, candidate.1);
        // openraft has a lease of its own, which a vote that is not committed ends; whether the log is long enough it checks
        // again.
        within(network::CALL_LIMIT, self.adopt(request.vote)).await??;
        network::encode(&self.raft.vote(request).await).map_err(stopped)
    }
}

#[cfg(test)]
mod tests {
    use openraft::CommittedLeaderId;

    use super::*;

    /// Five that were asked by one another all the time, and gave way each time, had no leader for good.
    #[test]
    fn only_who_asks_at_the_same_time_is_given_way_to_for_longer_than_a_moment() {
        let claim = |node| Claim { last: None, node };
        let candidacy = Candidacy::default();
        assert_eq!(candidacy.judge(claim(2), claim(1), Moment::default()), Opinion::For);
        assert!(!candidacy.turn().gave_way, "it may stand itself when it has a majority");
        candidacy.turn().asks = true;
        assert_eq!(candidacy.judge(claim(2), claim(1), Moment::default()), Opinion::Against);
        assert_eq!(candidacy.judge(claim(2), claim(3), Moment::default()), Opinion::For);
        assert!(candidacy.turn().gave_way);
    }

    #[test]
    fn who_has_more_of_the_log_has_the_better_claim() {
        let claim = |term, index, node| Claim { last: Some(LogId::new(CommittedLeaderId::new(term, 1), index)), node };
        assert!(claim(2, 5, 1) > claim(1, 9, 3), "a later term");
        assert!(claim(2, 6, 1) > claim(2, 5, 3));
        assert!(claim(2, 5, 3) > claim(2, 5, 1), "of equals one has to");
        assert!(Claim { last: None, node: 9 } < claim(1, 0, 1));
    }
}
