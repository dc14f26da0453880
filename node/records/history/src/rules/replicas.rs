//! Chooses the replicas: the nodes that keep a complete copy of the history.
//!
//! Each node decides only its own role, from the roles in the other nodes' load reports. Nodes may disagree for a
//! while. The result is then an extra copy, which is harmless.

use autoradio_machine::NodeId;
use autoradio_placement::{
    ClusterView, nodes::eligibility::is_alive, reports::history::HistoryRole,
    status::data_copies::HISTORY_COPIES as REPLICAS,
};

/// An unreachable replica is replaced after this time. It exceeds a reboot, because a new copy can be gigabytes.
const REPLACE_AFTER_MS: u64 = 10 * 60_000;
/// The number of nodes that fetch a node's new records when no replica does.
const STAND_INS: usize = 2;

/// Another member, as this node sees it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Peer {
    pub(crate) id: NodeId,
    /// The last reported role. A node that has not reported is `Starting`.
    pub(crate) role: HistoryRole,
    /// The version of the node's inventory, or 0 if it has no database.
    pub(crate) version: u64,
    pub(crate) needs_copy: bool,
    /// How long the node has been unreachable, or `None` if it is reachable.
    pub(crate) unreachable_ms: Option<u64>,
}

impl Peer {
    /// Whether records can be fetched from the node.
    pub(crate) fn is_readable(&self) -> bool {
        self.unreachable_ms.is_none() && self.version != 0
    }

    /// Whether the node is reachable and has a complete copy.
    pub(crate) fn is_complete(&self) -> bool {
        self.unreachable_ms.is_none() && self.role == HistoryRole::Complete
    }
}

/// The other members, in order of their ids. Members that were added but have never started are left out.
pub(crate) fn peers(view: &ClusterView, uptime_ms: u64) -> Vec<Peer> {
    let started = view.catalog.members.values().filter(|member| member.id != view.me && !member.client_urls.is_empty());
    let peer = |id: NodeId| {
        let report = view.loads.get(&id);
        let history = report.and_then(|report| report.load.history).unwrap_or_default();
        Peer {
            id,
            role: history.role,
            version: history.version,
            needs_copy: history.needs_copy,
            unreachable_ms: (!is_alive(view, id)).then(|| report.map_or(uptime_ms, |report| report.age_ms)),
        }
    };
    started.map(|member| peer(member.id)).collect()
}

/// Whether this node, whose role is `role`, should be a replica. Existing replicas keep their role, so that a new
/// member or a restart causes no copying.
pub(crate) fn should_be_replica(me: NodeId, role: HistoryRole, peers: &[Peer]) -> bool {
    let goes_first = |peer: &&Peer| match role {
        // A replica resigns only in favour of copies that are known to be usable.
        HistoryRole::Complete => peer.is_complete() && peer.id < me,
        HistoryRole::Filling => peer.is_complete(),
        _ if peer.unreachable_ms.is_some_and(|ms| ms >= REPLACE_AFTER_MS) => false,
        _ => match peer.role {
            // A starting node may turn out to be a replica.
            HistoryRole::Complete | HistoryRole::Filling | HistoryRole::Starting => true,
            HistoryRole::Standby => peer.id < me && peer.unreachable_ms.is_none(),
            HistoryRole::LowSpace | HistoryRole::Failed => false,
        },
    };
    peers.iter().filter(goes_first).count() < REPLICAS
}

/// Whether a replica that is filling has become complete. `was_complete` is true if the same database was complete
/// before a restart.
pub(crate) fn is_filled(peers: &[Peer], was_complete: bool, has_fetched: impl Fn(NodeId) -> bool) -> bool {
    let is_opening = |peer: &Peer| peer.role == HistoryRole::Starting;
    // Without a complete copy to start from, an absent node may hold records of any node and any time.
    let has_source = was_complete
        || peers.iter().any(Peer::is_complete)
        || peers.iter().all(|peer| peer.unreachable_ms.is_none() && !is_opening(peer));
    has_source && peers.iter().filter(|peer| peer.is_readable()).all(|peer| has_fetched(peer.id))
}

