//! That a leader lives, told to all nodes several times in a lease.
//!
//! openraft's heartbeats go behind the entries that are on their way to a node, and through its consensus, which waits for its
//! disk: a large value, a snapshot or a slow disk made followers miss a leader that was well. A pulse goes past all that, and
//! is answered from memory. openraft's own heartbeat is sent only to who has something to learn from it.

use std::time::Duration;

use autoradio_machine::{LogIndex, NodeId};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::{task::JoinSet, time::MissedTickBehavior};

use crate::{
    Consensus, ConsensusError, RaftStatus, Role, RpcKind,
    clock::Moment,
    network,
    read_index::{read, stopped},
    votes::ballot,
};

/// Pulses on their way to each node at most: those of one lease.
const UNDER_WAY_MAX: usize = 5;

/// What a leader says.
#[derive(Debug, Serialize, Deserialize)]
struct Pulse {
    leader: NodeId,
    term: u64,
    /// What it had applied when it said so before: whoever follows has heard of that.
    applied: LogIndex,
}

/// What it is told.
#[derive(Debug, Serialize, Deserialize)]
struct Heard {
    /// Whether the node promises not to vote for others for the time of a lease.
    promises: bool,
    /// Whether it follows this leader, and has all that the pulse speaks of.
    follows: bool,
}

impl Consensus {
    /// Answers a leader's pulse.
    pub(crate) fn pulsed(&self, payload: &[u8]) -> Result<Bytes, ConsensusError> {
        let Pulse { leader, term, applied } = read(payload)?;
        let promises = self.quorum.hear((term, leader));
        let is_followed = self.with_status(|status| status.term == term && status.leader == Some(leader));
        let follows = is_followed && self.applied_index() >= applied;
        network::encode(&Heard { promises, follows }).map_err(stopped)
    }

    /// Tells all nodes that this one lives, while it leads and can write, until the consensus stops.
    pub(crate) async fn pulse(self, every: Duration) {
        let mut tick = tokio::time::interval(every);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut under_way, mut applied, mut tried) = (JoinSet::new(), 0, Moment::default());
        while self.closing.run_until_cancelled(tick.tick()).await.is_some() {
            while under_way.try_join_next().is_some() {}
            let status = self.with_status(RaftStatus::clone);
            let is_voted_out = !status.voters.contains(&status.node_id) && status.applied_index >= status.members_index;
            // One that is heard and hears nobody would be followed for ever, and could commit nothing: it only asks now and then
            // whether it is answered again, and leaves the others time for an election between.
            let is_unheard = status.role == Role::Leader && !self.quorum.hears_leader(&status);
            self.quorum.set_unheard(is_unheard);
            let waits = is_unheard && self.quorum.now().since(tried) < self.quorum.unheard_max();
            // Without a pulse the others elect another.
            let Some(term) = self.leading(&status).filter(|_| !(self.waits.hangs() || is_voted_out || waits)) else {
                continue;
            };
            tried = self.quorum.now();
            let before = std::mem::replace(&mut applied, status.applied_index);
            for (node, addr) in status.addresses {
                if node != status.node_id
                    && under_way.len() < UNDER_WAY_MAX * (status.voters.len() + status.learners.len())
                {
                    let pulse = Pulse { leader: status.node_id, term, applied: before };
                    under_way.spawn(self.clone().tell(node, addr, pulse));
                }
            }
        }
    }

    /// The term that this node leads, or was elected for: that it leads it has to write down first, and on a slow disk the others
    /// would miss a leader meanwhile, and elect another.
    pub(crate) fn leading(&self, status: &RaftStatus) -> Option<u64> {
        if status.role == Role::Leader {
            return Some(status.term);
        }
        let (term, mut voters) = self.votes.granted();
        voters.insert(status.node_id);
        let mine = (term, status.node_id);
        let stands = self.quorum.stands(mine) && ballot(&self.last_vote()) == mine;
        (stands && status.is_majority(&voters)).then_some(term)
    }

    async fn tell(self, node: NodeId, addr: String, pulse: Pulse) {
        let asked = self.quorum.now();
        let Ok(payload) = network::encode(&pulse) else { return };
        let call = self.transport.call(node, addr, RpcKind::Pulse, payload, self.quorum.lease());
        // Who does not answer is missed by what is not heard of it.
        let Some(Ok(answer)) = self.closing.run_until_cancelled(call).await else { return };
        let Ok(Heard { promises, follows }) = network::decode(&answer) else { return };
        if promises {
            self.quorum.answered(pulse.term, node, asked);
        } else {
            self.quorum.refused(node);
        }
        if !(promises && follows) {
            // It learns by an append who leads and what is committed; or this node learns of a later term.
            drop(self.raft.trigger().heartbeat().await);
        }
    }
}
