//! Formats the names of nodes and mounts for messages.

use std::cmp::Ordering;

use autoradio_machine::{MountName, NodeId, hex_id};

use crate::ClusterView;

/// The maximum number of nodes that a message lists by name. The rest are only counted.
const NAMES_MAX: usize = 4;

/// A node's display name: its name, or its id if it has no name yet.
#[must_use]
pub fn node_label(view: &ClusterView, id: NodeId) -> String {
    let name = view.catalog.members.get(&id).map(|m| m.name.clone()).filter(|n| !n.is_empty());
    name.unwrap_or_else(|| hex_id(id))
}

/// The order in which nodes are listed: `host2` before `host10`.
#[must_use]
pub fn compare_names(a: &str, b: &str) -> Ordering {
    alphanumeric_sort::compare_str(a, b)
}

/// All members, in the order of [`compare_names`]. Those without a name come last.
pub(crate) fn members_by_name(view: &ClusterView) -> impl Iterator<Item = &NodeId> {
    let mut members: Vec<_> = view.catalog.members.iter().collect();
    members.sort_by(|(_, a), (_, b)| {
        a.name.is_empty().cmp(&b.name.is_empty()).then_with(|| compare_names(&a.name, &b.name))
    });
    members.into_iter().map(|(id, _)| id)
}

/// The names of these nodes, in the order of [`compare_names`].
#[must_use]
pub fn sorted_labels(view: &ClusterView, nodes: impl IntoIterator<Item = NodeId>) -> Vec<String> {
    let mut names: Vec<String> = nodes.into_iter().map(|id| node_label(view, id)).collect();
    names.sort_by(|a, b| compare_names(a, b));
    names
}

/// Names the first of `count` mounts: `/a`, or `/a and 2 more`.
pub(crate) fn first_and_more(first: &MountName, count: usize) -> String {
    if count > 1 { format!("{first} and {} more", count - 1) } else { first.to_string() }
}

/// Formats the nodes' names as a list for use in a sentence: `host1, host2 and host3`.
#[must_use]
pub(crate) fn node_labels(view: &ClusterView, nodes: &[NodeId]) -> String {
    let mut names = sorted_labels(view, nodes.iter().copied());
    let more = names.len().saturating_sub(NAMES_MAX);
    if more > 0 {
        names.truncate(NAMES_MAX);
        names.push(format!("{more} more"));
    }
    match names.split_last() {
        Some((last, before)) if !before.is_empty() => format!("{} and {last}", before.join(", ")),
        _ => names.concat(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example::Example;

    #[test]
    fn numbers_in_names_are_sorted_by_value() {
        assert_eq!(node_labels(&Example::nodes(12).view, &[10, 2, 1]), "host1, host2 and host10");
    }
}
