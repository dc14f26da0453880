//! Publishes the catalog with the mount claims that are in force. These are the stored claims, this node's own claims,
//! and the claims that other nodes report.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use autoradio_machine::{Catalog, MountName, NodeId, Origin, SharedMap};
use autoradio_placement::{
    deadline::POLL_INTERVAL,
    failover::claims::{ClaimInputs, ClaimReport, ClaimReports, EXPIRY_MS, to_relay},
    nodes::eligibility::LIVENESS_TIMEOUT_MS,
};
use autoradio_runtime::{
    aligned,
    watched::{WatchExt, WatchReceiverExt},
};
use futures_util::future::BoxFuture;
use tokio::{sync::watch, time::Instant};
use tokio_util::sync::CancellationToken;
use tracing_mutex::stdsync::Mutex;

use super::RaftHandle;
use crate::peer::Loads;

/// A longer gap between two polls means that this process was paused. The pause does not count as time during which
/// other nodes were unreachable.
const PAUSE_MIN: Duration = Duration::from_secs(2);

/// The claims known to this node. Clones share them.
#[derive(Clone)]
pub struct ClaimTable(Arc<Shared>);

struct Shared {
    me: NodeId,
    inputs: Mutex<Inputs>,
    catalog: watch::Sender<Catalog>,
    own: watch::Sender<Arc<ClaimReports>>,
    is_informed: watch::Sender<bool>,
}

#[derive(Default)]
struct Inputs {
    stored: Catalog,
    reported: ClaimInputs,
}

impl ClaimTable {
    /// An empty table for the node `me`.
    #[must_use]
    pub fn new(me: NodeId) -> Self {
        let (catalog, own, is_informed) =
            (watch::Sender::default(), watch::Sender::default(), watch::Sender::default());
        Self(Arc::new(Shared { me, inputs: Mutex::default(), catalog, own, is_informed }))
    }

    /// Subscribes to changes of the catalog, including the claims that are currently in force.
    #[must_use]
    pub fn watch_catalog(&self) -> watch::Receiver<Catalog> {
        self.0.catalog.subscribe()
    }

    /// The catalog, including only those claims that a majority of nodes has stored.
    #[must_use]
    pub fn stored(&self) -> Catalog {
        self.with_inputs(|inputs| inputs.stored.clone())
    }

    /// This node's claim reports.
    #[must_use]
    pub fn own(&self) -> Arc<ClaimReports> {
        self.0.own.value()
    }

    pub(crate) fn watch_own(&self) -> watch::Receiver<Arc<ClaimReports>> {
        self.0.own.subscribe()
    }

    /// Whether the other nodes have had time to report their claims since this process started or was paused. Until
    /// then, a mount that looks free may have a source, so a new claim must go through the store.
    #[must_use]
    pub fn is_informed(&self) -> bool {
        self.0.is_informed.value()
    }

    /// Like [`Self::is_informed`], but also holds once most members have reported, so that a dead one causes no wait.
    #[must_use]
    pub fn is_mostly_informed(&self) -> bool {
        self.is_informed() || self.with_inputs(|inputs| 2 * inputs.reported.reports.len() > inputs.stored.members.len())
    }

    /// Waits until [`Self::is_informed`] holds.
    pub async fn until_informed(&self) {
        // `self` owns the sender, so the channel cannot close.
        let _open = self.0.is_informed.subscribe().until(|is_informed| *is_informed).await;
    }

    /// Edits this node's claim report for `mount`. The published catalog includes the edit when this method returns.
    pub fn edit(&self, mount: &MountName, edit: impl FnOnce(&mut ClaimReport)) {
        self.change_own(|own, stored| edit(report_on(own, stored, mount)));
    }

    /// Replaces the claims of other nodes that this node relays in its own reports.
    fn set_relayed(&self, relayed: &BTreeMap<MountName, Arc<Origin>>) {
        self.change_own(|own, stored| {
            own.values_mut().for_each(|report| report.relayed = None);
            for (mount, origin) in relayed {
                report_on(own, stored, mount).relayed = Some(origin.clone());
            }
        });
    }

