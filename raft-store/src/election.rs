//! Decides when this node starts an election and which candidates it votes for.
//!
//! openraft's election timer is disabled. Its timeouts are fixed, and know neither the round trips between the nodes nor
//! the heartbeats of `leader_heartbeat.rs`.
//!
//! Instead, a node that receives no heartbeats runs a pre-vote (Ongaro's dissertation, §9.6), and starts an election
//! only if a majority would vote for it. A node grants no vote while it is the leader or receives heartbeats from a
//! leader.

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
use serde::{Deserialize, Serialize};
use tokio::{sync::Notify, task::JoinSet, time::timeout};

use crate::{
    Consensus, ConsensusError, RaftStatus, Role, RpcKind,
    clock::Moment,
    messages::{self, Response, VoteRequest, VoteResponse},
    quorum::Quorum,
    rounds::{decode_payload, decode_with_floors, stopped},
    timeouts::STEP_ROUND_TRIPS,
    types::LogId,
    votes::ballot,
};

// The first four timeouts are for a LAN. Each is extended by `STEP_ROUND_TRIPS` round trips.

/// Timeout of a pre-vote request. It can be short, because a failed pre-vote is soon retried.
const PRE_VOTE_TIMEOUT: Duration = Duration::from_millis(250);
/// After granting a pre-vote, a node waits this long for the vote request before it may campaign itself.
const VOTE_REQUEST_WAIT: Duration = Duration::from_millis(100);
/// After granting a pre-vote, a node ignores the old leader for this long. This gives the candidate time to persist its
/// own vote.
const IGNORE_LEADER_TIMEOUT: Duration = Duration::from_millis(500);
/// Base timeout of an election. The election is extended for as long as a node is still persisting its vote.
const ELECTION_STEP_TIMEOUT: Duration = Duration::from_millis(500);
/// The longest that an election may take on the slowest supported disks. The limit allows two syncs for each of three
/// writes: the candidate's vote, the other nodes' votes, and the record that the candidate has won.
pub(crate) const ELECTION_MAX: Duration = Duration::from_secs(10);
/// How often to check whether this node has finished persisting a vote.
const VOTE_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A pre-vote request. The candidate with the more up-to-date log takes priority. If two candidates with equal logs
/// campaign at once, the higher node id takes priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct PreVoteRequest {
    last: Option<LogId>,
    node: NodeId,
}

/// The response to a pre-vote request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum PreVoteResponse {
    /// This node would vote for the candidate.
    For,
    /// This node rejects the candidate, because it has a live leader or is a better candidate itself.
    Against,
}

/// This node's campaign state. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Candidacy(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    /// Notified when a node with a shorter log requests a pre-vote. This node should then campaign at once.
    campaign_now: Notify,
    state: Mutex<CampaignState>,
    /// Whether this node should let other nodes campaign first.
    reluctant: AtomicBool,
}

/// Decides whether this node may campaign now.
#[derive(Debug, Default)]
struct CampaignState {
    /// This node does not campaign before this time, because another node is being elected.
    after: Moment,
    /// The number of votes that this node is persisting. It does not campaign meanwhile.
    voting: usize,
    /// Whether this node is running a pre-vote or an election.
    is_campaigning: bool,
    /// Whether this node granted a pre-vote to a better candidate during its own pre-vote. This node must then give up
    /// its campaign.
    has_yielded: bool,
}

impl Candidacy {
    fn state(&self) -> MutexGuard<'_, CampaignState> {
        self.0.state.lock().expect("the campaign lock is not poisoned")
    }

    /// The earliest time at which this node may campaign.
    fn after(&self, now: Moment) -> Moment {
        let state = self.state();
        if state.voting > 0 { state.after.max(now + VOTE_POLL_INTERVAL) } else { state.after }
    }

    /// Registers a vote for another node. This node does not campaign until the vote is persisted and the election has
    /// had time to end.
    fn vote(&self, quorum: &Quorum, candidate: NodeId) -> VoteGuard {
        self.state().voting += 1;
        VoteGuard { candidacy: self.clone(), quorum: quorum.clone(), candidate }
    }

    /// Decides a pre-vote request, assuming that there is no live leader. If the request is granted, this node does not
    /// campaign before `waits_until`.
    fn decide_pre_vote(&self, mine: PreVoteRequest, theirs: PreVoteRequest, waits_until: Moment) -> PreVoteResponse {
        let mut state = self.state();
        if mine.last > theirs.last || state.is_campaigning && mine > theirs {
            return PreVoteResponse::Against;
        }
        state.has_yielded = state.is_campaigning;
        state.after = waits_until;
        PreVoteResponse::For
    }
}

