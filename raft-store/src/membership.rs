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
    read_index::{with_timeout, write_error},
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
            self.check_space()?;
            let peer = Peer { addr };
            if self.status().addresses.contains_key(&node) {
                return self.change(ChangeMembers::SetNodes(BTreeMap::from([(node, peer)])), true, timeout).await;
            }
            with_timeout(timeout, self.raft.add_learner(node, peer, false)).await?.map_err(write_error)?;
            Ok(())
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
        with_timeout(timeout, self.raft.change_membership(change, retain)).await?.map_err(write_error)?;
        Ok(())
    }
}