    /// Immediately restores the stored claims of unreachable nodes to the catalog. Call this when the cluster has a
    /// leader. The stored claims can then be trusted, because the leader deletes the claims of dead nodes.
    pub fn trust_store(&self) {
        self.with_inputs(|inputs| {
            if std::mem::take(&mut inputs.reported.is_store_stale) {
                self.publish(inputs.reported.apply(&inputs.stored));
            }
        });
    }

    /// Removes the reports for which `keep` is false.
    pub fn retain(&self, keep: impl Fn(&MountName, &ClaimReport) -> bool) {
        self.change_own(|own, _| own.retain(|mount, report| keep(mount, report)));
    }

    fn change_own(&self, change: impl FnOnce(&mut ClaimReports, &Catalog)) {
        self.with_inputs(|inputs| {
            let before = self.own();
            let mut own = ClaimReports::clone(&before);
            change(&mut own, &inputs.stored);
            if own != *before {
                let own = Arc::new(own);
                inputs.reported.reports.insert(self.0.me, own.clone());
                self.publish(inputs.reported.apply(&inputs.stored));
                self.0.own.send_replace(own);
            }
        });
    }

    pub(super) fn set_stored(&self, stored: Catalog) {
        self.with_inputs(|inputs| {
            let before = std::mem::replace(&mut inputs.stored, stored.clone());
            let has_same_claims = before.origins.ptr_eq(&stored.origins)
                && before.transcoders.ptr_eq(&stored.transcoders)
                && before.created.ptr_eq(&stored.created);
            self.publish(if has_same_claims {
                let (origins, transcoders) =
                    self.0.catalog.with_value(|now| (now.origins.clone(), now.transcoders.clone()));
                Catalog { origins, transcoders, ..stored }
            } else {
                inputs.reported.apply(&stored)
            });
        });
    }

    fn set_reported(&self, mut reported: ClaimInputs) {
        self.with_inputs(|inputs| {
            reported.reports.insert(self.0.me, self.own());
            if reported != inputs.reported {
                self.publish(reported.apply(&inputs.stored));
                inputs.reported = reported;
            }
        });
    }

    fn with_inputs<R>(&self, f: impl FnOnce(&mut Inputs) -> R) -> R {
        f(&mut self.0.inputs.lock().expect("the claim table lock is not poisoned"))
    }

    fn publish(&self, mut new: Catalog) {
        self.0.catalog.send_if_modified(|old| {
            // An unchanged map keeps its root pointer, so the maps are compared by pointer. Subscribers are not woken
            // if only the revision changed.
            let is_same = share_if_equal(&old.origins, &mut new.origins)
                & share_if_equal(&old.transcoders, &mut new.transcoders)
                && old.mounts.ptr_eq(&new.mounts)
                && old.members.ptr_eq(&new.members)
                && old.accounts.ptr_eq(&new.accounts)
                && old.bans.ptr_eq(&new.bans)
                && old.link_key == new.link_key
                && old.acme_challenge == new.acme_challenge
                && Arc::ptr_eq(&old.settings, &new.settings);
            *old = new;
            !is_same
        });
    }
}

/// This node's report on `mount`. The report is reset if it refers to a deleted mount of the same name.
fn report_on<'a>(own: &'a mut ClaimReports, stored: &Catalog, mount: &MountName) -> &'a mut ClaimReport {
    let (created, report) = (stored.created(mount), own.entry(mount.clone()).or_default());
    if report.created != created {
        *report = ClaimReport { created, released: report.highest(), ..ClaimReport::default() };
    }
    report
}

/// Makes `new` share its root with `old` if they are equal, because readers compare by `ptr_eq`.
fn share_if_equal<V: Clone + Eq>(old: &SharedMap<MountName, V>, new: &mut SharedMap<MountName, V>) -> bool {
    let is_equal = old.ptr_eq(new) || old == new;
    if is_equal {
        *new = old.clone();
    }
    is_equal
}

