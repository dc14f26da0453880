//! Orders the nodes for a task that any node could do, but only one should.

use autoradio_machine::NodeId;

use crate::ClusterView;

/// The number of eligible members that come before this node by `rank`; `None` if this node is not a member.
pub fn turn<K: Ord>(
    view: &ClusterView,
    is_eligible: impl Fn(NodeId) -> bool,
    rank: impl Fn(NodeId) -> K,
) -> Option<u32> {
    let me = rank(view.me);
    let before = view.catalog.members.keys().filter(|node| is_eligible(**node) && rank(**node) < me).count();
    view.catalog.members.contains_key(&view.me).then(|| u32::try_from(before).unwrap_or(u32::MAX))
}
