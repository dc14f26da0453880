//! Handles full disks: proposals are refused, and a full follower accepts only heartbeats.
//!
//! openraft treats a failed write as fatal. A follower with a full disk therefore drops the entries of an append and
//! acknowledges only `prev_log_id`. The leader marks that follower as full, and probes it with one entry at a time
//! until the follower accepts an entry.
//!
//! A leader with a full disk refuses changes. If a majority of the voters has space, it transfers leadership to one of
//! them.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
    time::Duration,
};

use autoradio_machine::NodeId;
use bytes::Bytes;
use tokio::time::{Instant, Interval};

use crate::{
    Consensus, ConsensusError, DiskSpace, RaftStatus, Role,
    messages::{self, AppendRequest, AppendResponse, Response},
    rounds::{decode_with_floors, stopped},
    types::Vote,
    votes::ballot,
};

/// How often a leader checks its disk space.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How often a leader with a full disk tries to transfer leadership. `TRANSFER_TIMEOUT` limits each attempt.
const TRANSFER_INTERVAL: Duration = Duration::from_secs(3);
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);

/// The nodes that have reported a full disk to this leader. Clones share the same set.
#[derive(Clone, Debug, Default)]
pub(crate) struct FullPeers(Arc<Mutex<BTreeSet<NodeId>>>);

impl FullPeers {
    pub(crate) fn set(&self, node: NodeId, full: bool) {
        let mut peers = self.0.lock().expect("the peer set lock is not poisoned");
        if full {
            peers.insert(node)
        } else {
            peers.remove(&node)
        };
    }

    fn now(&self) -> BTreeSet<NodeId> {
        self.0.lock().expect("the peer set lock is not poisoned").clone()
    }
}

/// The error for a leader that must refuse changes because of a full disk, or `None` if it can accept them.
fn refusal(status: &RaftStatus, own: DiskSpace, full: &BTreeSet<NodeId>) -> Option<ConsensusError> {
    if status.role != Role::Leader {
        return None;
    }
    if own.full {
        let (left, needed) = (own.available_bytes >> 20, own.needed_bytes >> 20);
        return Some(ConsensusError::NoSpace(format!("the leader has {left} MiB free and needs {needed} MiB")));
    }
    let with_space = status.voters.iter().filter(|id| !full.contains(id)).count();
    let majority = status.voters.len() / 2 + 1;
    (with_space < majority && !status.voters.is_empty()).then(|| {
        let voters = status.voters.len();
        ConsensusError::NoSpace(format!(
            "only {with_space} of {voters} voters have free space, and {majority} are needed"
        ))
    })
}

/// Picks the successor of a leader whose disk is full. Returns `None` unless a majority of the voters has space.
/// Without that majority, a new leader could not commit its first entry and so could not serve reads, which the current
/// leader still can.
fn successor(status: &RaftStatus, full: &BTreeSet<NodeId>) -> Option<NodeId> {
    let with_space = status.other_voters().filter(|id| !full.contains(id));
    let majority = status.voters.len() / 2 + 1;
    if with_space.clone().count() < majority {
        return None;
    }
    with_space.max_by_key(|id| status.matched.get(id).copied())
}

impl Consensus {
    /// The free space on this node's disk.
    #[must_use]
    pub fn space(&self) -> DiskSpace {
        self.space.now()
    }

    /// Fails with `NoSpace` if this node is the leader and its own disk or too many voters' disks are full.
    pub(crate) fn check_space(&self) -> Result<(), ConsensusError> {
        let (own, full) = (self.space(), self.full_peers.now());
        self.with_status(|status| refusal(status, own, &full)).map_or(Ok(()), Err)
    }

