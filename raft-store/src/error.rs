//! The errors of this crate.

use std::{path::PathBuf, time::Duration};

use autoradio_machine::{ClusterId, LogIndex, NodeId, Refusal};

/// Why a proposal, read or membership change failed.
#[derive(Debug, thiserror::Error)]
pub enum ConsensusError {
    /// The state machine rejected the command.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The request must be sent to the leader.
    #[error("this node is not the leader")]
    NotLeader {
        /// The current leader, if it is known.
        leader: Option<NodeId>,
    },
    /// This node was the leader, but cannot reach a majority of the voters. The command was not applied.
    #[error("no majority of the cluster is reachable; changes are refused until enough nodes are back")]
    NoQuorum,
    /// The request timed out. A proposal may still be applied later.
    #[error(
        "timed out after {0:?}; a change may or may not have been applied. Check that a majority of the cluster is reachable"
    )]
    Timeout(Duration),
    /// The command exceeds the size limit of a log entry.
    #[error("the change is too large: {bytes} bytes, and the limit is {max}")]
    TooLarge {
        /// The size of the encoded command.
        bytes: usize,
        /// The limit in bytes.
        max: usize,
    },
    /// A disk that the change needs is full. The command was not applied.
    #[error("a disk is full: {0}; changes are refused until space is freed, and then resume automatically")]
    NoSpace(String),
    /// The requested membership change or leadership transfer is not possible now.
    #[error("membership cannot be changed now: {0}")]
    Membership(String),
    /// The consensus has shut down or failed, for the given reason.
    #[error("Raft has stopped on this node: {0}")]
    Stopped(String),
}

impl ConsensusError {
    /// Copies the error for each caller in a failed batch. Refusals are per command, so they never need copying.
    #[must_use]
    pub fn copy(&self) -> Self {
        match self {
            Self::NotLeader { leader } => Self::NotLeader { leader: *leader },
            Self::NoQuorum => Self::NoQuorum,
            Self::Timeout(limit) => Self::Timeout(*limit),
            Self::NoSpace(why) => Self::NoSpace(why.clone()),
            other => Self::Stopped(other.to_string()),
        }
    }
}

/// The log, the snapshots or the identity could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// Another process has the store open.
    #[error("{dir} is in use by another autoradio-node process")]
    InUse {
        /// The store's folder.
        dir: PathBuf,
    },
    /// The store is corrupt. It must not be rebuilt silently.
    #[error("{dir} is damaged ({reason}); remove this node from the cluster, move the folder away, and join again")]
    Damaged {
        /// The store's folder.
        dir: PathBuf,
        /// A description of the corruption.
        reason: String,
    },
    /// The store was corrupt and has been quarantined. Only a node with a new id may use the folder.
    #[error(
        "{dir} was damaged ({reason}) and has been moved to {moved_to}. Node {node_id:x} must not run again, because it may \
        have lost votes or acknowledged writes. On another node, run: radioctl node remove {node_id:x} (or etcdctl \
        member remove {node_id:x}). Then join again from this machine: autoradio-node join HOST"
    )]
    MovedAside {
        /// The store's folder.
        dir: PathBuf,
        /// The folder that now holds the corrupt files.
        moved_to: PathBuf,
        /// A description of the corruption.
        reason: String,
        /// The id of the node that owned the store.
        node_id: NodeId,
    },
    /// No readable snapshot reaches the start of the log. The log and the vote are intact.
    #[error(
        "{dir}: {reason}; fetching a snapshot from another node failed: {asked}. Restart this node while other \
         nodes are running. If this is the cluster's only node, restore the cluster from a backup"
    )]
    SnapshotLost {
        /// The store's folder.
        dir: PathBuf,
        /// Why the local snapshots are unusable.
        reason: String,
        /// The log index that a replacement snapshot must reach.
        at_least: LogIndex,
        /// Why no snapshot could be fetched from another node.
        asked: String,
    },
    /// The folder belongs to another node.
    #[error("{dir} belongs to node {node_id:x} of cluster {cluster_id:x}, not to this node; check --data-dir")]
    Foreign {
        /// The store's folder.
        dir: PathBuf,
        /// The node that owns the folder.
        node_id: NodeId,
        /// The cluster of that node.
        cluster_id: ClusterId,
    },
    /// A newer release wrote the store.
    #[error("{dir} has format {found}, but this version supports only up to {known}; upgrade autoradio")]
    Newer {
        /// The store's folder.
        dir: PathBuf,
        /// The format version on disk.
        found: u8,
        /// The newest format version that this release can read.
        known: u8,
    },
    /// The log contains commands that only a newer release can apply.
    #[error("{0}")]
    Outdated(String),
    /// An IO operation failed.
    #[error("{what}: {source}")]
    Io {
        /// The operation, such as "reading PATH".
        what: String,
        /// The underlying error.
        source: std::io::Error,
    },
}
