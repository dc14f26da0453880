//! Decides which nodes keep a mount's programme.

use autoradio_machine::{MountName, NodeId};
use autoradio_placement::{ClusterView, eligibility::is_alive, fallback};

/// As many as there are copies of a mount's log: the origin and its two followers.
const KEEPERS: usize = 3;

/// The nodes that may have to play the mount, in the order in which they prepare its programme. The node that is
/// playing comes first. The node of another source comes last: it starts playout if that source stalls.
pub(crate) fn keepers(view: &ClusterView, mount: &MountName) -> Vec<NodeId> {
    let mut nodes: Vec<_> = view.catalog.members.keys().copied().filter(|node| is_alive(view, *node)).collect();
    nodes.sort_by_cached_key(|node| fallback::rank(view, mount, *node));
    nodes.truncate(KEEPERS);
    match view.catalog.origins.get(mount).map(|claim| &claim.origin).filter(|origin| is_alive(view, origin.node)) {
        Some(origin) if origin.is_playout() => {
            nodes.retain(|node| *node != origin.node);
            nodes.insert(0, origin.node);
        }
        Some(origin) if !nodes.contains(&origin.node) => nodes.push(origin.node),
        _ => {}
    }
    nodes
}
