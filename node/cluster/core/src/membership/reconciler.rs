//! The leader's task that makes the Raft membership match the member list, one safe step at a time. It also transfers
//! leadership if the other nodes cannot reach the leader.

use std::{collections::BTreeMap, time::Duration};

use autoradio_machine::{Command, NodeId, hex_id};
use autoradio_placement::nodes::{
    membership::{RaftMembership, Step, next_step},
    reach::better_leader,
};
use autoradio_runtime::{aligned, backoff::Backoff};
use autoradio_store::{ConsensusError, RaftStatus};
use futures_util::future::BoxFuture;
use tokio_util::sync::CancellationToken;

use crate::{peer::Loads, raft::RaftHandle, view};

/// How often the reconciler checks for a due membership change. It must poll, because a learner catches up without
/// changing the catalog.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Minimum time between two checks for a membership change. The Raft status changes with every applied entry, so
/// checking at each status change would be too frequent.
const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(50);

/// Timeout for one membership change.
const STEP_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout for a leadership transfer. Writes are blocked during a transfer, which usually takes a tenth of this time.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(1);

/// Makes the voters and learners match the member list while this node is the leader, until `stop`.
/// If the other nodes cannot reach this node, the task transfers leadership away and delays this node's candidacy in
/// the next election.
pub fn reconcile_membership(raft: RaftHandle, loads: Loads, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let (mut catalog, mut status, mut reports) = (raft.watch_catalog(), raft.watch_status(), loads.watch());
        let mut backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(5));
        loop {
            catalog.mark_unchanged();
            status.mark_unchanged();
            reports.mark_unchanged();
            if let Some(better) = transfer_target(&raft, &loads) {
                let Some(done) =
                    stop.run_until_cancelled(raft.transfer_leadership(Some(better), TRANSFER_TIMEOUT)).await
                else {
                    return;
                };
                match done {
                    Ok(to) => {
                        tracing::warn!(to = %hex_id(to), "transferred leadership because other nodes cannot reach this node")
                    }
                    // The transfer took effect, but the new leader cannot reach this node to confirm it.
                    Err(_) if !raft.is_leader() => {
                        tracing::warn!("other nodes cannot reach this node; stepped down as leader")
                    }
                    Err(error) => {
                        tracing::warn!(to = %hex_id(better), %error, "other nodes cannot reach this node, and the leadership transfer failed");
                        if stop.run_until_cancelled(tokio::time::sleep(backoff.next_delay())).await.is_none() {
                            return;
                        }
                    }
                }
            }
            if stop.run_until_cancelled(raise_level(&raft)).await.is_none() {
                return;
            }
            if let Some(step) = due_step(&raft, &loads) {
                let Some(done) = stop.run_until_cancelled(apply_step(&raft, &step)).await else { return };
                match done {
                    Ok(()) => {
                        tracing::info!(?step, "membership changed");
                        // The loop wakes up for the next step when the Raft status reflects this change.
                        backoff.reset();
                    }
                    Err(ConsensusError::NotLeader { .. }) => {}
                    Err(error) => {
                        tracing::warn!(?step, %error, "membership change failed; retrying");
                        if stop.run_until_cancelled(tokio::time::sleep(backoff.next_delay())).await.is_none() {
                            return;
                        }
                    }
                }
            }
            tokio::select! {
                () = stop.cancelled() => return,
                () = aligned::sleep(POLL_INTERVAL) => continue,
                Ok(()) = catalog.changed() => {}
                Ok(()) = status.changed() => {}
                Ok(()) = reports.changed() => {}
            }
            if stop.run_until_cancelled(tokio::time::sleep(CHECK_INTERVAL_MIN)).await.is_none() {
                return;
            }
        }
    })
}