/// Whether a new replica may fetch old records from nodes that have no complete copy. It fetches from a complete copy
/// first, because the other nodes may have deleted sessions early, and a writer's records are fetched only once.
pub(crate) fn has_basis(peers: &[Peer], has_fetched: impl Fn(NodeId) -> bool) -> bool {
    let complete = || peers.iter().filter(|peer| peer.is_complete());
    complete().next().is_none() || complete().any(|peer| has_fetched(peer.id))
}

/// Whether this node fetches the new records of `needy` in place of a replica. The stand-ins are the working nodes
/// that follow `needy` in the ring of node ids.
pub(crate) fn is_stand_in(me: NodeId, needy: NodeId, peers: &[Peer]) -> bool {
    let distance = |id: NodeId| id.wrapping_sub(needy);
    let is_working = |peer: &Peer| peer.is_readable() && peer.role != HistoryRole::Failed;
    let closer = |peer: &&Peer| peer.id != needy && is_working(peer) && distance(peer.id) < distance(me);
    peers.iter().filter(closer).count() < STAND_INS
}

/// The nodes that can run a query, best first. This node comes first among equals, and is always included.
pub(crate) fn query_order(me: NodeId, role: HistoryRole, peers: &[Peer]) -> Vec<NodeId> {
    let rank = |role| match role {
        HistoryRole::Complete => 0,
        HistoryRole::Filling => 1,
        // Such a node is likely to be a former replica.
        HistoryRole::LowSpace => 2,
        HistoryRole::Standby => 3,
        HistoryRole::Starting | HistoryRole::Failed => 4,
    };
    let readable = peers.iter().filter(|peer| peer.is_readable());
    let others = readable.map(|peer| (rank(peer.role), true, peer.id));
    let mut nodes: Vec<_> = others.collect();
    nodes.sort_unstable();
    nodes.truncate(REPLICAS);
    nodes.push((rank(role), false, me));
    nodes.sort_unstable();
    nodes.into_iter().map(|(_, _, id)| id).collect()
}

/// Whether another node should run a query, because this node's copy was lost after the query had been sent here.
pub(crate) fn should_yield_query(before: HistoryRole, now: HistoryRole, peers: &[Peer]) -> bool {
    before == HistoryRole::Complete && now == HistoryRole::Filling && peers.iter().any(Peer::is_complete)
}

/// Whether this node exports sessions. The exporter is the reachable complete replica with the lowest id.
pub(crate) fn is_exporter(me: NodeId, role: HistoryRole, peers: &[Peer]) -> bool {
    role == HistoryRole::Complete && !peers.iter().any(|peer| peer.is_complete() && peer.id < me)
}

#[cfg(test)]
mod tests {
    use HistoryRole::{Complete, Failed, Filling, LowSpace, Standby, Starting};

    use super::*;

    fn up(id: NodeId, role: HistoryRole) -> Peer {
        Peer { id, role, version: 1, needs_copy: false, unreachable_ms: None }
    }

    fn down(id: NodeId, role: HistoryRole, ms: u64) -> Peer {
        Peer { unreachable_ms: Some(ms), ..up(id, role) }
    }

    /// Lets all nodes decide at the same time until no role changes. Filling takes one round.
    fn settle(mut nodes: Vec<Peer>) -> Vec<NodeId> {
        for _ in 0..6 {
            let before = nodes.clone();
            for node in nodes.iter_mut().filter(|node| node.unreachable_ms.is_none()) {
                let role @ (Standby | Filling | Complete) = node.role else { continue };
                let others: Vec<_> = before.iter().copied().filter(|other| other.id != node.id).collect();
                node.role = match (should_be_replica(node.id, role, &others), role) {
                    (false, _) => Standby,
                    (true, Standby) => Filling,
                    (true, _) => Complete,
                };
            }
        }
        nodes.iter().filter(|node| node.is_complete()).map(|node| node.id).collect()
    }

