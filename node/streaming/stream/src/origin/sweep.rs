//! Keeps this node's claims consistent with its sources, with the store, and with the other nodes' logs.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use autoradio_machine::{Catalog, Claim, MountName, Origin};
use autoradio_placement::{ClusterView, deadline::REVIEW_INTERVAL, failover::claims::ClaimReport, replication::lag};
use autoradio_runtime::aligned;
use tokio::task::JoinSet;

use super::{
    release,
    stored_claim::{delete, store},
};
use crate::context::Context;

/// A claim without a source is released after this many sweeps. By then a disconnected sender has reconnected or been
/// replaced.
const ORPHAN_SWEEPS: u32 = 4;
/// Another node's log counts as diverged once this many sweeps have seen it with a higher epoch. One sweep is not
/// enough, because the claim for that epoch may still be in transit.
const FORK_SWEEPS: u32 = 2;
/// The number of sweeps during which a released claim is still reported as released. This is needed because a proposal
/// that timed out may still store the claim.
const RELEASED_SWEEPS: u32 = 60;
/// The maximum number of writes to the store per sweep. Concurrent writes share Raft log entries. At this rate, 1,000
/// provisional claims are stored within four sweeps.
const WRITES_MAX: usize = 256;

/// The state of this node's claim on one mount.
#[derive(Clone, Debug, PartialEq, Eq)]
enum ClaimState {
    Settled,
    /// No source holds the claim. It was left by a broken connection, a failed attempt, or the previous process.
    Orphaned(u64),
    /// Another claim has replaced this one.
    Replaced(u64),
    /// The claim is in effect, but has not been written to the replicated store.
    Provisional(Arc<Origin>),
    /// Another node's log has a higher epoch, so that node rejects this claim's frames.
    Forked(u64),
    /// The claim was released, but is still in the store.
    Undeleted(u64),
    Released,
}

/// The catalog and the reports at one moment.
struct Snapshot {
    view: Arc<ClusterView>,
    in_force: Catalog,
    stored: Catalog,
}

impl Snapshot {
    /// Classifies this node's claim on a mount. `source_epoch` is the epoch of the source connected to this node, or 0
    /// while that source is still claiming the mount.
    fn finding(&self, mount: &MountName, report: &ClaimReport, source_epoch: Option<u64>) -> ClaimState {
        let stored = self.stored.origins.get(mount).filter(|claim| claim.origin.node == self.view.me);
        let unreleased = stored.filter(|claim| claim.epoch > report.released).cloned();
        let Some(Claim { epoch, origin }) =
            report.claim().into_iter().chain(unreleased).max_by_key(|claim| claim.epoch)
        else {
            return stored.map_or(ClaimState::Released, |claim| ClaimState::Undeleted(claim.epoch));
        };
        let is_in_force = self.in_force.origins.get(mount).is_some_and(|claim| claim.epoch == epoch);
        let furthest = lag::furthest(&self.view, mount, None).map_or(0, |(_, (epoch, _))| epoch);
        match source_epoch {
            Some(held) if held == epoch && is_in_force && furthest > epoch => ClaimState::Forked(epoch),
            Some(held) if held == epoch && is_in_force && stored.is_none_or(|claim| claim.epoch != epoch) => {
                if origin.epoch.is_some() { ClaimState::Provisional(origin) } else { ClaimState::Settled }
            }
            Some(_) => ClaimState::Settled,
            None if is_in_force => ClaimState::Orphaned(epoch),
            None => ClaimState::Replaced(epoch),
        }
    }
}

