//! The messages between nodes and clients.

use autoradio_machine::{ClusterId, Command, LeaseId, LogIndex, NodeId, Refusal, Response, Revision};
use autoradio_store::RpcKind;
use bytes::Bytes;

/// A network address. A node's address may be reused after the node is removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Address {
    Node(usize),
    Clients,
}

/// The cluster, target and sender of a message (invariant 8).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Envelope {
    pub(crate) cluster: ClusterId,
    pub(crate) target: NodeId,
    pub(crate) from: NodeId,
}

/// A request to a node.
#[derive(Clone, Debug)]
pub(crate) enum Request {
    /// A Raft RPC.
    Raft { envelope: Envelope, kind: RpcKind, payload: Bytes },
    /// Requests the index that a node must have applied before a linearizable read.
    ReadIndex { envelope: Envelope },
    /// A client's change.
    Propose(Box<Command>),
    /// A client's lease renewal.
    KeepAlive { lease: LeaseId },
    /// A client's read.
    Read { key: String },
    /// Requests the id of the member with this peer URL.
    MemberAt { url: String },
}

/// A node's reply.
#[derive(Clone, Debug)]
pub(crate) enum Reply {
    Raft(Bytes),
    Index(LogIndex),
    Proposed {
        revision: Revision,
        response: Response,
    },
    Read {
        value: Option<u64>,
        written_at: Option<Revision>,
        revision: Revision,
    },
    /// The renewed TTL in seconds, or 0 if the lease has expired.
    Alive(i64),
    Member(Option<NodeId>),
    Failed(Failure),
}

/// Why a request failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    /// No node is running at the address, or the connection was refused.
    Unreachable,
    /// A different node has the address.
    WrongTarget,
    /// The request was not applied. Holds the leader, if known.
    NotLeader(Option<NodeId>),
    /// The request was not applied, because there is no majority.
    NoQuorum,
    /// The state machine refused the command.
    Refused(Refusal),
    /// The request may or may not have been applied.
    Unknown,
}
