//! Decides which nodes record a mount and keep its files.
//!
//! Each mount has a fixed order of nodes. A node needs a copy unless two earlier nodes have or can make one. A node
//! deletes a copy only if two earlier nodes have it. The first two holders of a frame therefore never delete it, even
//! if the nodes have different views of the cluster.

use std::cmp::Reverse;

use autoradio_machine::{MountName, NodeId};
use autoradio_placement::seeded_hash::{hash, mix};

use crate::file_name::FileInfo;

/// The number of nodes that keep each frame.
pub(crate) const COPIES: usize = 2;

/// A place where recordings are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Holder {
    Node(NodeId),
    Archive,
}

/// A file and the place where it is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StoredFile {
    pub holder: Holder,
    pub file: FileInfo,
}

/// The members that come before `me` in the mount's order. The order is the same rendezvous hash that chooses the
/// mount's followers, so the recording nodes usually have the mount's log anyway.
pub(crate) fn nodes_before(mount: &MountName, members: impl Iterator<Item = NodeId>, me: NodeId) -> Vec<NodeId> {
    let seed = hash(mount.as_str());
    let rank = |node: NodeId| (Reverse(mix(seed ^ mix(node))), node);
    members.filter(|node| rank(*node) < rank(me)).collect()
}

/// The ranges of `file`'s sequence numbers that none of `others` holds. Both ends of a range are included.
pub(crate) fn missing<'a>(file: &FileInfo, others: impl IntoIterator<Item = &'a FileInfo>) -> Vec<(u64, u64)> {
    let shared = others.into_iter().filter(|other| other.shares_frames_with(file));
    let mut held: Vec<_> = shared.map(|other| (other.first_seq, other.last_seq)).collect();
    held.sort_unstable();
    let (mut next, mut ranges) = (file.first_seq, Vec::new());
    for (first, last) in held {
        if first > next {
            ranges.push((next, first - 1));
        }
        next = next.max(last + 1);
    }
    ranges.extend((next <= file.last_seq).then_some((next, file.last_seq)));
    ranges
}

/// The files of `holder` that share frames with `file`, or `None` unless they hold all its frames.
pub(crate) fn cover(file: &FileInfo, holder: Holder, all: &[StoredFile]) -> Option<Vec<FileInfo>> {
    let shared = all.iter().filter(|other| other.holder == holder && other.file.shares_frames_with(file));
    Some(shared.map(|other| other.file).collect::<Vec<_>>()).filter(|files| missing(file, files).is_empty())
}

/// A node that comes earlier in a mount's order than this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct EarlierNode {
    pub node: NodeId,
    /// Whether the node can be expected to copy any frames that it lacks.
    pub will_copy: bool,
}

/// Whether this node must have a copy of the file's frames.
pub(crate) fn is_needed_here(file: &FileInfo, earlier: &[EarlierNode], all: &[StoredFile]) -> bool {
    let keeps = |it: &&EarlierNode| it.will_copy || cover(file, Holder::Node(it.node), all).is_some();
    earlier.iter().filter(keeps).take(COPIES).count() < COPIES
}

/// The finished files on two earlier nodes that make a local file surplus. Returns `None` if it is not surplus.
pub(crate) fn replacements(file: &FileInfo, earlier: &[EarlierNode], all: &[StoredFile]) -> Option<Vec<StoredFile>> {
    let copy_on = |it: &EarlierNode| {
        let holder = Holder::Node(it.node);
        let files = cover(file, holder, all).filter(|files| files.iter().all(|file| !file.is_open))?;
        Some(files.into_iter().map(|file| StoredFile { holder, file }).collect::<Vec<_>>())
    };
    let copies: Vec<_> = earlier.iter().filter_map(copy_on).take(COPIES).collect();
    (copies.len() == COPIES).then(|| copies.concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(first_seq: u64, last_seq: u64) -> FileInfo {
        FileInfo { epoch: 1, first_seq, last_seq, ..FileInfo::default() }
    }

    fn on(node: NodeId, file: FileInfo) -> StoredFile {
        StoredFile { holder: Holder::Node(node), file }
    }

    fn earlier(will_copy: [bool; 2]) -> [EarlierNode; 2] {
        [EarlierNode { node: 1, will_copy: will_copy[0] }, EarlierNode { node: 2, will_copy: will_copy[1] }]
    }

    #[test]
    fn missing_ranges_ignore_file_boundaries_and_other_epochs() {
        let held = [file(0, 12), file(11, 14), file(18, 18), FileInfo { epoch: 2, ..file(0, 99) }];
        assert_eq!(missing(&file(10, 20), &held), [(15, 17), (19, 20)]);
        assert!(missing(&file(3, 14), &held).is_empty());
    }

    #[test]
    fn exactly_two_nodes_are_first_and_a_departure_moves_only_its_own_mounts() {
        for number in 0..50 {
            let mount = MountName::parse(&format!("/{number}")).unwrap();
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
        assert!(!is_needed_here(&wanted, &earlier([true, true]), &[]));
        assert!(is_needed_here(&wanted, &earlier([true, false]), &[]));
        assert!(!is_needed_here(&wanted, &earlier([true, false]), &all), "a full node still counts as a copy");
    }

    #[test]
    fn copy_is_surplus_only_if_two_earlier_nodes_have_finished_files() {
        let surplus = |all: &[StoredFile]| replacements(&file(5, 9), &earlier([true, true]), all).map(|it| it.len());
        assert_eq!(surplus(&[on(1, file(0, 9)), on(2, file(0, 6)), on(2, file(7, 20))]), Some(3));
        assert_eq!(surplus(&[on(1, file(0, 9)), on(2, file(0, 8))]), None);
        assert_eq!(surplus(&[on(1, file(0, 9)), on(3, file(0, 9))]), None);
        assert_eq!(surplus(&[on(1, file(0, 9)), on(2, FileInfo { is_open: true, ..file(0, 9) })]), None);
    }
}
