//! The pure rules of relays: which node fetches a mount, and how playlists are parsed.

mod body;
mod head;
pub mod hls;
mod playlist;
mod probe;
mod xml_playlist;

use std::{cmp::Reverse, time::Duration};

use autoradio_machine::{MountName, NodeId};
use autoradio_placement::{
    ClusterView,
    failover::task_assignment,
    nodes::eligibility::{can_supply, eligibility, has_fresh_report, is_alive},
    seeded_hash::{hash, mix},
};

pub use body::{BodyKind, Coding, MAGIC_BYTES, classify, coding, decode_text, describe_text};
pub use head::repair_head;
pub use hls::{MediaPlaylist, Segment};
pub use playlist::{ENTRIES_MAX, PlaylistContents, PlaylistError, is_playlist, read_playlist};
pub use probe::Probe;

/// How much longer each node waits than the node ranked before it, before it starts to relay a mount. The delay gives
/// the upstream server time to respond to the earlier node.
pub const TURN_DELAY: Duration = Duration::from_millis(1_500);

/// This node's position in the order of nodes that may relay a mount; 0 is first. The node `gone` is not counted.
/// `None` if this node is not a member.
///
/// Healthy nodes come first. Among them, nodes with the mount's log come first, because they notice a stall immediately
/// and know where to resume.
#[must_use]
pub fn turn(view: &ClusterView, mount: &MountName, gone: Option<NodeId>) -> Option<u32> {
    let seed = hash(mount.as_str());
    let has_log = |node: NodeId| view.loads.get(&node).is_some_and(|report| report.load.mounts.contains_key(mount));
    let rank = |node: NodeId| (eligibility(view, node).is_err(), !has_log(node), Reverse(mix(seed ^ mix(node))), node);
    // A node whose report is late may be behind the same partition as the node that is gone.
    let is_present = |node| gone.is_none_or(|gone| node != gone && has_fresh_report(view, node));
    task_assignment::turn(view, |node| is_present(node) && can_supply(view, node), rank)
}

/// Whether the mount has a listener on another live node.
#[must_use]
pub fn has_remote_listeners(view: &ClusterView, mount: &MountName) -> bool {
    let elsewhere = view.loads.iter().filter(|(node, _)| **node != view.me && is_alive(view, **node));
    elsewhere.filter_map(|(_, report)| report.load.mounts.get(mount)).any(|log| log.listeners > 0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use autoradio_placement::example::{Example, name};

    #[test]
    fn node_with_the_log_ranks_first_and_gone_node_is_ignored() {
        let mut it = Example::nodes(5);
        it.on_air("/a", 2, 7, 10, &[2, 4]);
        let turn = |it: &Example, me, gone| turn(&ClusterView { me, ..it.view.clone() }, &name("/a"), gone);
        assert_eq!(turn(&it, 4, Some(2)), Some(0));
        let mut turns: Vec<_> = [1, 3, 5].into_iter().map(|me| turn(&it, me, Some(2)).unwrap()).collect();
        turns.sort_unstable();
        assert_eq!(turns, [1, 2, 3]);
        it.load(4).ready = false;
        assert_eq!(turn(&it, 4, Some(2)), Some(3), "an unhealthy node ranks last");
        assert_eq!(turn(&it, 9, None), None);
    }

    #[test]
    fn listeners_of_living_nodes_count() {
        let mut it = Example::nodes(3);
        it.on_air("/a", 2, 7, 10, &[1, 2]);
        assert!(!has_remote_listeners(&it.view(), &name("/a")));
        it.log("/a", 1, 7, 10).listeners = 1;
        assert!(!has_remote_listeners(&it.view(), &name("/a")), "this node's own listeners do not count");
        it.log("/a", 2, 7, 10).listeners = 1;
        assert!(has_remote_listeners(&it.view(), &name("/a")));
        it.report(2).age_ms = 60_000;
        assert!(!has_remote_listeners(&it.view(), &name("/a")));
    }

    #[test]
    fn takeover_does_not_wait_for_a_node_whose_report_is_late() {
        let mut it = Example::nodes(3);
        it.on_air("/a", 2, 7, 10, &[2, 3]);
        let turn = |it: &Example| turn(&ClusterView { me: 1, ..it.view.clone() }, &name("/a"), Some(2));
        assert_eq!(turn(&it), Some(1));
        it.report(3).age_ms = 2_000;
        assert_eq!(turn(&it), Some(0));
    }
}
