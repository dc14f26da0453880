//! Leadership transfer (Ongaro's dissertation, §3.10). The leader finishes the proposals in flight, waits until the
//! target voter has its whole log, and tells that voter to start an election at once.
//!
//! The target sends its vote requests as [`RpcKind::TransferVote`], which voters grant even though their leader is
//! alive. They still check that the candidate's log is up to date, so no entry can be lost. openraft's own transfer is
//! not used, because 1.1.0 sends and expects these messages.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use autoradio_machine::NodeId;
use futures_util::future::BoxFuture;
use tokio::time::{Instant, timeout_at};

use crate::{
    Consensus, ConsensusError, RaftStatus, Role, RpcKind, TransportError,
    election::ELECTION_MAX,
    messages,
    rounds::{decode_payload, stopped},
    votes::Ballot,
};

/// The number of round trips in a leadership transfer. They cover the last write, the request to the successor, the
/// successor's election and its first append.
const HANDOVER_ROUND_TRIPS: u32 = 5;

/// Set while this node campaigns as the target of a leadership transfer.
#[derive(Clone, Debug, Default)]
pub(crate) struct TransferFlag(Arc<AtomicBool>);

impl TransferFlag {
    /// The RPC kind to use for vote requests now.
    pub(crate) fn vote_kind(&self) -> RpcKind {
        if self.0.load(Ordering::Relaxed) { RpcKind::TransferVote } else { RpcKind::Vote }
    }
}

/// Guard that keeps the flag set. Dropping it clears the flag, even if the task is cancelled.
struct TransferGuard(TransferFlag);

impl TransferGuard {
    fn begin(flag: &TransferFlag) -> Self {
        flag.0.store(true, Ordering::Relaxed);
        Self(flag.clone())
    }
}

impl Drop for TransferGuard {
    fn drop(&mut self) {
        self.0.0.store(false, Ordering::Relaxed);
    }
}

impl Consensus {
    /// On the leader: transfers leadership to `target`, or else to the voter with the longest log. Returns the new
    /// leader.
    ///
    /// Proposals wait during the transfer and then fail with `NotLeader`. A failed transfer either changes nothing or
    /// leads to a normal election. `limit` is the timeout on a LAN, and is extended by the round-trip time.
    ///
    /// # Errors
    /// `NotLeader`, `Timeout`, or `Membership` if `target` is not a reachable voter.
    pub fn transfer_leadership(
        &self,
        target: Option<NodeId>,
        limit: Duration,
    ) -> BoxFuture<'_, Result<NodeId, ConsensusError>> {
        Box::pin(async move {
            let status = self.status();
            let limit = limit + self.quorum.timeouts.longest_round_trip(status.other_voters()) * HANDOVER_ROUND_TRIPS;
            let deadline = Instant::now() + limit;
            if status.role != Role::Leader {
                return Err(ConsensusError::NotLeader { leader: status.leader });
            }
            if target == Some(status.node_id) {
                return Ok(status.node_id);
            }
            let target = successor(&status, target)?;
            let addr = status.addresses.get(&target).cloned().unwrap_or_default();
            let timed_out = || ConsensusError::Timeout(limit);
            let _gate = timeout_at(deadline, self.proposals.pause()).await.map_err(|_| timed_out())?;
            let caught_up = self.wait_for_status(|status| {
                let matched = status.matched.get(&target).copied().unwrap_or_default();
                status.role != Role::Leader || matched >= status.last_log_index
            });
            timeout_at(deadline, caught_up).await.map_err(|_| timed_out())??;
            let left = deadline.saturating_duration_since(Instant::now());
            // The transfer lets the voters vote for another node, so this node can no longer rely on its leader lease.
            let _lease_release = self.quorum.begin_transfer(status.term);
            let by: Ballot = (status.term, status.node_id);
            let payload = messages::encode(&by).map_err(stopped)?;
            let asked = self.transport.call(target, addr, RpcKind::TakeOver, payload, left).await;
            asked.map_err(|error| match error {
                TransportError::Timeout { .. } => timed_out(),
                TransportError::Unreachable { .. } => ConsensusError::Membership(error.to_string()),
            })?;
            let replaced = self.wait_for_status(|status| status.leader.is_some_and(|leader| leader != status.node_id));
            let status = timeout_at(deadline, replaced).await.map_err(|_| timed_out())??;
            status.leader.ok_or_else(timed_out)
        })
    }

    /// Handles the leader's request to take over: starts an election and waits for its result.
    pub(crate) async fn handle_take_over(&self, payload: &[u8]) -> Result<(), ConsensusError> {
        let status = self.status();
        let by: Ballot = decode_payload(payload)?;
        if (status.term, status.leader) != (by.0, Some(by.1)) {
            // Reject a delayed request from an earlier leader. Starting an election now would break the current
            // leader's lease.
            return Err(ConsensusError::NotLeader { leader: status.leader });
        }
        if self.disk_waits.is_stalled() {
            return Err(ConsensusError::Membership("the target node's disk is stalled".into()));
        }
        if self.is_rolled_back() {
            return Err(ConsensusError::Membership("the target node is catching up".into()));
        }
        if !status.voters.contains(&status.node_id) {
            return Err(ConsensusError::Membership("only a voter can become the leader".into()));
        }
        if let Some(reason) = self.outdated() {
            return Err(ConsensusError::Membership(reason.to_owned()));
        }
        let _transfer = TransferGuard::begin(&self.transfer_flag);
        self.elect().await?;
        if self.wait_for_election(status.term).await { Ok(()) } else { Err(ConsensusError::Timeout(ELECTION_MAX)) }
    }
}

/// Picks the next leader: `wanted` if it is another voter, or by default the voter with the longest log.
fn successor(status: &RaftStatus, wanted: Option<NodeId>) -> Result<NodeId, ConsensusError> {
    let mut others = status.other_voters();
    let found = match wanted {
        Some(target) => others.find(|id| *id == target),
        None => others.max_by_key(|id| status.matched.get(id).copied().unwrap_or_default()),
    };
    let reason = || match wanted {
        Some(target) => format!("node {target:x} is not a voter, so it cannot become the leader"),
        None => "there is no other voter to become the leader".into(),
    };
    found.ok_or_else(|| ConsensusError::Membership(reason()))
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
