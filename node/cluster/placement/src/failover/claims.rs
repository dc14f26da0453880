//! Decides which claims are in force, based on the store and on each node's reports (invariant 5).
//!
//! A node reports its claims even if a majority has not stored them. If a mount has several claims, the claim with the
//! highest epoch is in force. Nodes that can reach each other therefore agree, even without a majority.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use autoradio_machine::{Catalog, Claim, MountName, NodeId, Origin, Revision, SharedMap, Transcoding};
use serde::{Deserialize, Serialize};

use crate::Load;

/// A node's claims expire after it has been unreachable for this long. The value equals the TTL of the node's lease.
pub const EXPIRY_MS: u64 = 10_000;

/// One node's reports, by mount.
pub type ClaimReports = BTreeMap<MountName, ClaimReport>;

/// A node's report about the claims on one mount. Missing fields get their default values, because nodes of different
/// releases exchange these reports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClaimReport {
    /// The revision at which the mount was created. It keeps a report on a deleted mount from applying to a new mount
    /// with the same name.
    pub created: u64,
    /// The claim that the node holds. Its [`Origin::epoch`] is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub held: Option<Arc<Origin>>,
    /// An encoder's claim that the node is storing. It is not in force, but has the address that the store lacks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proposed: Option<Arc<Origin>>,
    /// The node has released all its claims up to this epoch, even if one of them is still in the store.
    pub released: u64,
    /// The store's revision when the node began to transcode this mount. Set only while the node transcodes without a
    /// stored lease.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transcoding: Option<Revision>,
    /// Another node's claim. This node forwards it because a third node cannot reach the claim's holder.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub relayed: Option<Arc<Origin>>,
}

impl ClaimReport {
    /// The claim that the node holds.
    #[must_use]
    pub fn claim(&self) -> Option<Claim> {
        let origin = self.held.clone()?;
        Some(Claim { epoch: origin.epoch?, origin })
    }

    /// The highest epoch that the node has used.
    #[must_use]
    pub fn highest(&self) -> u64 {
        self.held.as_ref().and_then(|origin| origin.epoch).unwrap_or(0).max(self.released)
    }
}

/// The inputs of [`ClaimInputs::apply`] besides the store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClaimInputs {
    /// Each node's last reports, including this node's.
    pub reports: BTreeMap<NodeId, Arc<ClaimReports>>,
    /// The other nodes whose reports are overdue.
    pub unreachable: Vec<NodeId>,
    /// The nodes that have been unreachable for [`EXPIRY_MS`].
    pub expired: Vec<NodeId>,
    /// Whether this node has been without a majority for [`EXPIRY_MS`]. In that case the store is stale, because there
    /// was no leader to delete the keys of expired nodes.
    pub is_store_stale: bool,
}

impl ClaimInputs {
    /// Returns a copy of the stored catalog, updated with the claims and transcoding leases that are currently in
    /// force.
    #[must_use]
    pub fn apply(&self, stored: &Catalog) -> Catalog {
        Catalog { origins: self.origins(stored), transcoders: self.transcoders(stored), ..stored.clone() }
    }

