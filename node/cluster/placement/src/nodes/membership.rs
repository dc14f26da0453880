//! Reconciles Raft's voters and learners with the members in the store, one safe step at a time.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use autoradio_machine::{LogIndex, Member, NodeId, SharedMap};

use crate::nodes::eligibility::LIVENESS_TIMEOUT_MS;

mod removal;

pub use removal::{UnsafeRemoval, check_removal};

/// The maximum number of voters. Five survive two failures, and more would slow every write.
pub const MAX_VOTERS: usize = 5;
/// A learner has caught up when it is fewer than this many entries behind.
pub const CAUGHT_UP_ENTRIES: u64 = 100;

/// A voter that is unreachable for this long is replaced if a learner can take over. Most reboots take less. The node
/// returns as a learner, and may be promoted again.
pub const DEAD_AFTER_MS: u64 = 60_000;

/// The Raft membership and replication state, as the leader sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RaftMembership {
    /// The leader: this node.
    pub me: NodeId,
    /// The current voters.
    pub voters: Vec<NodeId>,
    /// The target voters of a membership change that is unfinished, because the leader died between the change's two
    /// log entries. Until the change completes, both the old and the new voters need a majority, so the cluster may
    /// survive fewer failures.
    pub unfinished: Option<Vec<NodeId>>,
    /// The current learners.
    pub learners: Vec<NodeId>,
    /// The last entry that each node is known to hold.
    pub matched: BTreeMap<NodeId, LogIndex>,
    /// The last entry in the log.
    pub last_log_index: LogIndex,
    /// The peer addresses in use.
    pub addresses: BTreeMap<NodeId, String>,
    /// Whether dead voters are replaced, and the number of voters is kept odd.
    pub autopilot: bool,
    /// How long this node has been receiving reports, in milliseconds. A node that has never reported is assumed to
    /// have been down for this long.
    pub observed_for_ms: u64,
}

/// One change of the Raft membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Add a learner, or change a node's address.
    SetLearner {
        /// The node.
        id: NodeId,
        /// Its peer address.
        addr: String,
    },
    /// Make exactly these nodes the voters. They are in id order.
    SetVoters(Vec<NodeId>),
    /// Remove these learners.
    RemoveLearners(Vec<NodeId>),
}

/// The next membership change; `None` if none is needed or none is safe now. `report_age_ms` has an entry for each node
/// that has ever reported.
#[must_use]
pub fn next_step(
    members: &SharedMap<NodeId, Arc<Member>>,
    raft: &RaftMembership,
    report_age_ms: &BTreeMap<NodeId, u64>,
) -> Option<Step> {
    let plan = Plan { members, raft, report_age_ms };
    plan.finish()
        .or_else(|| plan.update_address())
        .or_else(|| plan.remove_learners())
        .or_else(|| plan.remove_voters())
        .or_else(|| plan.add_learner())
        .or_else(|| plan.replace_dead())
        .or_else(|| plan.promote())
        .or_else(|| plan.demote())
}

struct Plan<'a> {
    members: &'a SharedMap<NodeId, Arc<Member>>,
    raft: &'a RaftMembership,
    report_age_ms: &'a BTreeMap<NodeId, u64>,
}

