//! Works out which other nodes have the data of a node's files, and what is lost if some nodes are.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_machine::NodeId;

use super::copies::{Holder, Stored};
use crate::{File, layout::Group};

/// An amount of data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Amount {
    pub bytes: u64,
    /// The earliest start and the latest end. It has no meaning while `bytes` is 0.
    pub time_ms: (u64, u64),
    pub groups: BTreeSet<Group>,
}

impl Amount {
    pub(crate) fn add(&mut self, other: &Self) {
        let (from_ms, until_ms) = if self.bytes == 0 { other.time_ms } else { self.time_ms };
        self.time_ms = (from_ms.min(other.time_ms.0), until_ms.max(other.time_ms.1));
        self.bytes = self.bytes.saturating_add(other.bytes);
        self.groups.extend(other.groups.iter().cloned());
    }
}

/// One node's data, by the set of other nodes that have it too. Archived data is left out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Holdings(pub BTreeMap<BTreeSet<NodeId>, Amount>);

impl Holdings {
    /// Compares a node's files with those of other holders. Another node's open file counts as holding the rest of its
    /// series, because two nodes write their newest units at different moments.
    pub(crate) fn of<F: File>(group: &Group, own: &[F], others: &[Stored<F>]) -> Self {
        let mut holdings = Self::default();
        for file in own {
            let (extent, end) = (file.extent(), file.extent().last + 1);
            let reach = |it: &Stored<F>| {
                let other = it.file.extent();
                let other_end = if it.file.is_open() { end } else { end.min(other.last + 1) };
                let range = other.first.max(extent.first)..other_end;
                (other.series == extent.series && !range.is_empty()).then_some((it.holder, range))
            };
            let shared: Vec<_> = others.iter().filter_map(reach).collect();
            let edges = shared.iter().flat_map(|(_, range)| [range.start, range.end]).chain([extent.first, end]);
            let edges: Vec<_> = edges.collect::<BTreeSet<_>>().into_iter().collect();
            for pair in edges.windows(2) {
                let holders = shared.iter().filter(|(_, range)| range.contains(&pair[0]));
                let node = |(holder, _): &(Holder, _)| if let Holder::Node(node) = holder { Some(*node) } else { None };
                let Some(nodes) = holders.map(node).collect() else { continue };
                let share = u128::from(file.bytes()) * u128::from(pair[1] - pair[0]) / u128::from(end - extent.first);
                let bytes = u64::try_from(share).unwrap_or(u64::MAX).max(1);
                let amount = Amount { bytes, time_ms: file.time_ms(), groups: [group.clone()].into() };
                holdings.0.entry(nodes).or_default().add(&amount);
            }
        }
        holdings
    }

    pub(crate) fn add(&mut self, other: &Self) {
        other.0.iter().for_each(|(nodes, amount)| self.0.entry(nodes.clone()).or_default().add(amount));
    }

    /// The size of the data that fewer than `wanted` of the nodes that `counts` have.
    pub(crate) fn lacking_bytes(&self, wanted: usize, counts: impl Fn(NodeId) -> bool) -> u64 {
        let lacking = self.0.iter().filter(|(nodes, _)| nodes.iter().filter(|node| counts(**node)).count() < wanted);
        lacking.map(|(_, amount)| amount.bytes).fold(0, u64::saturating_add)
    }

    /// The start of the oldest data that none of the nodes that `counts` has.
    pub(crate) fn oldest_sole_ms(&self, counts: impl Fn(NodeId) -> bool) -> Option<u64> {
        let sole = self.0.iter().filter(|(nodes, _)| !nodes.iter().copied().any(&counts));
        sole.map(|(_, amount)| amount.time_ms.0).min()
    }
}

/// The data of some nodes that no node has that `remains`. Data that several of them have counts once.
pub(crate) fn stranded<'a>(
    nodes: impl IntoIterator<Item = (NodeId, &'a Holdings)>,
    remains: impl Fn(NodeId) -> bool,
) -> Amount {
    let (mut by_holders, mut total) = (BTreeMap::<BTreeSet<NodeId>, &Amount>::new(), Amount::default());
    for (node, holdings) in nodes {
        for (others, amount) in holdings.0.iter().filter(|(others, _)| !others.iter().copied().any(&remains)) {
            by_holders.entry(others.iter().copied().chain([node]).collect()).or_insert(amount);
        }
    }
    by_holders.into_values().for_each(|amount| total.add(amount));
    total
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::{CHUNK_BYTES, Chunks, group};

    fn on(node: NodeId, file: Chunks) -> Stored<Chunks> {
        Stored { holder: Holder::Node(node), file }
    }

    #[test]
    fn copies_are_counted_per_unit_and_the_archive_is_enough() {
        let archived = Stored { holder: Holder::Archive, file: Chunks::new(1, 0, 1) };
        let others = [archived, on(2, Chunks::new(1, 0, 5)), on(3, Chunks::new(1, 4, 6)), on(3, Chunks::new(2, 0, 99))];
        let holdings = Holdings::of(&group(), &[Chunks::new(1, 0, 9)], &others);
        assert_eq!(holdings.lacking_bytes(1, |_| true), 3 * CHUNK_BYTES);
        assert_eq!(holdings.lacking_bytes(2, |_| true), 6 * CHUNK_BYTES);
        assert_eq!(holdings.lacking_bytes(1, |node| node != 2), 5 * CHUNK_BYTES);
    }

    #[test]
    fn open_file_covers_later_units_but_not_earlier_ones() {
        let open = on(2, Chunks { is_open: true, ..Chunks::new(1, 4, 6) });
        assert_eq!(
            Holdings::of(&group(), &[Chunks::new(1, 0, 9)], &[open]).lacking_bytes(1, |_| true),
            4 * CHUNK_BYTES
        );
    }

    #[test]
    fn data_is_stranded_once_all_its_holders_are_gone() {
        let file = Chunks::new(1, 0, 9);
        let [first, second] = [2, 1].map(|other| Holdings::of(&group(), &[file], &[on(other, file)]));
        assert_eq!(stranded([(1, &first)], |node| node == 2).bytes, 0);
        assert_eq!(stranded([(1, &first), (2, &second)], |node| node == 3).bytes, 10 * CHUNK_BYTES);
    }
}
