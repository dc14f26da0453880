//! The one way to wait until the nodes of a test cluster have received what the others know.

use std::collections::BTreeMap;

use crate::{AsyncHosting, Cluster, Hosting, TIMEOUT, eventually_within, wait_until};

const SETTLED: &str = "the cluster has settled";

/// What one daemon knows about its cluster.
#[derive(Clone, Debug)]
pub struct NodeView<Id> {
    /// The revision of its store.
    pub revision: i64,
    /// Whether it is in contact with a leader.
    pub has_quorum: bool,
    /// For each node that works, including this one, a number that grows by one with each of its load reports.
    pub reports: BTreeMap<Id, u64>,
    /// For each kind of records, the number of copies that it has and that the cluster wants.
    pub copies: Vec<(usize, usize)>,
}

/// A hosting whose nodes are daemons.
pub trait DaemonHosting: Hosting {
    /// `None` while the node cannot tell.
    fn view(cluster: &Cluster<Self>, id: Self::Id) -> Option<NodeView<Self::Id>>;
}

type Views<Id> = BTreeMap<Id, NodeView<Id>>;

/// What a test waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Settled {
    /// Every running node has the writes that were acknowledged before the wait. This takes milliseconds.
    Writes,
    /// Every running node also has a later load report of each running node, and counts enough copies of all records.
    /// This takes seconds, in which a source must keep sending, or its mount stalls.
    All,
}

/// Describes the first thing that a node lacks `now`, compared with the views at the `start` of the wait.
fn lack<Id: Ord + std::fmt::Debug>(goal: Settled, start: &Views<Id>, now: &Views<Id>) -> Option<String> {
    let own_report = |views: &Views<Id>, id: &Id| views[id].reports[id];
    for (id, view) in now {
        if !view.has_quorum || start.values().any(|other| view.revision < other.revision) {
            return Some(format!("node {id:?} lacks the leader's revision"));
        }
        if goal == Settled::Writes {
            continue;
        }
        for other in now.keys() {
            // A much higher number is of the process before a restart.
            let current = own_report(start, other) + 1..=own_report(now, other) + 1;
            if !view.reports.get(other).is_some_and(|number| current.contains(number)) {
                return Some(format!("node {id:?} lacks a new load report of node {other:?}"));
            }
        }
        if view.copies.iter().any(|(copies, wanted)| *copies < now.len().min(*wanted)) {
            return Some(format!("node {id:?} counts too few copies: {:?}", view.copies));
        }
    }
    None
}

impl<H: DaemonHosting> Cluster<H> {
    /// Waits until the running nodes have reached the goal. They must be a connected majority.
    pub async fn settle(&self, goal: Settled)
    where
        H: AsyncHosting,
    {
        let mut probe = self.settling(goal);
        eventually_within(SETTLED, TIMEOUT, async || probe()).await;
    }

    /// [`Cluster::settle`] for a test without a runtime.
    pub fn settle_blocking(&self, goal: Settled) {
        wait_until(SETTLED, TIMEOUT, self.settling(goal));
    }

    /// A probe that succeeds when the cluster has settled. It prints each new reason to wait, which explains a timeout.
    fn settling(&self, goal: Settled) -> impl FnMut() -> Option<()> {
        let (mut start, mut last_reason) = (None, String::new());
        move || {
            let view = |id| H::view(self, id).filter(|view| goal == Settled::Writes || view.reports.contains_key(&id));
            let views = self.running_ids().map(|id| view(id).map(|view| (id, view)).ok_or(id));
            let reason = match views.collect::<Result<Views<_>, _>>() {
                Ok(now) => lack(goal, start.get_or_insert_with(|| now.clone()), &now),
                Err(id) => Some(format!("node {id:?} is not ready")),
            };
            let Some(reason) = reason else { return Some(()) };
            if reason != last_reason {
                println!("settling: {reason}");
                last_reason = reason;
            }
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(revision: i64, [first, second]: [u64; 2]) -> NodeView<u8> {
        NodeView { revision, has_quorum: true, reports: [(1, first), (2, second)].into(), copies: vec![(2, 3)] }
    }

    #[test]
    fn node_must_have_the_revision_later_reports_and_the_copies() {
        let start = Views::from([(1, view(7, [10, 20])), (2, view(6, [9, 20]))]);
        let lacks =
            |second| lack(Settled::All, &start, &[(1, view(9, [11, 21])), (2, second)].into()).unwrap_or_default();
        assert_eq!(lacks(view(7, [11, 21])), "");
        assert!(lacks(view(6, [11, 21])).contains("revision"));
        assert!(lacks(NodeView { has_quorum: false, ..view(7, [11, 21]) }).contains("revision"));
        assert!(lacks(view(7, [10, 21])).contains("report of node 1"));
        assert!(lacks(view(7, [500, 21])).contains("report of node 1"));
        assert!(lacks(NodeView { copies: vec![(1, 2)], ..view(7, [11, 21]) }).contains("copies"));
    }
}
