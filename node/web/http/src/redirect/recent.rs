//! Counts the listeners that this node has redirected to each node since that node's last load report.
//! Otherwise all listeners that arrive within one second would go to the node that was least loaded.

use std::{collections::BTreeMap, sync::Arc};

use autoradio_machine::{MountName, NodeId};
use autoradio_placement::{
    ClusterView, LoadReport,
    nodes::bandwidth::{listener_bytes_per_s, reported_bits_per_s},
};

/// The redirects to each node since its last load report.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecentRedirects {
    sent: BTreeMap<NodeId, RedirectCount>,
    /// The last view, and a copy of it with the redirected listeners added. The copy is cached so that the view is not
    /// cloned for every listener.
    last: Option<(Arc<ClusterView>, Arc<ClusterView>)>,
}

#[derive(Clone, Copy, Debug, Default)]
struct RedirectCount {
    sequence: u64,
    listeners: u32,
    bytes_per_s: u64,
}

impl RedirectCount {
    fn add_to(self, view: &mut ClusterView, node: NodeId) {
        if let Some(LoadReport { load, .. }) =
            view.loads.get_mut(&node).filter(|report| report.load.sequence == self.sequence)
        {
            let load = Arc::make_mut(load);
            load.listeners = load.listeners.saturating_add(self.listeners);
            load.sent_bytes_per_s = load.sent_bytes_per_s.saturating_add(self.bytes_per_s);
            load.needed_bytes_per_s = load.needed_bytes_per_s.map(|needed| needed.saturating_add(self.bytes_per_s));
        }
    }
}

impl RecentRedirects {
    /// Records that a listener of `mount` was redirected to `node`.
    pub(crate) fn record(&mut self, view: &ClusterView, node: NodeId, mount: &MountName) {
        let sequence = view.loads.get(&node).map_or(0, |report| report.load.sequence);
        let one = RedirectCount {
            sequence,
            listeners: 1,
            bytes_per_s: listener_bytes_per_s(reported_bits_per_s(view, mount)),
        };
        let sent = self.sent.entry(node).or_default();
        if sent.sequence != sequence {
            *sent = RedirectCount { sequence, ..RedirectCount::default() };
        }
        sent.listeners = sent.listeners.saturating_add(one.listeners);
        sent.bytes_per_s = sent.bytes_per_s.saturating_add(one.bytes_per_s);
        if let Some((_, projected)) = &mut self.last {
            one.add_to(Arc::make_mut(projected), node);
        }
    }

    /// Returns the view with the redirected listeners added to the nodes' loads. Drop the result before calling
    /// [`Self::record`], which otherwise has to clone the whole view.
    pub(crate) fn projected(&mut self, view: &Arc<ClusterView>) -> Arc<ClusterView> {
        if let Some((_, projected)) = self.last.as_ref().filter(|(last, _)| Arc::ptr_eq(last, view)) {
            return projected.clone();
        }
        self.sent.retain(|node, _| view.catalog.members.contains_key(node));
        let mut projected = ClusterView::clone(view);
        self.sent.iter().for_each(|(node, sent)| sent.add_to(&mut projected, *node));
        self.last.insert((view.clone(), projected.into())).1.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use autoradio_placement::{
        example::{Example, name},
        routing::balance::best_nodes,
    };

    #[test]
    fn listeners_arriving_between_two_reports_are_spread() {
        let mut it = Example::nodes(4);
        for id in 2..=4 {
            it.member(id).public.max_clients = 1_000;
            it.load(id).listeners = 100 * u32::try_from(id).unwrap();
        }
        it.member(1).drained = true;
        let (policy, mount) = ("listeners_score,best".parse().unwrap(), name("/a"));
        let (mut sent, mut count) = (RecentRedirects::default(), BTreeMap::new());
        let mut view = Arc::default();
        for seed in 0..600 {
            if seed % 100 == 0 {
                view = Arc::new(it.view.clone());
            }
            let node = best_nodes(&sent.projected(&view), &policy, &mount, 1, seed)[0];
            sent.record(&it.view, node, &mount);
            *count.entry(node).or_insert(0) += 1;
        }
        // All nodes end up equally loaded.
        assert!((295..=305).contains(&count[&2]) && (195..=205).contains(&count[&3]), "{count:?}");
        it.load(2).sequence += 1;
        assert_eq!(sent.projected(&Arc::new(it.view)).loads[&2].load.listeners, 200, "a new report resets the count");
    }
}
