//! Decides which nodes keep a group's files.
//!
//! Each group has a fixed order of nodes. A node needs a copy unless two earlier nodes have or can make one. A node
//! deletes a copy only if two earlier nodes have it. The first two holders of a unit therefore never delete it, even
//! if the nodes have different views of the cluster.

use std::cmp::Reverse;

use autoradio_machine::NodeId;
use autoradio_placement::{
    seeded_hash::{hash, mix},
    status::data_copies::FILE_COPIES as COPIES,
};

use crate::{Extent, File, layout::Group};

/// A place where files are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    /// A node's data folder.
    Node(NodeId),
    /// The cluster's archive.
    Archive,
}

/// A file and the place where it is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stored<F> {
    /// The place.
    pub holder: Holder,
    /// The file.
    pub file: F,
}

/// The members that come before `me` in the group's order. The order is the same rendezvous hash that chooses a mount's
/// followers, so the nodes that record a mount usually have its log anyway.
pub fn nodes_before(group: &Group, members: impl Iterator<Item = NodeId>, me: NodeId) -> Vec<NodeId> {
    let seed = hash(group.as_str());
    let rank = |node: NodeId| (Reverse(mix(seed ^ mix(node))), node);
    members.filter(|node| rank(*node) < rank(me)).collect()
}

/// The parts of `wanted` that are in none of `held`.
pub fn missing(wanted: Extent, held: impl IntoIterator<Item = Extent>) -> Vec<Extent> {
    let mut held: Vec<_> = held.into_iter().filter(|other| other.overlaps(wanted)).collect();
    held.sort_unstable();
    let (mut rest, mut parts) = (wanted, Vec::new());
    for Extent { first, last, .. } in held {
        if first > rest.first {
            parts.push(Extent { last: first - 1, ..rest });
        }
        rest.first = rest.first.max(last + 1);
    }
    parts.extend((rest.first <= rest.last).then_some(rest));
    parts
}

/// Whether the files hold all of `wanted`.
pub fn is_covered<'a, F: File>(wanted: Extent, files: impl IntoIterator<Item = &'a F>) -> bool {
    missing(wanted, files.into_iter().map(F::extent)).is_empty()
}

/// The files of `holder` that overlap `wanted`, or `None` unless they hold all of it.
fn cover<F: File>(wanted: Extent, holder: Holder, all: &[Stored<F>]) -> Option<Vec<F>> {
    let shared = all.iter().filter(|other| other.holder == holder && other.file.extent().overlaps(wanted));
    Some(shared.map(|other| other.file).collect::<Vec<_>>()).filter(|files| is_covered(wanted, files))
}

/// A node that comes earlier in a group's order than this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct EarlierNode {
    pub node: NodeId,
    /// Whether the node can be expected to copy any units that it lacks.
    pub will_copy: bool,
}

/// Whether this node must have a copy of `wanted`.
pub(crate) fn is_needed_here<F: File>(wanted: Extent, earlier: &[EarlierNode], all: &[Stored<F>]) -> bool {
    let keeps = |it: &&EarlierNode| it.will_copy || cover(wanted, Holder::Node(it.node), all).is_some();
    earlier.iter().filter(keeps).take(COPIES).count() < COPIES
}

/// The finished files on two earlier nodes that make a local file surplus. Returns `None` if it is not surplus.
pub(crate) fn replacements<F: File>(own: Extent, earlier: &[EarlierNode], all: &[Stored<F>]) -> Option<Vec<Stored<F>>> {
    let copy_on = |it: &EarlierNode| {
        let holder = Holder::Node(it.node);
        let files = cover(own, holder, all).filter(|files| files.iter().all(|file| !file.is_open()))?;
        Some(files.into_iter().map(|file| Stored { holder, file }).collect::<Vec<_>>())
    };
    let copies: Vec<_> = earlier.iter().filter_map(copy_on).take(COPIES).collect();
    (copies.len() == COPIES).then(|| copies.concat())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::Chunks;

    fn file(first_seq: u64, last_seq: u64) -> Chunks {
        Chunks::new(1, first_seq, last_seq)
    }

    fn on(node: NodeId, file: Chunks) -> Stored<Chunks> {
        Stored { holder: Holder::Node(node), file }
    }

    fn earlier(will_copy: [bool; 2]) -> [EarlierNode; 2] {
        [EarlierNode { node: 1, will_copy: will_copy[0] }, EarlierNode { node: 2, will_copy: will_copy[1] }]
    }

    #[test]
    fn missing_ranges_ignore_file_boundaries_and_other_series() {
        let held = [file(0, 12), file(11, 14), file(18, 18), Chunks::new(2, 0, 99)];
        let missing = |file: Chunks| missing(file.extent(), held.map(|it| it.extent()));
        assert_eq!(missing(file(10, 20)), [file(15, 17).extent(), file(19, 20).extent()]);
        assert!(missing(file(3, 14)).is_empty());
    }

    #[test]
    fn exactly_two_nodes_are_first_and_a_departure_moves_only_its_own_groups() {
        for number in 0..50 {
            let mount = Group::parse(&format!("/{number}")).unwrap();
            let first = |last: u64| {
                (1..=last).filter(|me| nodes_before(&mount, 1..=last, *me).len() < COPIES).collect::<Vec<_>>()
            };
            assert_eq!(first(9).len(), 2);
            assert!(first(9).iter().all(|node| *node == 9 || first(8).contains(node)));
        }
    }

    #[test]
    fn node_copies_only_what_two_earlier_nodes_will_not_have() {
        let (wanted, all) = (file(0, 9), [on(2, file(0, 9))]);
        assert!(!is_needed_here(wanted.extent(), &earlier([true, true]), &all[..0]));
        assert!(is_needed_here(wanted.extent(), &earlier([true, false]), &all[..0]));
        assert!(!is_needed_here(wanted.extent(), &earlier([true, false]), &all), "a full node still counts as a copy");
    }

    #[test]
    fn copy_is_surplus_only_if_two_earlier_nodes_have_finished_files() {
        let surplus =
            |all: &[Stored<Chunks>]| replacements(file(5, 9).extent(), &earlier([true, true]), all).map(|it| it.len());
        assert_eq!(surplus(&[on(1, file(0, 9)), on(2, file(0, 6)), on(2, file(7, 20))]), Some(3));
        assert_eq!(surplus(&[on(1, file(0, 9)), on(2, file(0, 8))]), None);
        assert_eq!(surplus(&[on(1, file(0, 9)), on(3, file(0, 9))]), None);
        assert_eq!(surplus(&[on(1, file(0, 9)), on(2, Chunks { is_open: true, ..file(0, 9) })]), None);
    }
}