    #[test]
    fn up_to_three_nodes_become_replicas() {
        for count in 1..=50 {
            let replicas = settle((1..=count).map(|id| up(id, Standby)).collect());
            assert_eq!(replicas, (1..=count.min(3)).collect::<Vec<_>>());
        }
    }

    #[test]
    fn lost_copy_yields_a_query_only_to_a_complete_one() {
        assert!(should_yield_query(Complete, Filling, &[up(2, Complete)]));
        assert!(!should_yield_query(Complete, Filling, &[up(2, Standby), down(3, Complete, 1)]));
        assert!(!should_yield_query(Complete, Complete, &[up(2, Complete)]));
        // A copy that was already filling gets a query only after the complete copies have failed.
        assert!(!should_yield_query(Filling, Filling, &[up(2, Complete)]));
    }

    #[test]
    fn new_member_does_not_displace_a_replica() {
        assert_eq!(settle(vec![up(1, Standby), up(7, Complete), up(8, Complete), up(9, Complete)]), [7, 8, 9]);
    }

    #[test]
    fn replica_is_replaced_when_it_is_gone_for_long_or_cannot_store() {
        let with = |third: Peer| settle(vec![up(1, Complete), up(2, Complete), third, up(4, Standby), up(5, Standby)]);
        assert_eq!(with(down(3, Complete, REPLACE_AFTER_MS - 1)), [1, 2]);
        assert_eq!(with(up(3, Starting)), [1, 2]);
        for third in [down(3, Complete, REPLACE_AFTER_MS), up(3, LowSpace), up(3, Failed), down(3, Standby, 1)] {
            assert_eq!(with(third), [1, 2, 4], "{third:?}");
        }
    }

    #[test]
    fn fourth_replica_resigns_only_while_three_others_are_reachable() {
        assert_eq!(settle((1..=4).map(|id| up(id, Complete)).collect()), [1, 2, 3]);
        assert!(should_be_replica(4, Complete, &[up(1, Complete), up(2, Complete), down(3, Complete, 1)]));
    }

    #[test]
    fn new_copy_is_complete_only_with_a_complete_source_or_all_nodes() {
        let absent = down(3, Complete, 1);
        assert!(is_filled(&[], false, |_| false));
        assert!(is_filled(&[up(2, Filling)], false, |id| id == 2));
        assert!(is_filled(&[up(2, Complete), absent], false, |id| id == 2));
        assert!(!is_filled(&[up(2, Complete), up(4, Standby)], true, |id| id == 2));
        assert!(!is_filled(&[up(2, Standby), absent], false, |_| true));
        assert!(is_filled(&[up(2, Standby), absent], true, |_| true));
    }

    #[test]
    fn new_copy_starts_from_a_complete_one_if_there_is_any() {
        let peers = [up(2, LowSpace), down(3, Complete, 1), up(4, Complete)];
        assert!(!has_basis(&peers, |id| id == 2) && has_basis(&peers, |id| id == 4));
        assert!(has_basis(&peers[..2], |_| false));
    }

    #[test]
    fn next_two_working_nodes_stand_in() {
        let nodes =
            [up(1, Standby), up(2, Standby), down(3, Complete, 1), up(4, Standby), up(5, Failed), up(6, LowSpace)];
        let stands_in = |me: NodeId| {
            let others: Vec<_> = nodes.iter().copied().filter(|node| node.id != me).collect();
            is_stand_in(me, 4, &others)
        };
        assert_eq!([6, 1, 2].map(stands_in), [true, true, false]);
    }

    #[test]
    fn queries_prefer_complete_copies_and_then_this_node() {
        let peers = [up(1, Filling), down(2, Complete, 1), up(3, Complete), up(6, Standby)];
        assert_eq!(query_order(5, Standby, &peers), [3, 1, 5, 6]);
        assert_eq!(query_order(5, Complete, &peers), [5, 3, 1, 6]);
        assert!(!is_exporter(5, Complete, &peers) && is_exporter(5, Complete, &peers[..2]));
    }
}