/// Guard that exists while this node persists a vote.
struct VoteGuard {
    candidacy: Candidacy,
    quorum: Quorum,
    candidate: NodeId,
}

impl Drop for VoteGuard {
    fn drop(&mut self) {
        let after =
            self.quorum.now() + self.quorum.timeouts.for_node(self.candidate, ELECTION_STEP_TIMEOUT, STEP_ROUND_TRIPS);
        let mut state = self.candidacy.state();
        (state.voting, state.after) = (state.voting - 1, after);
    }
}

/// The responses to a round of pre-vote requests.
struct PreVoteResponses(JoinSet<Option<(NodeId, PreVoteResponse)>>);

impl PreVoteResponses {
    /// The next response, or `None` when all requests have completed or failed.
    async fn next(&mut self) -> Option<(NodeId, PreVoteResponse)> {
        loop {
            if let Ok(Some(answer)) = self.0.join_next().await? {
                return Some(answer);
            }
        }
    }
}

impl Consensus {
    /// Delays this node's elections so that other nodes campaign first. Set it when peers have trouble reaching this
    /// node.
    pub fn set_reluctant(&self, reluctant: bool) {
        self.candidacy.0.reluctant.store(reluctant, Ordering::Relaxed);
    }

    /// Campaigns whenever the election timeout expires. Runs until the consensus stops.
    pub(crate) async fn run_election_timer(self, seed: Option<u64>) {
        let mut rng = seed.map_or_else(fastrand::Rng::new, fastrand::Rng::with_seed);
        let mut between = move |(least, most): (Duration, Duration)| {
            let spread_ms = u64::try_from(most.saturating_sub(least).as_millis()).unwrap_or(u64::MAX);
            least + Duration::from_millis(rng.u64(0..=spread_ms))
        };
        let (lease, spread) = (self.quorum.timeouts.lease(), (Duration::ZERO, self.quorum.timeouts.max_jitter()));
        let (mut jitter, mut retry) = (between(spread), Moment::default());
        loop {
            let now = self.quorum.now();
            let reluctance = if self.candidacy.0.reluctant.load(Ordering::Relaxed) {
                self.quorum.election_timeout() + spread.1
            } else {
                Duration::ZERO
            };
            let silence_left =
                (self.quorum.election_timeout() + jitter + reluctance).saturating_sub(self.quorum.time_since_leader());
            let left = silence_left.max(retry.since(now)).max(self.candidacy.after(now).since(now));
            let wait = async { timeout(left, self.candidacy.0.campaign_now.notified()).await.is_ok() };
            let Some(is_wanted) = self.closing.run_until_cancelled(wait).await else { return };
            // Read the timeout again, because it depends on the leader, which may have changed during the wait.
            let election_timeout = self.quorum.election_timeout() + jitter;
            let is_due = if is_wanted {
                self.quorum.is_leader_timed_out()
            } else {
                self.quorum.time_since_leader() >= election_timeout
            };
            let now = self.quorum.now();
            // Do not campaign if this node voted during the wait. A campaign would depose the leader that this node has
            // just elected.
            if !is_due || self.candidacy.after(now) > now {
                continue;
            }
            // Skip the campaign if this node cannot lead. With a stalled disk, for example, it could not persist its
            // own vote and would only keep other nodes from campaigning.
            let is_unable = self.outdated().is_some() || self.disk_waits.is_stalled() || self.is_rolled_back();
            if is_unable || !self.with_status(RaftStatus::may_campaign) {
                self.rest_while_alone().await;
                retry = self.quorum.now() + lease / 4;
                continue;
            }
            let Some(outcome) = self.closing.run_until_cancelled(self.campaign()).await else { return };
            if let Err(error) = &outcome {
                tracing::debug!(%error, "failed to start an election");
            }
            // Retry a failed campaign after a random delay, so that candidates do not collide again.
            let pause = if matches!(outcome, Ok(true)) { lease } else { between((lease / 4, lease)) };
            (jitter, retry) = (between(spread), self.quorum.now() + pause);
        }
    }