impl Plan<'_> {
    fn is_live(&self, id: NodeId) -> bool {
        id == self.raft.me || self.report_age_ms.get(&id).is_some_and(|age| *age < LIVENESS_TIMEOUT_MS)
    }

    fn in_raft(&self, id: NodeId) -> bool {
        self.raft.voters.contains(&id) || self.raft.learners.contains(&id)
    }

    /// A set of voters is safe if a majority of it is reachable.
    fn is_safe(&self, voters: &BTreeSet<NodeId>) -> bool {
        let live = voters.iter().filter(|id| self.is_live(**id)).count();
        live >= fault_tolerance(voters.len(), live).quorum
    }

    fn finish(&self) -> Option<Step> {
        self.raft.unfinished.clone().map(Step::SetVoters)
    }

    fn update_address(&self) -> Option<Step> {
        self.members.values().filter(|m| self.in_raft(m.id)).find_map(|member| {
            let addr = member.peer_urls.first()?;
            (self.raft.addresses.get(&member.id) != Some(addr))
                .then(|| Step::SetLearner { id: member.id, addr: addr.clone() })
        })
    }

    fn remove_learners(&self) -> Option<Step> {
        let is_gone = |id: &NodeId| !self.members.contains_key(id) && !self.raft.voters.contains(id);
        let gone: Vec<NodeId> = self.raft.learners.iter().copied().filter(is_gone).collect();
        (!gone.is_empty()).then_some(Step::RemoveLearners(gone))
    }

    /// Removes one voter that is no longer a member. Dead nodes are removed first, and this node is removed last.
    fn remove_voters(&self) -> Option<Step> {
        let mut gone: Vec<NodeId> =
            self.raft.voters.iter().copied().filter(|id| !self.members.contains_key(id)).collect();
        gone.sort_by_key(|id| (*id == self.raft.me, self.is_live(*id), *id));
        gone.into_iter().find_map(|id| {
            let rest: BTreeSet<NodeId> = self.raft.voters.iter().copied().filter(|v| *v != id).collect();
            (!rest.is_empty() && self.is_safe(&rest)).then(|| Step::SetVoters(rest.into_iter().collect()))
        })
    }

    /// Returns the step that adds a member to Raft as a learner. Only members that have started are added, so that a
    /// registered member that never starts cannot cause a loss of quorum.
    fn add_learner(&self) -> Option<Step> {
        self.members
            .values()
            .filter(|m| !self.in_raft(m.id))
            .filter(|m| !m.client_urls.is_empty() || self.report_age_ms.contains_key(&m.id))
            .find_map(|m| Some(Step::SetLearner { id: m.id, addr: m.peer_urls.first()?.clone() }))
    }

    /// The learners that may be promoted once they have caught up.
    fn candidates(&self) -> impl Iterator<Item = NodeId> {
        // Promote only members that are recorded as started. Any other member could lose its disk and rejoin under the
        // same id. It would then vote without the entries that it had acknowledged, and the cluster could lose those
        // entries.
        let may_vote = move |id: &NodeId| self.members.get(id).is_some_and(|m| !m.learner && m.started());
        let learners = self.raft.learners.iter().copied().filter(move |id| !self.raft.voters.contains(id));
        learners.filter(move |id| may_vote(id) && self.is_live(*id))
    }

    /// The candidates that have caught up.
    fn promotable(&self) -> impl Iterator<Item = NodeId> {
        let caught_up = move |id: &NodeId| {
            let matched = self.raft.matched.get(id);
            matched.is_some_and(|m| self.raft.last_log_index.saturating_sub(*m) < CAUGHT_UP_ENTRIES)
        };
        self.candidates().filter(caught_up)
    }

    /// Returns the step that changes the voters to `voters`, or `None` unless a majority of the old voters and a
    /// majority of the new voters are reachable.
    fn voters_if_safe(&self, voters: BTreeSet<NodeId>) -> Option<Step> {
        (self.is_safe(&self.voters()) && self.is_safe(&voters)).then(|| Step::SetVoters(voters.into_iter().collect()))
    }

    fn voters(&self) -> BTreeSet<NodeId> {
        self.raft.voters.iter().copied().collect()
    }

    /// Replaces a dead voter with a learner.
    fn replace_dead(&self) -> Option<Step> {
        let unreachable_ms = |id: &NodeId| self.report_age_ms.get(id).copied().unwrap_or(self.raft.observed_for_ms);
        let is_dead = |id: &&NodeId| **id != self.raft.me && unreachable_ms(id) >= DEAD_AFTER_MS;
        let dead = self.raft.voters.iter().filter(|_| self.raft.autopilot).find(is_dead)?;
        let mut voters = self.voters();
        voters.insert(self.promotable().next()?);
        voters.remove(dead);
        self.voters_if_safe(voters)
    }

    fn promote(&self) -> Option<Step> {
        let (count, promotable_count) = (self.raft.voters.len(), self.promotable().count());
        // Four voters survive no more failures than three, and write more slowly. So a fourth voter is promoted only
        // together with a fifth.
        let batch = if self.raft.autopilot && count > 2 && count % 2 == 1 { 2 } else { 1 };
        if count + batch > MAX_VOTERS || promotable_count < batch {
            return None;
        }
        let mut voters = self.voters();
        voters.insert(self.promotable().next()?);
        self.voters_if_safe(voters)
    }

    /// If the number of voters is even, demotes one voter, unless a learner is about to be promoted. Picks an
    /// unreachable voter, or else the voter with the highest id.
    fn demote(&self) -> Option<Step> {
        let count = self.raft.voters.len();
        if !self.raft.autopilot || count <= 2 || count % 2 == 1 || self.candidates().next().is_some() {
            return None;
        }
        let others = self.raft.voters.iter().copied().filter(|id| *id != self.raft.me);
        let last = others.max_by_key(|id| (!self.is_live(*id), *id))?;
        let mut voters = self.voters();
        voters.remove(&last);
        self.voters_if_safe(voters)
    }
}

/// How many voter failures a cluster can survive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultTolerance {
    /// How many voters must be reachable.
    pub quorum: usize,
    /// How many more voters may fail; 0 if the quorum is already lost.
    pub can_lose: usize,
}

/// The fault tolerance of a cluster, given its numbers of voters and of reachable voters.
#[must_use]
pub fn fault_tolerance(voters: usize, reachable: usize) -> FaultTolerance {
    let quorum = voters / 2 + 1;
    FaultTolerance { quorum, can_lose: reachable.min(voters).saturating_sub(quorum) }
}

/// [`fault_tolerance`] for the given voters and reachable nodes.
#[must_use]
pub fn fault_tolerance_of(voters: &[NodeId], reachable: &BTreeSet<NodeId>) -> FaultTolerance {
    fault_tolerance(voters.len(), voters.iter().filter(|id| reachable.contains(id)).count())
}

#[cfg(test)]
mod tests;
