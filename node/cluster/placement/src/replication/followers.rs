//! Decides which nodes hold each mount's log, and which nodes they copy it from.

use std::{cmp::Reverse, collections::BTreeSet};

use autoradio_machine::{Claim, MountName, NodeId, SharedMap};

use crate::{
    ClusterView, MountLoad,
    nodes::eligibility::{IneligibleReason, eligibility, has_fresh_report, is_alive},
    seeded_hash::{hash, mix},
};

/// The minimum number of nodes besides the origin that hold a live mount's log.
pub const FOLLOWERS: usize = 2;

/// The reachable nodes that can be followers, with the per-node inputs of the ranking computed once for all mounts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FollowerPool(Vec<Candidate>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Candidate {
    node: NodeId,
    id_hash: u64,
    is_ineligible: bool,
}

impl FollowerPool {
    /// Collects the reachable members of a view.
    #[must_use]
    pub fn of(view: &ClusterView) -> Self {
        let reachable = view.catalog.members.keys().copied().filter(|id| is_alive(view, *id));
        Self(
            reachable
                .map(|node| Candidate { node, id_hash: mix(node), is_ineligible: eligibility(view, node).is_err() })
                .collect(),
        )
    }

    /// Like [`Self::of`], but treats this node as ready. A node that is catching up uses it to find the logs that it
    /// will have to hold.
    #[must_use]
    pub fn once_ready(view: &ClusterView) -> Self {
        let mut pool = Self::of(view);
        if eligibility(view, view.me) == Err(IneligibleReason::NotReady) {
            pool.0.iter_mut().for_each(|candidate| candidate.is_ineligible &= candidate.node != view.me);
        }
        pool
    }

    /// The nodes besides `origin` that must hold the mount's log, even if they have no listeners. Eligible nodes come
    /// first. The nodes are chosen by rendezvous hashing (Thaler and Ravishankar 1998), so few logs move when a node
    /// joins or leaves.
    #[must_use]
    pub fn followers(&self, mount: &MountName, origin: NodeId) -> Vec<NodeId> {
        let seed = hash(mount.as_str());
        let mut best = Vec::with_capacity(FOLLOWERS + 1);
        for candidate in self.0.iter().filter(|candidate| candidate.node != origin) {
            let rank = (candidate.is_ineligible, Reverse(mix(seed ^ candidate.id_hash)), candidate.node);
            let at = best.partition_point(|better| *better < rank);
            if at < FOLLOWERS {
                best.insert(at, rank);
                best.truncate(FOLLOWERS);
            }
        }
        best.into_iter().map(|(.., node)| node).collect()
    }
}

/// The mounts that this node follows. The inputs are cached, because most new views do not change them.
#[derive(Clone, Debug, Default)]
pub struct FollowedMounts {
    me: NodeId,
    pool: FollowerPool,
    origins: SharedMap<MountName, Claim>,
    mounts: BTreeSet<MountName>,
}

impl FollowedMounts {
    /// Recomputes which mounts this node follows, if the nodes or the origins have changed.
    pub fn update(&mut self, view: &ClusterView) {
        let pool = FollowerPool::once_ready(view);
        if pool == self.pool && self.origins.ptr_eq(&view.catalog.origins) && self.me == view.me {
            return;
        }
        let is_ours = |(mount, claim): &(&MountName, &Claim)| {
            let origin = claim.origin.node;
            origin != view.me && pool.followers(mount, origin).contains(&view.me)
        };
        let mounts = view.catalog.origins.iter().filter(is_ours).map(|(mount, _)| mount.clone()).collect();
        *self = Self { me: view.me, pool, origins: view.catalog.origins.clone(), mounts };
    }

    /// Whether this node copies a mount's log even without local listeners.
    #[must_use]
    pub fn follows(&self, mount: &MountName) -> bool {
        self.mounts.contains(mount)
    }

    /// The mounts whose logs this node must copy: the live mounts that it follows, and all mounts with local listeners.
    /// Mounts that originate on this node are excluded. A log that is no longer desired may still be kept for the
    /// mount's hold time.
    #[must_use]
    pub fn desired_logs(&self, view: &ClusterView, with_listeners: &BTreeSet<MountName>) -> BTreeSet<MountName> {
        let is_mine = |mount: &MountName| view.catalog.origins.get(mount).is_some_and(|c| c.origin.node == view.me);
        let listened = with_listeners.iter().filter(|mount| !is_mine(mount));
        self.mounts.iter().chain(listened).filter(|mount| view.catalog.mounts.contains_key(*mount)).cloned().collect()
    }
}

/// The nodes from which to subscribe to the mount, best first: the origin if it is reachable, then the reachable nodes
/// with the newest frames, then the unreachable nodes in the same order. Never includes `me`.
#[must_use]
pub fn upstreams(view: &ClusterView, mount: &MountName, me: NodeId) -> Vec<NodeId> {
    let origin = view.catalog.origins.get(mount).map(|claim| claim.origin.node);
    // Always list the origin, because its last report may predate its claim on the mount.
    let may_have_log = |id: &NodeId| *id != me && (Some(*id) == origin || view.log(*id, mount).is_some());
    let mut nodes: Vec<_> = view.catalog.members.keys().copied().filter(may_have_log).collect();
    nodes.sort_by_cached_key(|&id| {
        let (alive, end) = (is_alive(view, id), view.log(id, mount).map(MountLoad::position).unwrap_or_default());
        (!alive, !(alive && Some(id) == origin), Reverse(end), mix(mix(id) ^ me))
    });
    nodes
}

