//! Changes the voters and learners of the cluster. Only the leader can do this.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use autoradio_machine::NodeId;
use futures_util::future::BoxFuture;
use openraft::ChangeMembers;

use crate::{
    Consensus, ConsensusError,
    rounds::{Rounds, with_timeout},
    types::Peer,
};

impl Consensus {
    /// On the leader: adds a learner without waiting for it to catch up, or changes the address of an existing node.
    pub fn set_learner(
        &self,
        node: NodeId,
        addr: String,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<(), ConsensusError>> {
        Box::pin(async move {
            let nodes = BTreeMap::from([(node, Peer { addr })]);
            let is_member = self.status().addresses.contains_key(&node);
            let change = if is_member { ChangeMembers::SetNodes(nodes) } else { ChangeMembers::AddNodes(nodes) };
            self.change(change, true, timeout).await
        })
    }

    /// On the leader: replaces the set of voters. Former voters leave the cluster and do not become learners.
    pub fn set_voters(&self, voters: Vec<NodeId>, timeout: Duration) -> BoxFuture<'_, Result<(), ConsensusError>> {
        Box::pin(async move {
            let voters: BTreeSet<_> = voters.into_iter().collect();
            self.change(ChangeMembers::ReplaceAllVoters(voters), false, timeout).await
        })
    }

    /// On the leader: removes learners.
    pub fn remove_learners(&self, nodes: Vec<NodeId>, timeout: Duration) -> BoxFuture<'_, Result<(), ConsensusError>> {
        Box::pin(
            async move { self.change(ChangeMembers::RemoveNodes(nodes.into_iter().collect()), true, timeout).await },
        )
    }

    async fn change(
        &self,
        change: ChangeMembers<NodeId, Peer>,
        retain: bool,
        timeout: Duration,
    ) -> Result<(), ConsensusError> {
        self.check_space()?;
        let rounds = Rounds::new(&self.raft, &self.quorum);
        let write = rounds.write_when_confirmed(|| self.raft.change_membership(change.clone(), retain));
        with_timeout(timeout, write).await??;
        Ok(())
    }
}