/// Checks this node's claims every second until the node stops. Releases abandoned claims and stores provisional ones.
pub async fn sweep(ctx: Context) {
    let (mut seen, mut writes) = (BTreeMap::new(), JoinSet::new());
    while ctx.stop.run_until_cancelled(aligned::sleep(REVIEW_INTERVAL)).await.is_some() {
        while writes.try_join_next().is_some() {}
        // Start no writes while earlier writes are in flight, or this sweep would repeat them.
        let may_write = writes.is_empty() && ctx.raft.has_majority();
        seen = claim_states(&ctx, &seen);
        for (mount, (finding, times)) in &seen {
            let (raft, name) = (ctx.raft.clone(), mount.clone());
            match finding.clone() {
                ClaimState::Orphaned(epoch) if *times >= ORPHAN_SWEEPS => {
                    tracing::info!(%mount, epoch, "releasing this node's claim on the mount, because no source is connected to this node");
                    release(&ctx, name, epoch);
                }
                ClaimState::Replaced(epoch) => release(&ctx, name, epoch),
                ClaimState::Forked(_) if *times >= FORK_SWEEPS => {
                    ctx.logs.get(mount).iter().for_each(|live| live.slot().set_needs_merge(true))
                }
                ClaimState::Provisional(origin) if may_write && writes.len() < WRITES_MAX => {
                    writes.spawn(async move {
                        match store(&raft, &name, &origin, origin.epoch.unwrap_or_default()).await {
                            Ok(()) => {
                                tracing::info!(mount = %name, epoch = origin.epoch, "the provisional claim is stored")
                            }
                            Err(error) => {
                                tracing::debug!(mount = %name, %error, "cannot store the provisional claim yet")
                            }
                        }
                    });
                }
                ClaimState::Undeleted(epoch) if may_write && writes.len() < WRITES_MAX => {
                    writes.spawn(async move { delete(&raft, &name, epoch).await });
                }
                _ => {}
            }
        }
        let is_old = |mount: &MountName| {
            seen.get(mount).is_some_and(|(it, times)| *it == ClaimState::Released && *times >= RELEASED_SWEEPS)
        };
        if seen.keys().any(is_old) {
            ctx.raft.claims().retain(|mount, report| {
                report.held.is_some() || report.transcoding.is_some() || report.relayed.is_some() || !is_old(mount)
            });
        }
    }
}

/// The state of each mount on which this node has a claim or a report, with the number of consecutive sweeps that saw
/// that state.
fn claim_states(
    ctx: &Context,
    before: &BTreeMap<MountName, (ClaimState, u32)>,
) -> BTreeMap<MountName, (ClaimState, u32)> {
    let (table, no_report) = (ctx.raft.claims(), ClaimReport::default());
    let (own, now) =
        (table.own(), Snapshot { view: ctx.view.now(), in_force: ctx.raft.catalog(), stored: table.stored() });
    let stored =
        now.stored.origins.iter().filter(|(_, claim)| claim.origin.node == now.view.me).map(|(mount, _)| mount);
    let found = |mount: &MountName| {
        let source_epoch = ctx.logs.get(mount).and_then(|live| live.slot().source()).map(|source| source.epoch);
        let finding = now.finding(mount, own.get(mount).unwrap_or(&no_report), source_epoch);
        let times = before.get(mount).filter(|(earlier, _)| *earlier == finding).map_or(0, |(_, times)| *times);
        (mount.clone(), (finding, times.saturating_add(1)))
    };
    stored.chain(own.keys()).collect::<BTreeSet<_>>().into_iter().map(found).collect()
}

#[cfg(test)]
mod tests {
    use autoradio_machine::SharedMap;

    use super::*;

    fn origin(node: u64, epoch: u64) -> Arc<Origin> {
        Arc::new(Origin { node, epoch: Some(epoch), ..Origin::default() })
    }

    #[test]
    fn each_state_of_a_claim_is_found() {
        let mount = MountName::parse("/a").unwrap();
        let catalog = |claim: Option<(u64, u64)>| {
            let origins =
                claim.map(|(node, epoch)| SharedMap::unit(mount.clone(), Claim { epoch, origin: origin(node, epoch) }));
            Catalog { origins: origins.unwrap_or_default(), ..Catalog::default() }
        };
        let holds = ClaimReport { held: Some(origin(1, 7)), ..ClaimReport::default() };
        let released = ClaimReport { released: 7, ..ClaimReport::default() };
        for (in_force, stored, report, source, wanted) in [
            (Some((1, 7)), Some((1, 7)), &holds, Some(7), ClaimState::Settled),
            (Some((1, 7)), Some((2, 5)), &holds, Some(7), ClaimState::Provisional(origin(1, 7))),
            (Some((1, 7)), Some((1, 7)), &ClaimReport::default(), None, ClaimState::Orphaned(7)),
            (Some((2, 9)), Some((2, 9)), &holds, None, ClaimState::Replaced(7)),
            (None, Some((1, 7)), &released, None, ClaimState::Undeleted(7)),
            (None, None, &released, None, ClaimState::Released),
        ] {
            let view = Arc::new(ClusterView { me: 1, ..ClusterView::default() });
            let snapshot = Snapshot { view, in_force: catalog(in_force), stored: catalog(stored) };
            assert_eq!(snapshot.finding(&mount, report, source), wanted);
        }
    }
}