    /// The claim reports of reachable nodes, except reports on mounts that no longer exist.
    fn current<'a>(&'a self, stored: &'a Catalog) -> impl Iterator<Item = (NodeId, &'a MountName, &'a ClaimReport)> {
        let reachable = self.reports.iter().filter(|(node, _)| !self.expired.contains(node));
        let all = reachable.flat_map(|(node, reports)| reports.iter().map(|(mount, report)| (*node, mount, report)));
        all.filter(|(_, mount, report)| stored.created.get(*mount) == Some(&report.created))
    }

    fn is_gone(&self, node: NodeId) -> bool {
        self.is_store_stale && self.expired.contains(&node)
    }

    /// Whether the claim's holder is unreachable, and a later claim has come and gone. The holder cannot report that it
    /// has lost the mount, so its claim would otherwise be in force again until it expires.
    fn was_replaced(&self, stored: &Catalog, mount: &MountName, claim: &Claim) -> bool {
        let is_later = |it: &ClaimReport| it.released > claim.epoch && stored.created.get(mount) == Some(&it.created);
        self.unreachable.contains(&claim.origin.node)
            && self.reports.values().filter_map(|reports| reports.get(mount)).any(is_later)
    }

    /// A stored claim as its holder reports it, or as another node relays that.
    fn reported(&self, mount: &MountName, claim: &Claim) -> Option<&Arc<Origin>> {
        let holder = self.reports.get(&claim.origin.node);
        let reports = holder.into_iter().chain(self.reports.values()).filter_map(|reports| reports.get(mount));
        let mut origins = reports.flat_map(|report| [&report.held, &report.proposed, &report.relayed]).flatten();
        origins.find(|origin| (origin.node, origin.epoch) == (claim.origin.node, Some(claim.epoch)))
    }

    fn origins(&self, stored: &Catalog) -> SharedMap<MountName, Claim> {
        let mut origins = stored.origins.clone();
        for (mount, claim) in &stored.origins {
            let report = self.reports.get(&claim.origin.node).and_then(|reports| reports.get(mount));
            let is_released = report.is_some_and(|report| report.released >= claim.epoch);
            if self.is_gone(claim.origin.node) || is_released || self.was_replaced(stored, mount, claim) {
                origins.remove(mount);
            } else if claim.origin.lacks_client()
                && let Some(origin) = self.reported(mount, claim).filter(|origin| !origin.lacks_client())
            {
                origins.insert(mount.clone(), Claim { epoch: claim.epoch, origin: origin.clone() });
            }
        }
        for (node, mount, report) in self.current(stored) {
            let is_newer = |claim: &Claim| origins.get(mount).is_none_or(|present| present.epoch < claim.epoch);
            let own =
                report.claim().filter(|claim| claim.origin.node == node && !self.was_replaced(stored, mount, claim));
            // A relayed claim counts only while its holder is unreachable.
            let is_needed =
                |origin: &Arc<Origin>| self.unreachable.contains(&origin.node) && !self.unreachable.contains(&node);
            let relayed = report
                .relayed
                .clone()
                .filter(is_needed)
                .and_then(|origin| Some(Claim { epoch: origin.epoch?, origin }));
            if let Some(claim) = own.into_iter().chain(relayed).max_by_key(|claim| claim.epoch).filter(is_newer) {
                origins.insert(mount.clone(), claim);
            }
        }
        origins
    }

    /// The transcoding leases in force. If a mount has both a stored lease and a lease in a node's report, the newer
    /// lease wins.
    fn transcoders(&self, stored: &Catalog) -> SharedMap<MountName, Transcoding> {
        let mut transcoders = stored.transcoders.clone();
        for (mount, _) in stored.transcoders.iter().filter(|(_, lease)| self.is_gone(lease.node)) {
            transcoders.remove(mount);
        }
        for (node, mount, report) in self.current(stored) {
            let is_newer =
                |revision: &Revision| transcoders.get(mount).is_none_or(|present| present.revision <= *revision);
            if let Some(revision) = report.transcoding.filter(is_newer) {
                transcoders.insert(mount.clone(), Transcoding { node, revision });
            }
        }
        transcoders
    }
}

/// The claims that this node forwards in its reports, based on the load reports of the nodes that it can reach. A claim
/// is forwarded if the link between its holder and another of those nodes is broken. Without forwarding, the nodes at
/// the two ends of that link would play different audio.
#[must_use]
pub fn to_relay(reachable: &BTreeMap<NodeId, Arc<Load>>) -> BTreeMap<MountName, Arc<Origin>> {
    let links = reachable.iter().flat_map(|(node, load)| load.unreached.keys().map(|other| [*node, *other]));
    let ends: BTreeSet<NodeId> = links.filter(|[_, other]| reachable.contains_key(other)).flatten().collect();
    let reports = ends.iter().filter_map(|node| reachable.get(node)).flat_map(|load| load.claims.iter());
    let mut held: Vec<_> = reports.filter_map(|(mount, report)| Some((mount.clone(), report.held.clone()?))).collect();
    // If a mount has several claims, the claim with the highest epoch is inserted last and stays in the map.
    held.sort_by_key(|(_, origin)| origin.epoch);
    held.into_iter().collect()
}

/// Whether a mount's holder should claim the mount again after it finds a rival claim with a higher epoch, for example
/// from the other side of a partition.
///
/// `is_fenced` means that the rival's node contacted this node first, so the takeover was orderly and is not contested.
/// A new claim follows the usual rules: it wins if it has a higher priority, or if the rival has no working source.
#[must_use]
pub fn may_contest(own: &Origin, rival: &Origin, is_fenced: bool, is_sending: bool) -> bool {
    !is_fenced && is_sending && !own.is_stand_in() && rival.node != own.node && rival.rank() <= own.rank()
}

#[cfg(test)]
mod tests {
    use autoradio_machine::FALLBACK_PRIORITY;

    use super::*;
    use crate::example::name;

    fn origin(node: NodeId, epoch: u64) -> Arc<Origin> {
        Arc::new(Origin { node, epoch: Some(epoch), ..Origin::default() })
    }

    /// Node 1 has a stored claim with epoch 10, and a transcoding lease of revision 5.
    fn stored() -> Catalog {
        Catalog {
            created: SharedMap::unit(name("/a"), 3),
            origins: SharedMap::unit(name("/a"), Claim { epoch: 10, origin: origin(1, 10) }),
            transcoders: SharedMap::unit(name("/a"), Transcoding { node: 1, revision: 5 }),
            ..Catalog::default()
        }
    }

