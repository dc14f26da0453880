//! Whose turn it is, where any node could do something and one should.

use autoradio_machine::NodeId;

use crate::ClusterView;

/// How many of the members that `may` come before this node by `rank`; `None` where it is no member.
pub fn turn<K: Ord>(view: &ClusterView, may: impl Fn(NodeId) -> bool, rank: impl Fn(NodeId) -> K) -> Option<u32> {
    let me = rank(view.me);
    let before = view.catalog.members.keys().filter(|node| may(**node) && rank(**node) < me).count();
    view.catalog.members.contains_key(&view.me).then(|| u32::try_from(before).unwrap_or(u32::MAX))
}
