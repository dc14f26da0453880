//! Counts the copies of the data that nodes keep outside Raft: the history, and files such as recordings.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    ClusterView, nodes::eligibility::alive_report, reports::history::HistoryRole, status::missing_audio::MissingAudio,
};

/// The number of nodes that keep each file.
pub const FILE_COPIES: usize = 2;
/// The number of nodes that keep the whole history. With three, two complete copies remain after a node's death.
pub const HISTORY_COPIES: usize = 3;
/// The name of the history among the kinds of data.
pub const HISTORY: &str = "history";
/// The name of the library's audio among the kinds of data.
pub const TRACKS: &str = "tracks";

/// What a node reports about its files of one kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FileCopies {
    /// Whether the node has compared all its files with those of the other nodes.
    pub is_counted: bool,
    /// The size of the data that only this node has.
    pub sole_bytes: u64,
    /// The size of the data that only unreachable nodes have, as far as this node knows.
    pub unreachable_bytes: u64,
    /// The estimated time until `sole_bytes` is 0. `None` while nothing is being copied.
    pub repair_s: Option<u64>,
}

/// The copies of one kind of data in the whole cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataCopies {
    /// The kind of data.
    pub name: String,
    /// The fewest copies that any part has on reachable nodes. `None` while a node is counting. Archived files have
    /// enough copies.
    pub copies: Option<usize>,
    /// The number of copies that the cluster aims for.
    pub wanted: usize,
    /// The size of the files that have too few copies.
    pub lacking_bytes: u64,
    /// The estimated time until there are enough copies. `None` while nothing is being copied.
    pub repair_s: Option<u64>,
}

/// The copies of each kind of data that the cluster has.
#[must_use]
pub fn data_copies(view: &ClusterView) -> Vec<DataCopies> {
    let members = &view.catalog.members;
    let loads = || members.keys().filter_map(|id| Some(&alive_report(view, *id)?.load));
    let mut reports = BTreeMap::<&String, Vec<FileCopies>>::new();
    loads().flat_map(|load| &load.files).for_each(|(name, files)| reports.entry(name).or_default().push(*files));
    let wanted = FILE_COPIES.min(members.len());
    let of_files = |(name, reports): (&String, Vec<FileCopies>)| {
        let sole_bytes = reports.iter().map(|it| it.sole_bytes).fold(0, u64::saturating_add);
        let unreachable_bytes = reports.iter().map(|it| it.unreachable_bytes).max().unwrap_or(0);
        let copies = match (unreachable_bytes, sole_bytes) {
            _ if name == TRACKS && MissingAudio::of(view).is_some_and(|missing| missing.is_any()) => Some(0),
            (1.., _) => Some(0),
            (0, 1..) => Some(1),
            (0, 0) => reports.iter().all(|it| it.is_counted).then_some(wanted),
        };
        let lacking_bytes = unreachable_bytes.saturating_add(if wanted > 1 { sole_bytes } else { 0 });
        let times: Option<Vec<_>> = reports.iter().filter(|it| it.sole_bytes > 0).map(|it| it.repair_s).collect();
        let repair_s = times.into_iter().flatten().max().filter(|_| unreachable_bytes == 0);
        DataCopies { name: name.clone(), copies, wanted, lacking_bytes, repair_s }
    };
    let histories: Vec<_> = loads().filter_map(|load| load.history).collect();
    let history = (!histories.is_empty()).then(|| DataCopies {
        name: HISTORY.into(),
        copies: Some(histories.iter().filter(|it| it.role == HistoryRole::Complete).count()),
        wanted: HISTORY_COPIES.min(members.len()),
        lacking_bytes: 0,
        repair_s: histories.iter().filter_map(|it| it.fill_s).max(),
    });
    history.into_iter().chain(reports.into_iter().map(of_files)).collect()
}

/// How many nodes can fail without the loss of any data.
#[must_use]
pub fn nodes_to_spare(data: &[DataCopies]) -> usize {
    data.iter().map(|kind| kind.copies.unwrap_or(0).saturating_sub(1)).min().unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use autoradio_machine::Member;

    use super::*;
    use crate::{Load, LoadReport, reports::history::HistoryLoad};

    const COUNTED: FileCopies = FileCopies { is_counted: true, sole_bytes: 0, unreachable_bytes: 0, repair_s: None };

    fn count(files: [FileCopies; 3], dead: u64) -> Vec<DataCopies> {
        let mut view = ClusterView { me: 1, ..ClusterView::default() };
        for (id, files) in (1..).zip(files) {
            let history = Some(HistoryLoad { role: HistoryRole::Complete, ..HistoryLoad::default() });
            let load = Arc::new(Load { history, files: [("recordings".into(), files)].into(), ..Load::default() });
            view.catalog.members.insert(id, Arc::new(Member { id, ..Member::default() }));
            view.loads.insert(id, LoadReport { age_ms: if id == dead { 60_000 } else { 0 }, load });
        }
        data_copies(&view)
    }

    #[test]
    fn cluster_can_lose_a_node_only_if_all_data_is_known_to_have_another_copy() {
        assert_eq!(nodes_to_spare(&count([COUNTED; 3], 0)), 1);
        for short in [
            FileCopies::default(),
            FileCopies { sole_bytes: 1, ..COUNTED },
            FileCopies { unreachable_bytes: 1, ..COUNTED },
        ] {
            assert_eq!(nodes_to_spare(&count([COUNTED, short, COUNTED], 0)), 0, "{short:?}");
        }
    }

    #[test]
    fn repair_takes_as_long_as_on_the_slowest_node() {
        let copying = |repair_s| FileCopies { sole_bytes: 10, repair_s, ..COUNTED };
        let data = count([copying(Some(5)), copying(Some(9)), copying(None)], 3);
        assert_eq!((data[0].copies, data[0].wanted), (Some(2), 3));
        assert_eq!((data[1].copies, data[1].lacking_bytes, data[1].repair_s), (Some(1), 20, Some(9)));
        assert_eq!(count([copying(Some(5)), copying(None), COUNTED], 0)[1].repair_s, None);
    }
}