    fn pre_vote_request(&self) -> PreVoteRequest {
        PreVoteRequest { last: self.log_end.get(), node: self.with_status(|status| status.node_id) }
    }

    /// Runs a pre-vote and, if a majority grants it, an election. Returns whether the cluster then has a leader.
    async fn campaign(&self) -> Result<bool, ConsensusError> {
        let status = self.status();
        {
            let mut state = self.candidacy.state();
            (state.is_campaigning, state.has_yielded, state.after) = (true, false, Moment::default());
        }
        // While `is_campaigning` is set, this node rejects lower-priority candidates. The flag stays set until the
        // campaign ends, which on a slow disk takes longer than their election timeout.
        let outcome = self.run_campaign(&status).await;
        self.candidacy.state().is_campaigning = false;
        outcome
    }

    async fn run_campaign(&self, status: &RaftStatus) -> Result<bool, ConsensusError> {
        if !self.wins_pre_vote(status).await || self.candidacy.state().has_yielded {
            return Ok(false);
        }
        // Give up if the leader was seen during the pre-vote. From here on, the old leader is ignored.
        if !self.quorum.ignore_leader(status.node_id, ELECTION_MAX) {
            return Ok(false);
        }
        let is_decided = match self.elect().await {
            Ok(()) => Ok(self.wait_for_election(status.term).await),
            Err(error) => Err(error),
        };
        self.quorum.stop_ignoring_leader();
        is_decided
    }

    /// Waits for the end of an election that started in term `before`, and returns whether there is a leader. Waiting
    /// is needed because an election that is restarted while voters are still writing to slow disks would never elect a
    /// leader.
    pub(crate) async fn wait_for_election(&self, before: u64) -> bool {
        let over = self.wait_for_status(|now| now.term > before && (now.role == Role::Leader || now.leader.is_some()));
        let (mut over, began) = (pin!(over), self.quorum.now());
        let round_trip = self.quorum.timeouts.longest_round_trip(self.status().other_voters());
        let limit = ELECTION_STEP_TIMEOUT + round_trip * STEP_ROUND_TRIPS;
        loop {
            if let Ok(ended) = timeout(limit, over.as_mut()).await {
                return ended.is_ok();
            }
            if self.quorum.now().since(began) > ELECTION_MAX || !self.is_election_progressing().await {
                return false;
            }
        }
    }

    /// Whether the election is still progressing: this node is persisting its vote or its victory, or a reachable voter
    /// has not responded yet.
    async fn is_election_progressing(&self) -> bool {
        if self.disk_waits.is_stalled() {
            return false;
        }
        let status = self.with_status(RaftStatus::clone);
        let awaited = self.votes.pending();
        self.disk_waits.any()
            || self.leader_term(&status).is_some()
            || self.request_pre_votes(&status, awaited).next().await.is_some()
    }

    /// Sends a pre-vote request to each of `nodes`.
    fn request_pre_votes(&self, status: &RaftStatus, nodes: impl IntoIterator<Item = NodeId>) -> PreVoteResponses {
        let mut asked = JoinSet::new();
        let request = self.pre_vote_request();
        self.refresh_floors(status);
        for node in nodes {
            let Ok(payload) = messages::encode(&(request, self.floors.notice_for(node))) else { continue };
            let transport = self.transport.clone();
            let addr = status.addresses.get(&node).cloned().unwrap_or_default();
            let limit = self.quorum.timeouts.for_node(node, PRE_VOTE_TIMEOUT, STEP_ROUND_TRIPS);
            asked.spawn(async move {
                let answer = transport.call(node, addr, RpcKind::PreVote, payload, limit).await.ok()?;
                Some((node, messages::decode(&answer).ok()?))
            });
        }
        PreVoteResponses(asked)
    }

    /// Runs a pre-vote and returns whether a majority granted it.
    async fn wins_pre_vote(&self, status: &RaftStatus) -> bool {
        let mut answers = self.request_pre_votes(status, status.other_voters());
        let mut voting = BTreeSet::from([status.node_id]);
        while !status.is_majority(&voting) {
            match answers.next().await {
                Some((node, PreVoteResponse::For)) => drop(voting.insert(node)),
                Some((_, PreVoteResponse::Against)) => {}
                None => return false,
            }
        }
        true
    }

