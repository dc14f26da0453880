//! Leadership is handed over: the leader lets what is under way end, and tells a voter that has all it has to stand for
//! election at once (the Raft thesis, 3.10).
//!
//! openraft 0.9 has no such thing. Votes of a candidate that the leader chose are sent as [`RpcKind::HandedVote`], for which
//! voters do not wait until they miss the leader; whether its log is long enough is checked as ever, so that nothing can be
//! lost by it.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use autoradio_machine::NodeId;
use futures_util::future::BoxFuture;
use openraft::{CommittedLeaderId, raft::AppendEntriesRequest};
use tokio::time::{Instant, timeout_at};

use crate::{
    Consensus, ConsensusError, RaftStatus, Role, RpcKind, TransportError,
    election::ELECTION_MAX,
    network,
    read_index::{read, stopped},
    types::{LogId, TypeConfig, Vote},
    votes::Ballot,
};

/// Round trips that a handover takes: for the last write, the request to the successor, its election and its first append.
const HANDOVER_ROUND_TRIPS: u32 = 5;

/// Whether this node stands for election by its leader's wish.
#[derive(Clone, Debug, Default)]
pub(crate) struct Chosen(Arc<AtomicBool>);

impl Chosen {
    /// How the votes of this moment are sent.
    pub(crate) fn vote_kind(&self) -> RpcKind {
        if self.0.load(Ordering::Relaxed) { RpcKind::HandedVote } else { RpcKind::Vote }
    }
}

/// Chosen for as long as this lives, however its task ends.
struct ChosenNow(Chosen);

impl ChosenNow {
    fn begin(chosen: &Chosen) -> Self {
        chosen.0.store(true, Ordering::Relaxed);
        Self(chosen.clone())
    }
}

impl Drop for ChosenNow {
    fn drop(&mut self) {
        self.0.0.store(false, Ordering::Relaxed);
    }
}

impl Consensus {
    /// On the leader: hands leadership to `target`, or to the voter that has most of the log; who leads then.
    ///
    /// Proposals wait meanwhile, and are told who leads when it is over. An attempt that fails changes nothing, or ends in
    /// an ordinary election. `limit` is for a LAN, and grows with the round trip.
    ///
    /// # Errors
    /// `NotLeader`; `Membership` where `target` is no other voter; `Timeout`.
    pub fn hand_over(&self, target: Option<NodeId>, limit: Duration) -> BoxFuture<'_, Result<NodeId, ConsensusError>> {
        Box::pin(async move {
            let status = self.status();
            let limit = limit + self.quorum.timeouts.longest_round_trip(&status) * HANDOVER_ROUND_TRIPS;
            let deadline = Instant::now() + limit;
            if status.role != Role::Leader {
                return Err(ConsensusError::NotLeader { leader: status.leader });
            }
            if target == Some(status.node_id) {
                return Ok(status.node_id);
            }
            let target = successor(&status, target)?;
            let addr = status.addresses.get(&target).cloned().unwrap_or_default();
            let late = || ConsensusError::Timeout(limit);
            let _gate = timeout_at(deadline, self.proposals.hold()).await.map_err(|_| late())?;
            let caught_up = self.wait_for_status(|status| {
                let matched = status.matched.get(&target).copied().unwrap_or_default();
                status.role != Role::Leader || matched >= status.last_log_index
            });
            timeout_at(deadline, caught_up).await.map_err(|_| late())??;
            let left = deadline.saturating_duration_since(Instant::now());
            // The voters are released from what they promised this node.
            let _unsure = self.quorum.hand_on(status.term);
            let by: Ballot = (status.term, status.node_id);
            let payload = network::encode(&by).map_err(stopped)?;
            let asked = self.transport.call(target, addr, RpcKind::TakeOver, payload, left).await;
            asked.map_err(|error| match error {
                TransportError::Timeout { .. } => late(),
                TransportError::Unreachable { .. } => ConsensusError::Membership(error.to_string()),
            })?;
            let replaced = self.wait_for_status(|status| status.leader.is_some_and(|leader| leader != status.node_id));
            let status = timeout_at(deadline, replaced).await.map_err(|_| late())??;
            status.leader.ok_or_else(late)
        })
    }

    /// Stands for election by the leader's wish, until it leads or another does.
    pub(crate) async fn take_over(&self, payload: &[u8]) -> Result<(), ConsensusError> {
        let status = self.status();
        // Earlier versions do not say who wishes it.
        if !payload.is_empty() {
            let by: Ballot = read(payload)?;
            if (status.term, status.leader) != (by.0, Some(by.1)) {
                // It was long on its way: the others would break what they have promised to who leads now.
                return Err(ConsensusError::NotLeader { leader: status.leader });
            }
        }
        if self.waits.hangs() {
            return Err(ConsensusError::Membership("its disk does nothing".into()));
        }
        if !status.voters.contains(&status.node_id) {
            return Err(ConsensusError::Membership("a node that does not vote cannot lead".into()));
        }
        if let Some(reason) = self.outdated() {
            return Err(ConsensusError::Membership(reason.to_owned()));
        }
        let _chosen = ChosenNow::begin(&self.chosen);
        self.elect().await?;
        if self.is_decided(status.term).await { Ok(()) } else { Err(ConsensusError::Timeout(ELECTION_MAX)) }
    }

    /// Takes over a vote that is not committed, as an append would bring it: it continues an entry that nobody has, so that
    /// the vote is all that is taken. Where this node has seen a later one, not even that.
    pub(crate) async fn adopt(&self, vote: Vote) -> Result<(), ConsensusError> {
        let nowhere = LogId::new(CommittedLeaderId::new(vote.leader_id().term, 0), u64::MAX - 1);
        let nothing = AppendEntriesRequest::<TypeConfig> {
            vote,
            prev_log_id: Some(nowhere),
            entries: Vec::new(),
            leader_commit: None,
        };
        self.raft.append_entries(nothing).await.map(drop).map_err(stopped)
    }
}

/// Who is to lead next.
fn successor(status: &RaftStatus, wanted: Option<NodeId>) -> Result<NodeId, ConsensusError> {
    let mut others = status.voters.iter().copied().filter(|id| *id != status.node_id);
    let found = match wanted {
        Some(target) => others.find(|id| *id == target),
        None => others.max_by_key(|id| status.matched.get(id).copied().unwrap_or_default()),
    };
    let nobody = || match wanted {
        Some(target) => format!("{target:x} is no voter that could lead"),
        None => "there is no other voter that could lead".into(),
    };
    found.ok_or_else(|| ConsensusError::Membership(nobody()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_successor_is_another_voter_with_most_of_the_log() {
        let status = RaftStatus {
            node_id: 1,
            voters: vec![1, 2, 3],
            learners: vec![4],
            matched: [(1, 9), (2, 7), (3, 8), (4, 9)].into(),
            ..RaftStatus::default()
        };
        assert_eq!(successor(&status, None).unwrap(), 3);
        assert_eq!(successor(&status, Some(2)).unwrap(), 2);
        assert!(successor(&status, Some(4)).is_err());
        assert!(successor(&RaftStatus { voters: vec![1], ..status }, None).is_err());
    }
}