/// The node to transfer leadership to, if this node is the leader and the other nodes cannot reach it. As a side
/// effect, an unreachable node delays its own candidacy in the next election.
fn transfer_target(raft: &RaftHandle, loads: &Loads) -> Option<NodeId> {
    let better = better_leader(&view::build_view(raft, loads), &raft.status().matched);
    raft.consensus().set_reluctant(better.is_some());
    better.filter(|_| raft.is_leader())
}

/// Raises the cluster's feature level once every member that has ever started supports the next one.
async fn raise_level(raft: &RaftHandle) {
    let known = raft.consensus().supported_level();
    for id in raft.read(|machine| machine.unstarted_members_below(known)).into_iter().filter(|_| raft.is_leader()) {
        if let Err(error) = raft.propose(Command::MemberLevel { id, level: known }).await {
            tracing::debug!(%error, "cannot record the feature level for a member that has never started");
        }
    }
    let Some(to) = raft.read(|machine| machine.next_level(known)).filter(|_| raft.is_leader()) else { return };
    match raft.propose(Command::Raise { to }).await {
        Ok(_) => tracing::info!(level = %to, "raised the cluster's feature level; every member supports it"),
        // Only log the error, because the next poll retries within half a second.
        Err(error) => tracing::debug!(%error, "cannot raise the cluster's feature level yet"),
    }
}

/// The next membership change, if this node is the leader and one is due.
fn due_step(raft: &RaftHandle, loads: &Loads) -> Option<Step> {
    // Change nothing until the `Init` command is applied. The member list is empty before that, and reconciling with an
    // empty list would remove the voters.
    if !raft.is_leader() || raft.read(|machine| machine.cluster_id()).is_none() {
        return None;
    }
    let status = raft.status();
    // A leader that has removed itself from the voters still leads until its successor takes over. openraft panics if
    // it is asked for another membership change in that state.
    if !status.voters.contains(&status.node_id) {
        return None;
    }
    // A node that sends reports but accepts no connections receives no entries, so it counts as unreachable.
    let unreached = raft.peers().reachability().unreached();
    let age_ms = |node, last_seen_ms: u64| {
        unreached.get(&node).map_or(last_seen_ms, |unreached| unreached.for_ms.max(last_seen_ms))
    };
    let heard: BTreeMap<NodeId, u64> = loads
        .reports()
        .into_iter()
        .map(|(node, heard)| (node, age_ms(node, heard.net_age_ms(status.node_id))))
        .collect();
    let picture =
        RaftMembership { autopilot: raft.settings().autopilot, observed_for_ms: raft.now_ms(), ..picture(status) };
    next_step(&raft.catalog().members, &picture, &heard)
}

fn picture(status: RaftStatus) -> RaftMembership {
    RaftMembership {
        me: status.node_id,
        unfinished: status.unfinished_voters(),
        voters: status.voters,
        learners: status.learners,
        matched: status.matched,
        last_log_index: status.last_log_index,
        addresses: status.addresses,
        ..RaftMembership::default()
    }
}

async fn apply_step(raft: &RaftHandle, step: &Step) -> Result<(), ConsensusError> {
    let (consensus, limit) = (raft.consensus(), raft.peers().consensus_timeout(STEP_TIMEOUT));
    match step.clone() {
        Step::SetLearner { id, addr } => consensus.set_learner(id, addr, limit).await,
        Step::SetVoters(voters) if !voters.contains(&raft.node_id()) => {
            // The leader must not remove itself. Transfer leadership and let the successor do it, so that the cluster
            // does not wait for an election timeout.
            match consensus.transfer_leadership(None, STEP_TIMEOUT).await {
                Ok(_) => Ok(()),
                Err(error) => {
                    tracing::warn!(%error, "cannot transfer leadership before this node stops being a voter");
                    consensus.set_voters(voters, limit).await
                }
            }
        }
        Step::SetVoters(voters) => consensus.set_voters(voters, limit).await,
        Step::RemoveLearners(nodes) => consensus.remove_learners(nodes, limit).await,
    }
}
