//! openraft's generic types, instantiated for this crate. None of them is public.

use autoradio_machine::{NodeId, Refusal, Response, Revision};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::snapshot_data::SnapshotData;

openraft::declare_raft_types!(
    /// openraft's type configuration.
    pub(crate) TypeConfig:
        D = Payload,
        R = Reply,
        NodeId = NodeId,
        Node = Peer,
        SnapshotData = SnapshotData,
);

/// The payload of a log entry: a batch of commands, each in the state machine's encoding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Payload(pub(crate) Vec<Bytes>);

/// The outcome of each command in an entry. Empty for entries without commands.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Reply(pub(crate) Vec<Outcome>);

/// The result of applying a command, and the store's revision after it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Outcome {
    pub(crate) revision: Revision,
    pub(crate) result: Result<Response, Refusal>,
}

/// A node's peer address.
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
