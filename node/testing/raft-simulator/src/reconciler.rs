//! Reconciles the Raft membership with the members in the store, using the product's rules.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use autoradio_machine::NodeId;
use autoradio_placement::nodes::membership::{RaftMembership, Step, next_step};
use autoradio_store::ConsensusError;
use tokio::time::{Instant, sleep};

use crate::{net::UNPOISONED, server::Server};

const TICK: Duration = Duration::from_millis(250);
const STEP_TIMEOUT: Duration = Duration::from_secs(5);

/// Changes the membership whenever this node is the leader.
pub(crate) async fn reconcile_membership(server: Arc<Server>) {
    let listening_since = Instant::now();
    loop {
        sleep(TICK).await;
        if let Some(step) = wanted(&server, listening_since) {
            let done = apply_step(&server, &step).await;
            server.net.note(&("step", server.id, &step, done.is_ok()), &[]);
        }
    }
}

fn wanted(server: &Server, listening_since: Instant) -> Option<Step> {
    if !server.consensus.leads() || server.consensus.read(|machine| machine.cluster_id()).is_none() {
        return None;
    }
    let now = Instant::now();
    let age = |at: &Instant| u64::try_from((now - *at).as_millis()).unwrap_or(u64::MAX);
    let last_seen_ms: BTreeMap<NodeId, u64> =
        server.last_seen.lock().expect(UNPOISONED).iter().map(|(id, at)| (*id, age(at))).collect();
    let status = server.consensus.status();
    // A leader that is no longer a voter must not make further changes.
    if !status.voters.contains(&status.node_id) {
        return None;
    }
    let picture = RaftMembership {
        me: status.node_id,
        unfinished: status.unfinished_voters(),
        voters: status.voters,
        learners: status.learners,
        matched: status.matched,
        last_log_index: status.last_log_index,
        addresses: status.addresses,
        autopilot: true,
        observed_for_ms: age(&listening_since),
    };
    let members = server.consensus.read(|machine| machine.catalog().members);
    next_step(&members, &picture, &last_seen_ms)
}

async fn apply_step(server: &Server, step: &Step) -> Result<(), ConsensusError> {
    match step.clone() {
        Step::SetLearner { id, addr } => server.consensus.set_learner(id, addr, STEP_TIMEOUT).await,
        Step::SetVoters(voters) if !voters.contains(&server.id) => {
            // Transfer the leadership, so that the next leader makes this membership change.
            match server.consensus.transfer_leadership(None, STEP_TIMEOUT).await {
                Ok(_) => Ok(()),
                Err(_) => server.consensus.set_voters(voters, STEP_TIMEOUT).await,
            }
        }
        Step::SetVoters(voters) => server.consensus.set_voters(voters, STEP_TIMEOUT).await,
        Step::RemoveLearners(nodes) => server.consensus.remove_learners(nodes, STEP_TIMEOUT).await,
    }
}
