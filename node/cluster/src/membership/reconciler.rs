//! The leader's task that brings Raft's membership in line with the member list, a safe step at a time; and that hands on to
//! who can be reached, where it is not itself.

use std::{collections::BTreeMap, time::Duration};

use autoradio_machine::{Command, NodeId, hex_id};
use autoradio_policy::{
    membership::{RaftPicture, Step, next_step},
    reach::better_leader,
};
use autoradio_process::backoff::Backoff;
use autoradio_store::{ConsensusError, RaftStatus};
use futures_util::future::BoxFuture;
use tokio_util::sync::CancellationToken;

use crate::{peer::Loads, raft::RaftHandle, view};

/// How often the membership is looked at when nothing changes (a learner catches up without a change of the catalog).
const TICK: Duration = Duration::from_millis(500);

/// The status changes with every entry applied: membership need not be looked at for each.
const SETTLE: Duration = Duration::from_millis(50);

/// How long one step may take.
const STEP_TIMEOUT: Duration = Duration::from_secs(5);

/// How long handing on may take, which holds up changes: ten times what it takes.
const HAND_ON_LIMIT: Duration = Duration::from_secs(1);

/// Brings voters and learners in line with the member list while this node leads, until `stop`. A node that the others do not
/// reach does not lead: it hands on, and lets others stand for election first.
pub fn reconcile_membership(raft: RaftHandle, loads: Loads, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let (mut catalog, mut status, mut reports) = (raft.watch_catalog(), raft.watch_status(), loads.watch());
        let mut backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(5));
        loop {
            catalog.mark_unchanged();
            status.mark_unchanged();
            reports.mark_unchanged();
            if let Some(better) = better(&raft, &loads) {
                let Some(done) = stop.run_until_cancelled(raft.hand_over(Some(better), HAND_ON_LIMIT)).await else {
                    return;
                };
                match done {
                    Ok(to) => tracing::warn!(to = %hex_id(to), "the others do not reach this node: another leads now"),
                    // Who leads now cannot tell it.
                    Err(_) if !raft.leads() => tracing::warn!("the others do not reach this node: it leads no more"),
                    Err(error) => {
                        tracing::warn!(to = %hex_id(better), %error, "the others do not reach this node, and it still leads");
                        if stop.run_until_cancelled(tokio::time::sleep(backoff.step())).await.is_none() {
                            return;
                        }
                    }
                }
            }
            if stop.run_until_cancelled(raise_level(&raft)).await.is_none() {
                return;
            }
            if let Some(step) = wanted(&raft, &loads) {
                let Some(done) = stop.run_until_cancelled(carry_out(&raft, &step)).await else { return };
                match done {
                    Ok(()) => {
                        tracing::info!(?step, "membership changed");
                        // The next step follows when the status shows this one, which wakes the wait below.
                        backoff.reset();
                    }
                    Err(ConsensusError::NotLeader { .. }) => {}
                    Err(error) => {
                        tracing::warn!(?step, %error, "membership could not be changed; trying again");
                        if stop.run_until_cancelled(tokio::time::sleep(backoff.step())).await.is_none() {
                            return;
                        }
                    }
                }
            }
            tokio::select! {
                () = stop.cancelled() => return,
                () = tokio::time::sleep(TICK) => {}
                Ok(()) = catalog.changed() => {}
                Ok(()) = status.changed() => {}
                Ok(()) = reports.changed() => {}
            }
            if stop.run_until_cancelled(tokio::time::sleep(SETTLE)).await.is_none() {
                return;
            }
        }
    })
}

/// Whom this node hands leadership on to, if it leads and is not reached. Without it leading, it leaves the next election to
/// those who could.
fn better(raft: &RaftHandle, loads: &Loads) -> Option<NodeId> {
    let better = better_leader(&view::picture(raft, loads), &raft.status().matched);
    raft.consensus().set_reluctant(better.is_some());
    better.filter(|_| raft.leads())
}

/// Raises the cluster's feature level where every member can follow.
async fn raise_level(raft: &RaftHandle) {
    let known = raft.consensus().level_known();
    let Some(to) = raft.read(|machine| machine.next_level(known)).filter(|_| raft.leads()) else { return };
    match raft.propose(Command::Raise { to }).await {
        Ok(_) => tracing::info!(level = %to, "every member knows it: the cluster's feature level is raised"),
        // It is looked at again within half a second.
        Err(error) => tracing::debug!(%error, "the feature level could not be raised yet"),
    }
}

/// The next step, if this node leads and one is due.
fn wanted(raft: &RaftHandle, loads: &Loads) -> Option<Step> {
    // Before `Init` there are voters and no members: nobody is to be removed for that.
    if !raft.leads() || raft.read(|machine| machine.cluster_id()).is_none() {
        return None;
    }
    let status = raft.status();
    // Voted out itself, it leads until its successor does, and has nothing more to say: openraft panics when asked for
    // another change then (found by the simulation).
    if !status.voters.contains(&status.node_id) {
        return None;
    }
    // Who speaks and is not reached takes no entries: it is as good as silent.
    let unreached = raft.peers().doors().unreached();
    let age_ms =
        |node, heard_ms: u64| unreached.get(&node).map_or(heard_ms, |unreached| unreached.for_ms.max(heard_ms));
    let heard: BTreeMap<NodeId, u64> =
        loads.heard().into_iter().map(|(node, heard)| (node, age_ms(node, heard.net_age_ms(status.node_id)))).collect();
    let picture = RaftPicture { autopilot: raft.settings().autopilot, listened_ms: raft.now_ms(), ..picture(status) };
    next_step(&raft.catalog().members, &picture, &heard)
}

fn picture(status: RaftStatus) -> RaftPicture {
    RaftPicture {
        me: status.node_id,
        unfinished: status.unfinished_voters(),
        voters: status.voters,
        learners: status.learners,
        matched: status.matched,
        last_log_index: status.last_log_index,
        addresses: status.addresses,
        ..RaftPicture::default()
    }
}

async fn carry_out(raft: &RaftHandle, step: &Step) -> Result<(), ConsensusError> {
    let (consensus, limit) = (raft.consensus(), raft.peers().consensus_timeout(STEP_TIMEOUT));
    match step.clone() {
        Step::SetLearner { id, addr } => consensus.set_learner(id, addr, limit).await,
        Step::SetVoters(voters) if !voters.contains(&raft.node_id()) => {
            // Its successor carries it out, so that nobody has to miss a leader first.
            match consensus.hand_over(None, STEP_TIMEOUT).await {
                Ok(_) => Ok(()),
                Err(error) => {
                    tracing::warn!(%error, "leadership could not be handed over before leaving");
                    consensus.set_voters(voters, limit).await
                }
            }
        }
        Step::SetVoters(voters) => consensus.set_voters(voters, limit).await,
        Step::RemoveLearners(nodes) => consensus.remove_learners(nodes, limit).await,
    }
}