/// Adds the other nodes' claim reports to the table, and expires the reports of unreachable nodes. Runs until `stop` is
/// cancelled.
pub fn follow_claim_reports(raft: RaftHandle, loads: Loads, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let (table, mut changes, expiry) = (raft.claims(), loads.watch(), Duration::from_millis(EXPIRY_MS));
        let (mut polled, mut awake_since, mut majority_seen) = (Instant::now(), Instant::now(), Instant::now());
        let mut relayed = BTreeMap::new();
        loop {
            if std::mem::replace(&mut polled, Instant::now()).elapsed() >= PAUSE_MIN {
                (awake_since, majority_seen) = (polled, polled);
            }
            if raft.has_majority() {
                majority_seen = polled;
            }
            let (load_reports, awake, members) = (loads.reports(), awake_since.elapsed(), raft.catalog().members);
            let age = |node: &NodeId| {
                load_reports.get(node).map_or(Duration::MAX, |load_reports| Duration::from_millis(load_reports.age_ms))
            };
            let others = || members.keys().copied().filter(|node| *node != raft.node_id());
            let (reachable, unreachable): (Vec<_>, _) = others().partition(|node| {
                load_reports
                    .get(node)
                    .is_some_and(|load_reports| load_reports.is_within(LIVENESS_TIMEOUT_MS, raft.node_id()))
            });
            let now_relayed = to_relay(
                &reachable.iter().filter_map(|node| Some((*node, load_reports.get(node)?.load.clone()))).collect(),
            );
            if now_relayed != relayed {
                table.set_relayed(&now_relayed);
                relayed = now_relayed;
            }
            table.set_reported(ClaimInputs {
                unreachable,
                reports: others()
                    .filter_map(|node| Some((node, load_reports.get(&node)?.load.claims.clone())))
                    .collect(),
                expired: others().filter(|node| age(node).min(awake) >= expiry).collect(),
                is_store_stale: majority_seen.elapsed() >= expiry,
            });
            // A reachable node takes at most 2 s to reconnect, so it reports within the liveness timeout.
            table.0.is_informed.send_replace(
                awake >= raft.peers().consensus_timeout(Duration::from_millis(LIVENESS_TIMEOUT_MS))
                    || others().all(|node| age(&node) <= awake),
            );
            tokio::select! {
                () = stop.cancelled() => return,
                () = aligned::sleep(POLL_INTERVAL) => {}
                Ok(()) = changes.changed() => {}
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{Member, Origin};

    use super::*;

    #[test]
    fn started_node_needs_the_reports_of_most_members() {
        let is_informed = |size: NodeId, reporting: NodeId| {
            let table = ClaimTable::new(1);
            let members = (1..=size).map(|id| (id, Arc::new(Member::default()))).collect();
            table.set_stored(Catalog { members, ..Catalog::default() });
            let reports = (1..=reporting).map(|id| (id, Arc::default())).collect();
            table.set_reported(ClaimInputs { reports, ..ClaimInputs::default() });
            table.is_mostly_informed()
        };
        assert_eq!([is_informed(2, 1), is_informed(2, 2), is_informed(3, 2)], [false, true, true]);
    }

    #[test]
    fn own_claim_is_in_force_at_once_and_only_changes_wake_readers() {
        let (table, mount) = (ClaimTable::new(1), MountName::parse("/a").unwrap());
        let stored = Catalog { created: SharedMap::unit(mount.clone(), 3), ..Catalog::default() };
        table.set_stored(stored.clone());
        let mut catalogs = table.watch_catalog();
        let origin = Arc::new(Origin { node: 1, epoch: Some(9), ..Origin::default() });
        table.edit(&mount, |report| report.held = Some(origin));
        assert!(catalogs.has_changed().unwrap() && catalogs.value().origins[&mount].epoch == 9);
        assert!(table.stored().origins.is_empty());

        catalogs.mark_unchanged();
        table.set_stored(Catalog { revision: 8, ..stored.clone() });
        table.set_reported(ClaimInputs { expired: vec![2], ..ClaimInputs::default() });
        assert!(!catalogs.has_changed().unwrap() && catalogs.value().origins.contains_key(&mount));

        table.set_stored(Catalog { created: SharedMap::unit(mount, 10), ..stored });
        assert!(catalogs.value().origins.is_empty(), "the mount was deleted and created again");
    }
}
