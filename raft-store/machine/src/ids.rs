//! Identifier types.

/// A node's id: 64 pseudo-random bits, derived from the cluster id and the log index, and never reused. It is displayed
/// in hex, as in etcd.
pub type NodeId = u64;

/// A cluster's id, which never changes. It is displayed in hex.
pub type ClusterId = u64;

/// etcd's store revision: 1 for an empty store, one more for each change that took effect.
pub type Revision = i64;

/// A lease's id. It is positive, as in etcd.
pub type LeaseId = i64;

/// The index of an entry in the replicated log.
pub type LogIndex = u64;

/// Formats a node or cluster id as etcdctl does: lower-case hex without padding.
#[must_use]
pub fn hex_id(id: u64) -> String {
    format!("{id:x}")
}