    /// Handles a pre-vote request.
    pub(crate) fn handle_pre_vote(&self, payload: &[u8]) -> Result<Bytes, ConsensusError> {
        let (theirs, notice) = decode_with_floors::<PreVoteRequest>(payload)?;
        self.receive_floors(theirs.node, notice);
        let mine = self.pre_vote_request();
        let step = |base| self.quorum.timeouts.for_node(theirs.node, base, STEP_ROUND_TRIPS);
        let is_for = !(self.is_bound(theirs.node) || self.disk_waits.is_stalled() || self.abstains_from(theirs.node))
            && self.candidacy.decide_pre_vote(mine, theirs, self.quorum.now() + step(VOTE_REQUEST_WAIT))
                == PreVoteResponse::For
            && self.quorum.ignore_leader(theirs.node, step(IGNORE_LEADER_TIMEOUT));
        let opinion = if is_for { PreVoteResponse::For } else { PreVoteResponse::Against };
        if mine.last > theirs.last && self.candidacy.state().voting == 0 {
            // This node has the longer log, so campaign now. Otherwise the requester would retry in vain until this
            // node's timeout.
            self.candidacy.0.campaign_now.notify_one();
        }
        messages::encode(&opinion).map_err(stopped)
    }

    /// Whether this node must refuse `candidate`, because it is the leader itself or follows another live leader.
    fn is_bound(&self, candidate: NodeId) -> bool {
        self.quorum.is_promised(candidate) || self.with_status(|status| self.quorum.is_followed(status))
    }

    /// Handles a vote request. `is_transfer` is set if the leader chose the candidate in a leadership transfer.
    pub(crate) async fn handle_vote(&self, payload: &[u8], is_transfer: bool) -> Result<Bytes, ConsensusError> {
        let request: VoteRequest = decode_payload(payload)?;
        let (vote, last) = (self.last_vote(), self.log_end.get());
        let candidate = ballot(&request.vote);
        let is_bound = !is_transfer && self.is_bound(candidate.1);
        let is_refused = is_bound || request.last_log_id < last || self.abstains_from(candidate.1);
        if is_refused || !self.quorum.may_vote(candidate, is_transfer) {
            return messages::encode(&Response::Ok(VoteResponse::new(vote, last, false))).map_err(stopped);
        }
        let _voting = self.candidacy.vote(&self.quorum, candidate.1);
        // The lease that counts was checked above. openraft has its own, which it waives if the current leader has
        // approved the candidate. It still checks the candidate's term and log.
        let leadership_transfer_from = Some(self.current_vote().await?);
        let VoteRequest { vote, last_log_id } = request;
        let response =
            self.raft.vote(openraft::raft::VoteRequest { vote, last_log_id, leadership_transfer_from }).await;
        messages::encode(&Response::Ok(response.map_err(stopped)?)).map_err(stopped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// If every granted pre-vote cancelled the node's next campaign, five nodes that keep polling each other would
    /// never elect a leader.
    #[test]
    fn node_yields_only_during_its_own_campaign() {
        let claim = |node| PreVoteRequest { last: None, node };
        let candidacy = Candidacy::default();
        assert_eq!(candidacy.decide_pre_vote(claim(2), claim(1), Moment::default()), PreVoteResponse::For);
        assert!(!candidacy.state().has_yielded, "an idle node may still campaign later");
        candidacy.state().is_campaigning = true;
        assert_eq!(candidacy.decide_pre_vote(claim(2), claim(1), Moment::default()), PreVoteResponse::Against);
        assert_eq!(candidacy.decide_pre_vote(claim(2), claim(3), Moment::default()), PreVoteResponse::For);
        assert!(candidacy.state().has_yielded);
    }

    #[test]
    fn longer_log_takes_priority() {
        let claim = |term, index, node| PreVoteRequest { last: Some(crate::types::log_id(term, 1, index)), node };
        assert!(claim(2, 5, 1) > claim(1, 9, 3), "a later term");
        assert!(claim(2, 6, 1) > claim(2, 5, 3));
        assert!(claim(2, 5, 3) > claim(2, 5, 1), "the node id breaks ties");
        assert!(PreVoteRequest { last: None, node: 9 } < claim(1, 0, 1));
    }
}
