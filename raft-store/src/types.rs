//! openraft's types, filled in. They stay in this crate.

use autoradio_machine::{NodeId, Refusal, Response, Revision};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::snapshot_data::SnapshotData;

openraft::declare_raft_types!(
    /// The types that openraft works with here.
    pub(crate) TypeConfig:
        D = Payload,
        R = Reply,
        NodeId = NodeId,
        Node = Peer,
        SnapshotData = SnapshotData,
);

/// Commands as the log carries them: those that were proposed together, each as the machine's own bytes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Payload(pub(crate) Vec<Bytes>);

/// What applying an entry answered, command by command; nothing for entries that carry none.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Reply(pub(crate) Vec<Outcome>);

/// A command's outcome.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Outcome {
    pub(crate) revision: Revision,
    pub(crate) result: Result<Response, Refusal>,
}

/// Where a node is reached.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Peer {
    pub(crate) addr: String,
}

pub(crate) type Entry = openraft::Entry<TypeConfig>;
pub(crate) type LogId = openraft::LogId<NodeId>;
pub(crate) type Vote = openraft::Vote<NodeId>;
pub(crate) type Membership = openraft::StoredMembership<NodeId, Peer>;
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<NodeId, Peer>;
pub(crate) type Snapshot = openraft::Snapshot<TypeConfig>;
pub(crate) type StorageError = openraft::StorageError<NodeId>;
pub(crate) type Metrics = openraft::RaftMetrics<NodeId, Peer>;
