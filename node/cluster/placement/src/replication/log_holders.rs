//! An index of the logs on reachable nodes, for callers that iterate over every mount.

use std::collections::BTreeSet;

use autoradio_machine::{Claim, MountName, NodeId};

use crate::{ClusterView, MountLoad, failover::epoch, nodes::eligibility::alive_loads};

/// The time from a claim until every load report shows its frames: a takeover, and the interval of the reports.
const REPORT_DELAY_MS: u64 = 2_000;

/// A mount's log, and the node that holds it.
pub type NodeLog<'a> = (NodeId, &'a MountLoad);

/// The logs on reachable nodes, by mount.
#[derive(Clone, Debug, Default)]
pub struct LogHolders<'a> {
    /// The mount of each entry of `logs`, in ascending order. Several tasks build an index every second, and a map of
    /// lists would allocate for each mount.
    mounts: Vec<&'a MountName>,
    logs: Vec<NodeLog<'a>>,
    /// The load reports may not show a later epoch yet.
    reported_epoch: u64,
}

impl<'a> LogHolders<'a> {
    /// Indexes all mounts of a view.
    #[must_use]
    pub fn of(view: &'a ClusterView) -> Self {
        let held =
            alive_loads(view).flat_map(|(id, load)| load.mounts.iter().map(move |(mount, log)| (mount, (id, log))));
        Self::new(view, held.collect())
    }

    /// Indexes only the given mounts.
    #[must_use]
    pub fn of_mounts(view: &'a ClusterView, mounts: &'a [MountName]) -> Self {
        let held = |mount| alive_loads(view).filter_map(move |(id, load)| Some((mount, (id, load.mounts.get(mount)?))));
        Self::new(view, BTreeSet::from_iter(mounts).into_iter().flat_map(held).collect())
    }

    fn new(view: &ClusterView, mut held: Vec<(&'a MountName, NodeLog<'a>)>) -> Self {
        // The sort is stable, so each mount's logs stay in node order.
        held.sort_by_key(|(mount, _)| *mount);
        let (mounts, logs) = held.into_iter().unzip();
        let now_ms = view.loads.get(&view.me).and_then(|own| own.load.cluster_time).map(|time| time.now_ms);
        let reported_epoch = now_ms.map_or(u64::MAX, |ms| epoch::by_clock(ms.saturating_sub(REPORT_DELAY_MS)));
        Self { mounts, logs, reported_epoch }
    }

    /// The logs of one mount, in node order.
    #[must_use]
    pub fn of_mount(&self, mount: &MountName) -> &[NodeLog<'a>] {
        let first = self.mounts.partition_point(|other| *other < mount);
        let count = self.mounts[first..].iter().take_while(|other| **other == mount).count();
        &self.logs[first..first + count]
    }

    /// A mount's listeners on all nodes.
    #[must_use]
    pub fn listeners(&self, mount: &MountName) -> u64 {
        self.of_mount(mount).iter().map(|(_, log)| u64::from(log.listeners)).sum()
    }

    /// The highest listener count that any node has seen for the source of `epoch`, including the current count.
    #[must_use]
    pub fn listener_peak(&self, mount: &MountName, epoch: u64) -> u64 {
        let current = self.of_mount(mount).iter().filter(|(_, log)| log.epoch >= epoch);
        current.map(|(_, log)| u64::from(log.listener_peak)).fold(self.listeners(mount), u64::max)
    }

    /// The detected MIME type of a mount's audio, or the type that the source announced if no audio has arrived yet.
    #[must_use]
    pub fn content_type<'b>(&self, mount: &MountName, claim: &'b Claim) -> &'b str
    where
        'a: 'b,
    {
        let at_origin = self.on(mount, claim.origin.node).filter(|log| log.epoch == claim.epoch);
        let found = at_origin.map(|log| log.content_type.as_str()).filter(|found| !found.is_empty());
        found.unwrap_or(&claim.origin.content_type)
    }

    /// Whether a log receives the audio of a claim. A claim is known before the load reports show its frames, so the
    /// previous epoch counts for a claim that has just begun.
    #[must_use]
    pub fn is_receiving(&self, log: &MountLoad, claim: &Claim) -> bool {
        log.live && (log.epoch >= claim.epoch || claim.epoch > self.reported_epoch)
    }

    /// A log that receives the audio of a claim, preferably that of the claim's node.
    #[must_use]
    pub fn receiving(&self, mount: &MountName, claim: &Claim) -> Option<&'a MountLoad> {
        let live = self.of_mount(mount).iter().filter(|(_, log)| self.is_receiving(log, claim));
        live.min_by_key(|(node, log)| (log.epoch < claim.epoch, *node != claim.origin.node)).map(|(_, log)| *log)
    }

    /// A node's log of a mount.
    #[must_use]
    pub fn on(&self, mount: &MountName, node: NodeId) -> Option<&'a MountLoad> {
        self.of_mount(mount).iter().find(|(id, _)| *id == node).map(|(_, log)| *log)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example::{Example, name};

    #[test]
    fn only_reachable_nodes_count() {
        let mut cluster = Example::nodes(3);
        cluster.on_air("/a", 1, 7, 9, &[1, 2, 3]);
        cluster.on_air("/b", 2, 8, 1, &[2]);
        cluster.report(3).age_ms = 60_000;
        let logs = LogHolders::of(&cluster.view);
        let holders = |mount| logs.of_mount(&name(mount)).iter().map(|(id, _)| *id).collect::<Vec<_>>();
        assert_eq!((holders("/a"), holders("/b"), holders("/c")), (vec![1, 2], vec![2], vec![]));
        let chosen = ["/b", "/a", "/b"].map(name);
        let some = LogHolders::of_mounts(&cluster.view, &chosen);
        assert_eq!(chosen.each_ref().map(|mount| some.of_mount(mount).len()), [1, 2, 1], "a repeated name counts once");
        assert_eq!(logs.on(&name("/b"), 2).map(|log| log.epoch), Some(8));
        let claim = cluster.view.catalog.origins[&name("/b")].clone();
        assert_eq!(logs.content_type(&name("/b"), &claim), "audio/mpeg", "the announced type");
        assert!(logs.on(&name("/a"), 3).is_none());
        cluster.load(2).mounts.get_mut(&name("/b")).unwrap().content_type = "audio/aac".into();
        assert_eq!(LogHolders::of(&cluster.view).content_type(&name("/b"), &claim), "audio/aac", "the detected type");
    }
}