    fn reported(reports: &[(NodeId, ClaimReport)]) -> ClaimInputs {
        let of = |(node, report): &(NodeId, ClaimReport)| (*node, Arc::new([(name("/a"), report.clone())].into()));
        ClaimInputs { reports: reports.iter().map(of).collect(), ..ClaimInputs::default() }
    }

    fn holds(node: NodeId, epoch: u64) -> (NodeId, ClaimReport) {
        (node, ClaimReport { created: 3, held: Some(origin(node, epoch)), ..ClaimReport::default() })
    }

    fn holder(reported: &ClaimInputs) -> Option<NodeId> {
        reported.apply(&stored()).origins.get(&name("/a")).map(|claim| claim.origin.node)
    }

    #[test]
    fn highest_epoch_is_in_force() {
        assert_eq!(holder(&reported(&[holds(2, 9)])), Some(1));
        assert_eq!(holder(&reported(&[holds(2, 12), holds(3, 11)])), Some(2));
        let deleted_mount = ClaimReport { created: 2, ..holds(2, 12).1 };
        assert_eq!(holder(&reported(&[(2, deleted_mount)])), Some(1));
    }

    #[test]
    fn reports_that_agree_with_the_store_change_nothing() {
        let stored = stored();
        assert!(reported(&[holds(1, 10)]).apply(&stored).origins.ptr_eq(&stored.origins));
    }

    #[test]
    fn only_its_holder_releases_a_claim() {
        let released = ClaimReport { created: 3, released: 10, ..ClaimReport::default() };
        assert_eq!(holder(&reported(&[(1, released.clone())])), None);
        assert_eq!(holder(&reported(&[(2, released)])), Some(1));
    }

    #[test]
    fn claim_of_an_unreachable_node_does_not_return_after_a_later_claim() {
        let released = (2, ClaimReport { created: 3, released: 12, ..ClaimReport::default() });
        let reachable = reported(&[holds(1, 10), released.clone()]);
        assert_eq!(holder(&reachable), Some(1));
        assert_eq!(holder(&ClaimInputs { unreachable: vec![1], ..reachable }), None);
        assert_eq!(holder(&ClaimInputs { unreachable: vec![1], ..reported(&[holds(1, 13), released]) }), Some(1));
    }

    #[test]
    fn stored_claims_expire_only_without_a_majority() {
        let unreachable = ClaimInputs { expired: vec![1, 2], ..reported(&[holds(1, 10), holds(2, 12)]) };
        assert_eq!(holder(&unreachable), Some(1));
        let alone = ClaimInputs { is_store_stale: true, ..unreachable };
        assert_eq!(holder(&alone), None);
        assert!(alone.apply(&stored()).transcoders.is_empty());
    }

    #[test]
    fn claim_crosses_a_broken_link_by_way_of_a_third_node() {
        let load = |node, unreached: &[NodeId]| {
            let unreached =
                unreached.iter().map(|other| (*other, crate::nodes::reach::ConnectFailure::default())).collect();
            (
                node,
                Arc::new(Load {
                    claims: Arc::new([(name("/a"), holds(node, 10 + node).1)].into()),
                    unreached,
                    ..Load::default()
                }),
            )
        };
        assert!(to_relay(&[load(2, &[9]), load(4, &[])].into()).is_empty(), "node 9 is unreachable for all");
        let relayed = to_relay(&[load(2, &[4]), load(4, &[])].into()).remove(&name("/a"));
        let by_third = reported(&[(3, ClaimReport { created: 3, relayed, ..ClaimReport::default() })]);
        assert_eq!(holder(&by_third), Some(1), "node 4 is directly reachable");
        assert_eq!(holder(&ClaimInputs { unreachable: vec![4], ..by_third.clone() }), Some(4));
        assert_eq!(holder(&ClaimInputs { unreachable: vec![3, 4], ..by_third }), Some(1));
    }

    #[test]
    fn later_stored_transcoding_lease_replaces_a_reported_one() {
        let transcoder = |revision| {
            let report = ClaimReport { created: 3, transcoding: Some(revision), ..ClaimReport::default() };
            reported(&[(2, report)]).apply(&stored()).transcoders[&name("/a")].node
        };
        assert_eq!([4, 5, 6].map(transcoder), [1, 2, 2]);
    }

    #[test]
    fn working_source_contests_a_fallback_from_the_other_side() {
        let live = Origin { node: 1, ..Origin::default() };
        let fallback = Origin { node: 2, priority: FALLBACK_PRIORITY, ..Origin::default() };
        assert!(may_contest(&live, &fallback, false, true));
        assert!(!may_contest(&live, &fallback, true, true) && !may_contest(&live, &fallback, false, false));
        assert!(!may_contest(&fallback, &live, false, true));
    }
}
