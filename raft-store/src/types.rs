//! openraft's generic types, instantiated for this crate, and the data that they carry. None of them is public.

use autoradio_machine::{LogIndex, NodeId, Refusal, Response, Revision};
use bytes::Bytes;
use openraft::type_config::alias;
use serde::{Deserialize, Serialize};

use crate::{snapshot::StoredSnapshot, state::StateMachine};

openraft::declare_raft_types!(
    /// openraft's type configuration.
    pub(crate) TypeConfig:
        D = Payload,
        R = Reply,
        NodeId = NodeId,
        Node = Peer,
);

/// The payload of a log entry: a batch of commands, each in the state machine's encoding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Payload(pub(crate) Vec<Bytes>);

impl std::fmt::Display for Payload {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} commands", self.0.len())
    }
}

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

/// Describes a snapshot, in its file and when it is sent to another node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotMeta {
    pub(crate) last_log_id: Option<LogId>,
    pub(crate) last_membership: Membership,
    /// Tells the chunks of two snapshots apart.
    pub(crate) snapshot_id: String,
}

pub(crate) type Raft = openraft::Raft<TypeConfig, StateMachine>;
pub(crate) type Entry = alias::EntryOf<TypeConfig>;
pub(crate) type LogId = alias::LogIdOf<TypeConfig>;
pub(crate) type Vote = alias::VoteOf<TypeConfig>;
pub(crate) type Membership = alias::StoredMembershipOf<TypeConfig>;
pub(crate) type Snapshot = alias::SnapshotOf<TypeConfig, StoredSnapshot>;
pub(crate) type Metrics = openraft::RaftMetrics<TypeConfig>;

/// The id of the entry that `leader` wrote at `index` in `term`.
pub(crate) fn log_id(term: u64, leader: NodeId, index: LogIndex) -> LogId {
    LogId::new(alias::LeaderIdOf::<TypeConfig> { term, node_id: leader }, index)
}
