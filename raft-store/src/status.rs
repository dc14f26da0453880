//! The status of the Raft node, expressed without openraft's types.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_machine::{LogIndex, NodeId};
use openraft::{ServerState, errors::Fatal};

use crate::{
    quorum::Quorum,
    types::{LogId, Metrics},
};

/// A node's Raft role.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// Replicates the log but does not vote.
    #[default]
    Learner,
    /// A voter that replicates the leader's log.
    Follower,
    /// A voter that is requesting votes.
    Candidate,
    /// Accepts proposals and replicates them.
    Leader,
}

/// The state of the consensus on this node at one point in time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RaftStatus {
    /// This node's id.
    pub node_id: NodeId,
    /// This node's role.
    pub role: Role,
    /// The current Raft term.
    pub term: u64,
    /// The leader, if this node is in contact with it. If this node is the leader, the field is set only while a
    /// majority responds.
    pub leader: Option<NodeId>,
    /// The index of the last entry in the log.
    pub last_log_index: LogIndex,
    /// The index of the last applied entry.
    pub applied_index: LogIndex,
    /// The term of the last applied entry.
    pub applied_term: u64,
    /// The index of the last entry in the newest snapshot.
    pub snapshot_index: LogIndex,
    /// The index of the last entry that was purged from the log.
    pub purged_index: LogIndex,
    /// The voters of the newest membership. During a joint configuration, this is the union of both sets.
    pub voters: Vec<NodeId>,
    /// The voter sets that each need a majority. There are two during a change of voters.
    pub voter_sets: Vec<Vec<NodeId>>,
    /// The former voters whose removal is not known to be committed. A majority may still need them.
    pub departing_voters: Vec<NodeId>,
    /// The index of the entry that set the current membership.
    pub members_index: LogIndex,
    /// The members that do not vote.
    pub learners: Vec<NodeId>,
    /// Peer addresses that the consensus uses, by node.
    pub addresses: BTreeMap<NodeId, String>,
    /// On the leader: the last entry that each node is known to hold.
    pub matched: BTreeMap<NodeId, LogIndex>,
    /// Set when the consensus has stopped permanently. The process must then exit.
    pub fatal: Option<String>,
    /// Whether the consensus stopped because the log or a snapshot could not be read or written.
    pub storage_failed: bool,
}

impl RaftStatus {
    /// The target set of voters, if a change of voters is in progress.
    #[must_use]
    pub fn unfinished_voters(&self) -> Option<Vec<NodeId>> {
        self.voter_sets.last().filter(|_| self.voter_sets.len() > 1).cloned()
    }

    /// Whether these nodes are a majority of the voters.
    #[must_use]
    pub fn is_majority(&self, nodes: &BTreeSet<NodeId>) -> bool {
        let has_majority = |set: &Vec<NodeId>| set.iter().filter(|id| nodes.contains(id)).count() > set.len() / 2;
        !self.voter_sets.is_empty() && self.voter_sets.iter().all(has_majority)
    }

    /// Whether the consensus still exchanges RPCs with `node`.
    #[must_use]
    pub fn has_member(&self, node: NodeId) -> bool {
        self.addresses.contains_key(&node) || self.departing_voters.contains(&node)
    }

    /// Whether this node is a voter and not the leader. A departing voter still campaigns. It may be the only node with
    /// the entry that removes it, and would then deny its vote to all others.
    pub(crate) fn may_campaign(&self) -> bool {
        self.role != Role::Leader
            && (self.voters.contains(&self.node_id) || self.departing_voters.contains(&self.node_id))
    }

    pub(crate) fn other_voters(&self) -> impl Iterator<Item = NodeId> + Clone {
        self.voters.iter().copied().filter(|voter| *voter != self.node_id)
    }

    /// Whether this node is the leader and the only member. No timeout can change that, so the heartbeat and election
    /// timers may pause.
    #[must_use]
    pub fn leads_alone(&self) -> bool {
        self.role == Role::Leader && self.voters == [self.node_id] && self.learners.is_empty()
    }

    /// Marks the consensus as stopped, with no role and no leader. An earlier fatal error takes precedence over
    /// `reason`.
    pub(crate) fn mark_stopped(&mut self, reason: String) {
        self.fatal.get_or_insert(reason);
        (self.role, self.leader) = (Role::Learner, None);
    }

    pub(crate) fn from_metrics(metrics: &Metrics, quorum: &Quorum) -> Self {
        let membership = metrics.membership_config.membership();
        let index = |id: &Option<LogId>| id.map_or(0, |id| id.index);
        let voters: Vec<NodeId> = membership.voter_ids().collect();
        let status = Self {
            node_id: metrics.id,
            role: match metrics.state {
                ServerState::Leader => Role::Leader,
                ServerState::Candidate => Role::Candidate,
                ServerState::Follower => Role::Follower,
                _ => Role::Learner,
            },
            term: metrics.current_term,
            leader: metrics.current_leader,
            last_log_index: metrics.last_log_index.unwrap_or_default(),
            applied_index: index(&metrics.last_applied),
            applied_term: metrics.last_applied.map_or(0, |id| id.leader_id.term),
            snapshot_index: index(&metrics.snapshot),
            purged_index: index(&metrics.purged),
            learners: membership.nodes().map(|(id, _)| *id).filter(|id| !voters.contains(id)).collect(),
            addresses: membership.nodes().map(|(id, peer)| (*id, peer.addr.clone())).collect(),
            departing_voters: metrics
                .committed_membership_config
                .voter_ids()
                .filter(|id| !voters.contains(id))
                .collect(),
            voters,
            voter_sets: membership.get_joint_config().iter().map(|set| set.iter().copied().collect()).collect(),
            members_index: index(metrics.membership_config.log_id()),
            matched: metrics.replication.iter().flatten().map(|(id, matched)| (*id, index(matched))).collect(),
            fatal: metrics.running_state.as_ref().err().map(ToString::to_string),
            storage_failed: matches!(metrics.running_state, Err(Fatal::StorageError(_))),
        };
        Self { leader: status.leader.filter(|_| quorum.has_live_leader(&status)), ..status }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_leader_without_voters_or_learners_beside_it_leads_alone() {
        let alone = RaftStatus { node_id: 1, role: Role::Leader, voters: vec![1], ..RaftStatus::default() };
        assert!(alone.leads_alone());
        assert!(!RaftStatus { learners: vec![2], ..alone.clone() }.leads_alone());
        assert!(!RaftStatus { voters: vec![1, 2], ..alone.clone() }.leads_alone());
        assert!(!RaftStatus { voters: vec![2], ..alone.clone() }.leads_alone());
        assert!(!RaftStatus { role: Role::Candidate, ..alone }.leads_alone());
    }
}
