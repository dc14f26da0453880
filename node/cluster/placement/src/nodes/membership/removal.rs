//! Rejects the removal of a member if the cluster would lose its quorum.

use autoradio_machine::NodeId;

use super::fault_tolerance;
use crate::{
    ClusterView,
    label::{node_label, sorted_labels},
    nodes::reach,
};

/// Why a member may not be removed now.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnsafeRemoval {
    /// The member is the only voter.
    #[error("{name} is the only node that votes: removing it would destroy the cluster")]
    LastVoter {
        /// The member's name.
        name: String,
    },
    /// Too few of the remaining voters are reachable.
    #[error(
        "without {name}, only {live} of the {voters} remaining voters would be reachable, and {quorum} are needed to accept changes. \
        First restore or remove the unreachable nodes: {}", silent.join(", ")
    )]
    Quorum {
        /// The member's name.
        name: String,
        /// How many voters would be left.
        voters: usize,
        /// How many of the remaining voters are reachable.
        live: usize,
        /// How many voters a majority needs.
        quorum: usize,
        /// The names of the unreachable voters.
        silent: Vec<String>,
    },
}

/// Checks that the remaining voters would have a majority, according to this node's view.
///
/// # Errors
/// [`UnsafeRemoval`] if the member is the only voter, or if too few of the remaining voters are reachable.
pub fn check_removal(view: &ClusterView, id: NodeId) -> Result<(), UnsafeRemoval> {
    if !view.voters.contains(&id) {
        return Ok(());
    }
    let rest: Vec<NodeId> = view.voters.iter().copied().filter(|voter| *voter != id).collect();
    let name = node_label(view, id);
    if rest.is_empty() {
        return Err(UnsafeRemoval::LastVoter { name });
    }
    let (live, silent): (Vec<NodeId>, Vec<NodeId>) =
        rest.iter().copied().partition(|voter| reach::counts_for_majority(view, *voter));
    let quorum = fault_tolerance(rest.len(), live.len()).quorum;
    if live.len() >= quorum {
        return Ok(());
    }
    let silent = sorted_labels(view, silent);
    Err(UnsafeRemoval::Quorum { name, voters: rest.len(), live: live.len(), quorum, silent })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use autoradio_machine::{Catalog, Member};

    use super::*;
    use crate::LoadReport;

    fn view(voters: &[NodeId], live: &[NodeId]) -> ClusterView {
        let member = |id: &NodeId| (*id, Arc::new(Member { id: *id, name: format!("host{id}"), ..Member::default() }));
        ClusterView {
            me: 1,
            catalog: Catalog { members: voters.iter().map(member).collect(), ..Catalog::default() },
            voters: voters.to_vec(),
            loads: live.iter().map(|id| (*id, LoadReport::default())).collect(),
            ..ClusterView::default()
        }
    }

    #[test]
    fn removal_requires_a_majority_of_the_remaining_voters() {
        assert_eq!(check_removal(&view(&[1, 2, 3], &[1, 2, 3]), 2), Ok(()));
        assert_eq!(check_removal(&view(&[1, 2, 3], &[1, 2]), 3), Ok(()), "the node is dead");
        assert_eq!(check_removal(&view(&[1, 2, 3], &[1, 2, 3]), 9), Ok(()), "the node is not a voter");
        assert_eq!(check_removal(&view(&[1, 2], &[1, 2]), 2), Ok(()));
        let refused = check_removal(&view(&[1, 2, 3], &[1, 2]), 2).unwrap_err();
        assert_eq!(
            refused.to_string(),
            "without host2, only 1 of the 2 remaining voters would be reachable, and 2 are needed to accept changes. First restore \
            or remove the unreachable nodes: host3"
        );
        let last = check_removal(&view(&[1], &[1]), 1).unwrap_err();
        assert!(last.to_string().contains("only node that votes"), "{last}");
    }
}