/// Whether the other nodes have a mount's log up to `upto` (epoch and sequence number).
///
/// If they do, an HLS segment that ends at `upto` survives the loss of this node, and a player whose next request goes
/// to another node does not have to wait. If `is_overdue` is set, one other node is enough, so that a slow node does
/// not delay players. An overdue segment also ignores nodes in an earlier epoch, which may be unable to copy this log.
#[must_use]
pub fn is_replicated(view: &ClusterView, mount: &MountName, upto: (u64, u64), is_overdue: bool) -> bool {
    let logs = view.logs(mount).filter(|(id, _)| *id != view.me && is_alive(view, *id));
    let (mut has_copy, mut is_being_copied, mut is_awaited) = (false, false, false);
    for (node, log) in logs {
        let has = log.position() >= upto;
        has_copy |= has;
        is_being_copied |= log.live && (!is_overdue || log.position().0 == upto.0);
        is_awaited |= !has && log.live && has_fresh_report(view, node);
    }
    (has_copy || !is_being_copied) && (is_overdue || !is_awaited)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example::{Example, name};

    fn followers(view: &ClusterView, mount: &MountName, origin: NodeId) -> Vec<NodeId> {
        FollowerPool::of(view).followers(mount, origin)
    }

    fn desired_logs(view: &ClusterView, me: NodeId, with_listeners: &BTreeSet<MountName>) -> BTreeSet<MountName> {
        let (view, mut followed) = (ClusterView { me, ..view.clone() }, FollowedMounts::default());
        followed.update(&view);
        followed.desired_logs(&view, with_listeners)
    }

    #[test]
    fn two_followers_spread_and_stable() {
        let cluster = Example::nodes(10);
        let mut shares = std::collections::BTreeMap::new();
        for n in 0..1000 {
            let mount = name(&format!("/m{n}"));
            let found = followers(&cluster.view, &mount, 1);
            assert_eq!(found.len(), FOLLOWERS);
            assert!(found[0] != found[1] && !found.contains(&1));
            found.iter().for_each(|id| *shares.entry(*id).or_insert(0) += 1);
            // The loss of a node that is not a follower changes no follower.
            let mut smaller = Example::nodes(10);
            let gone = (2..=10).find(|id| !found.contains(id)).unwrap();
            smaller.report(gone).age_ms = 60_000;
            assert_eq!(followers(&smaller.view, &mount, 1), found);
        }
        assert_eq!(shares.len(), 9);
        assert!(shares.values().all(|n| (150..300).contains(n)), "{shares:?}");
    }

    #[test]
    fn ineligible_nodes_follow_only_as_a_last_resort() {
        let mut cluster = Example::nodes(4);
        cluster.member(2).drained = true;
        let mut found = followers(&cluster.view, &name("/a"), 1);
        found.sort_unstable();
        assert_eq!(found, [3, 4]);
        cluster.report(3).age_ms = 60_000;
        assert_eq!(followers(&cluster.view, &name("/a"), 1), [4, 2]);
        assert!(followers(&Example::nodes(1).view, &name("/a"), 1).is_empty());
    }

    #[test]
    fn desired_logs_are_followed_or_listened_to() {
        let mut cluster = Example::nodes(5);
        cluster.on_air("/a", 1, 7, 10, &[1]);
        cluster.mount("/silent");
        let follows: Vec<_> =
            (1..=5).filter(|id| !desired_logs(&cluster.view, *id, &BTreeSet::new()).is_empty()).collect();
        let mut expected = followers(&cluster.view, &name("/a"), 1);
        expected.sort_unstable();
        assert_eq!(follows, expected);
        let listeners: BTreeSet<_> = [name("/a"), name("/silent"), name("/gone")].into();
        assert!(desired_logs(&cluster.view, 1, &listeners).iter().map(MountName::as_str).eq(["/silent"]));
        for id in 2..=5 {
            assert!(desired_logs(&cluster.view, id, &listeners).iter().map(MountName::as_str).eq(["/a", "/silent"]));
        }
    }

    #[test]
    fn cached_result_equals_a_fresh_computation() {
        let mut cluster = Example::nodes(6);
        cluster.view.me = 4;
        (0..40).for_each(|n| cluster.on_air(&format!("/m{n}"), 1 + n % 3, n, 1, &[1]));
        let mut followed = FollowedMounts::default();
        let mut check = |view: &ClusterView| {
            followed.update(view);
            let no_listeners = BTreeSet::new();
            assert_eq!(followed.desired_logs(view, &no_listeners), desired_logs(view, 4, &no_listeners));
            followed.mounts.clone()
        };
        let at_first = check(&cluster.view);
        cluster.load(5).listeners = 7;
        assert_eq!(check(&cluster.view), at_first);
        cluster.report(5).age_ms = 60_000;
        let without_one = check(&cluster.view);
        assert!(without_one.len() > at_first.len() && at_first.is_subset(&without_one));
        cluster.on_air("/m0", 4, 99, 1, &[4]);
        cluster.member(6).drained = true;
        assert_ne!(check(&cluster.view), without_one);
    }

    #[test]
    fn upstreams_are_ordered_by_origin_then_newest_frame() {
        let mut cluster = Example::nodes(5);
        cluster.on_air("/a", 1, 7, 10, &[1]);
        cluster.log("/a", 2, 7, 12);
        cluster.log("/a", 3, 6, 99);
        cluster.log("/a", 4, 7, 11);
        assert_eq!(upstreams(&cluster.view, &name("/a"), 5), [1, 2, 4, 3]);
        assert_eq!(upstreams(&cluster.view, &name("/a"), 2), [1, 4, 3]);
        cluster.report(1).age_ms = 3_000;
        assert_eq!(upstreams(&cluster.view, &name("/a"), 5), [2, 4, 3, 1]);
        cluster.view.loads.clear();
        assert_eq!(upstreams(&cluster.view, &name("/a"), 5), [1]);
        assert!(upstreams(&cluster.view, &name("/b"), 5).is_empty());
    }
}
