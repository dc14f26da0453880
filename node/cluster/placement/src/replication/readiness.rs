//! Decides whether a node has received enough audio to serve listeners after a start or a partition.

use autoradio_machine::{Catalog, MountName};

use crate::{
    ClusterView,
    nodes::eligibility::{LIVENESS_TIMEOUT_MS, is_alive},
    replication::followers::FollowerPool,
};

/// After this long, a node counts as ready even if it still lacks some mounts' audio. Otherwise one bad link could keep
/// the node from serving any mount.
pub const CATCH_UP_MS_MAX: u64 = 60_000;

/// The progress of a node that is catching up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CatchUp {
    /// The node has not yet received the newest audio of a mount that it replicates.
    Behind,
    /// The node has the audio of all mounts that it knows of, but it may not have received every other node's load
    /// report yet.
    Provisional,
    /// The node can serve listeners.
    Done,
}

/// The progress of a node that has been catching up for `for_ms`. `is_current` returns whether the node's log of a
/// mount has the newest audio. `catalog` is passed separately because the one in `view` may date from before the node
/// came back.
#[must_use]
pub fn catch_up(
    view: &ClusterView,
    catalog: &Catalog,
    for_ms: u64,
    is_current: impl Fn(&MountName) -> bool,
) -> CatchUp {
    let spread = FollowerPool::once_ready(view);
    // An origin that has not reported yet counts as dead only once this node has waited for that long.
    let awaits_reports = for_ms < LIVENESS_TIMEOUT_MS && !catalog.members.keys().all(|node| is_alive(view, *node));
    let is_live = |mount: &MountName, origin| view.log(origin, mount).is_some_and(|log| log.live);
    let is_behind = catalog.origins.iter().any(|(mount, claim)| {
        let origin = claim.origin.node;
        origin != view.me
            && (if is_alive(view, origin) { is_live(mount, origin) } else { awaits_reports })
            && spread.followers(mount, origin).contains(&view.me)
            && !is_current(mount)
    });
    match (is_behind && for_ms < CATCH_UP_MS_MAX, awaits_reports) {
        (true, _) => CatchUp::Behind,
        (false, true) => CatchUp::Provisional,
        (false, false) => CatchUp::Done,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example::Example;

    fn progress(cluster: &Example, for_ms: u64, is_current: bool) -> CatchUp {
        catch_up(&cluster.view, &cluster.view.catalog, for_ms, |_| is_current)
    }

    #[test]
    fn node_is_behind_until_it_has_every_live_mount_that_it_follows() {
        let mut cluster = Example::nodes(3);
        assert_eq!(progress(&cluster, 0, false), CatchUp::Done, "a mount that begins later does not make it unready");
        cluster.report(3).age_ms = 60_000;
        assert_eq!(progress(&cluster, 0, false), CatchUp::Provisional);
        cluster.on_air("/a", 2, 7, 100, &[2, 3]);
        assert_eq!(
            [false, true].map(|is_current| progress(&cluster, 5_000, is_current)),
            [CatchUp::Behind, CatchUp::Done]
        );
        assert_eq!(progress(&cluster, CATCH_UP_MS_MAX, false), CatchUp::Done);
    }

    #[test]
    fn node_that_is_not_ready_yet_is_judged_by_the_mounts_that_it_will_follow() {
        let mut cluster = Example::nodes(6);
        (0..20).for_each(|n| cluster.on_air(&format!("/m{n}"), 2, 7, 100, &[2]));
        cluster.load(1).ready = false;
        assert_eq!(progress(&cluster, 5_000, false), CatchUp::Behind);
    }

    #[test]
    fn stalled_sources_and_dead_origins_are_not_waited_for() {
        let mut cluster = Example::nodes(3);
        cluster.on_air("/a", 2, 7, 100, &[2, 3]);
        cluster.log("/a", 2, 7, 100).live = false;
        assert_eq!(progress(&cluster, 5_000, false), CatchUp::Done);
        cluster.view.loads.remove(&2);
        assert_eq!([0, 5_000].map(|for_ms| progress(&cluster, for_ms, false)), [CatchUp::Behind, CatchUp::Done]);
    }
}
