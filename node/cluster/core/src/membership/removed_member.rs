//! The error with which every request from a removed member is rejected.

use autoradio_machine::{ClusterId, NodeId, hex_id};
use tonic::{Code, Status};

use crate::raft::RaftHandle;

/// etcd's wording, from `rafthttp`.
const REMOVED: &str = "the member has been permanently removed from the cluster";

/// Rejects requests from a node that has been removed from both the member list and the Raft membership.
pub(crate) fn refuse(raft: &RaftHandle, node: NodeId) -> Result<(), Status> {
    if raft.is_removed(node) { Err(status(node, raft.cluster_id())) } else { Ok(()) }
}

fn status(node: NodeId, cluster: ClusterId) -> Status {
    Status::failed_precondition(format!("{REMOVED}: node {}, cluster {}", hex_id(node), hex_id(cluster)))
}

/// Whether `status` means that this node has been removed from the cluster.
pub(crate) fn is_removal(status: &Status) -> bool {
    status.code() == Code::FailedPrecondition && status.message().starts_with(REMOVED)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removal_is_distinguished_from_other_errors() {
        assert!(is_removal(&status(1, 2)));
        assert!(!is_removal(&Status::failed_precondition("etcdserver: cluster ID mismatch")));
        assert!(!is_removal(&Status::unavailable(REMOVED)));
    }
}