    /// Handles an `AppendEntries` RPC.
    pub(crate) async fn handle_append(&self, payload: &[u8]) -> Result<Bytes, ConsensusError> {
        let (mut request, notice) = decode_with_floors::<AppendRequest>(payload)?;
        self.receive_floors(request.vote.leader_id.node_id, notice);
        if self.is_diverged() {
            return Err(stopped("this node must restart before it can follow a leader"));
        }
        let refused = self.space().full && !request.entries.is_empty();
        let before = request.prev_log_id;
        if refused {
            request.entries.clear();
        }
        let leader = ballot(&request.vote);
        if self.quorum.is_ignoring(leader) {
            // Reject the old leader's entries during an election. They would make this node's log longer than the
            // candidate's, and this node could then not vote for the candidate.
            return Err(ConsensusError::NotLeader { leader: None });
        }
        let grants_lease = self.quorum.accept_leader(leader);
        let mut reply = AppendResponse::from(self.raft.append_entries(request).await.map_err(stopped)?);
        if !grants_lease && !matches!(reply, AppendResponse::HigherVote(_)) {
            // The sender must not count the response towards its leader lease, because this node is about to vote for
            // a newer leader. Name that leader if it is known, even though openraft has not accepted it.
            let (term, node) = self.quorum.highest_ballot();
            if (term, node) <= leader {
                return Err(ConsensusError::NotLeader { leader: None });
            }
            reply = AppendResponse::HigherVote(Vote::new(term, node));
        }
        if refused && reply == AppendResponse::Success {
            reply = AppendResponse::PartialSuccess(before);
        }
        messages::encode(&Response::Ok(reply)).map_err(stopped)
    }

    /// Transfers leadership whenever this node is the leader and its disk is full. Runs until the consensus stops.
    pub(crate) async fn transfer_leadership_when_full(self) {
        let mut tick = autoradio_runtime::aligned::interval(POLL_INTERVAL);
        let mut tried: Option<Instant> = None;
        let turn = async |tick: &mut Interval| {
            self.space.until_full().await;
            tick.tick().await;
        };
        while self.closing.run_until_cancelled(turn(&mut tick)).await.is_some() {
            let now = self.with_status(RaftStatus::clone);
            let soon = tried.is_some_and(|at| at.elapsed() < TRANSFER_INTERVAL);
            if now.role != Role::Leader || !self.space().full || soon {
                continue;
            }
            let Some(target) = successor(&now, &self.full_peers.now()) else { continue };
            tried = Some(Instant::now());
            match self.transfer_leadership(Some(target), TRANSFER_TIMEOUT).await {
                Ok(leader) => tracing::info!("the disk is full; transferred leadership to node {leader:x}"),
                Err(error) => tracing::warn!(%error, "the disk is full and the leadership transfer failed"),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leader_refuses_changes_if_it_or_a_majority_is_full() {
        let status = RaftStatus { node_id: 1, role: Role::Leader, voters: vec![1, 2, 3], ..RaftStatus::default() };
        let (room, full) = (DiskSpace::default(), DiskSpace { full: true, ..DiskSpace::default() });
        assert!(refusal(&status, room, &BTreeSet::new()).is_none());
        assert!(refusal(&status, room, &[2, 9].into()).is_none());
        assert!(refusal(&status, room, &[2, 3].into()).is_some());
        assert!(refusal(&status, full, &BTreeSet::new()).is_some());
        let follower = RaftStatus { role: Role::Follower, ..status };
        assert!(refusal(&follower, full, &[2, 3].into()).is_none());
    }

    #[test]
    fn full_leader_transfers_only_if_a_majority_has_space() {
        let matched = [(2, 7), (3, 9), (4, 8)].into();
        let status = |voters: Vec<NodeId>| RaftStatus { node_id: 1, voters, matched, ..RaftStatus::default() };
        let three = status(vec![1, 2, 3]);
        assert_eq!(successor(&three, &BTreeSet::new()), Some(3), "node 3 has the longest log");
        assert_eq!(successor(&three, &[2].into()), None, "a new leader could serve neither reads nor writes");
        let five = RaftStatus { voters: vec![1, 2, 3, 4, 5], ..three };
        assert_eq!(successor(&five, &[3].into()), Some(4));
        assert_eq!(successor(&RaftStatus { voters: vec![1], ..five }, &BTreeSet::new()), None);
    }
}
