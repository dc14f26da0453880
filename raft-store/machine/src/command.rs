//! The state machine's commands and read requests. They mirror etcd's `etcdserverpb` requests field by field, so that
//! the etcd API is a plain mapping.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{Alarm, AttributedCommand, AuthCommand, ClusterId, KeyValue, LeaseId, Level, Member, NodeId, Revision};

/// A command of one log entry.
///
/// New variants are added at the end only, each with its [`Level`]: entries are encoded by position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// The first command of a cluster: its identity and its first members.
    Init(InitRequest),
    /// Put one key.
    Put(PutRequest),
    /// Delete a key or a range.
    Delete(DeleteRequest),
    /// Evaluate comparisons, then run one of two lists of operations.
    Txn(TxnRequest),
    /// Discard history before a revision.
    Compact {
        /// The revision up to which history is dropped.
        revision: Revision,
    },
    /// Grant a lease; `id` 0 asks the machine to choose one.
    LeaseGrant {
        /// The requested id, or 0.
        id: LeaseId,
        /// Time to live, in seconds.
        ttl_s: i64,
    },
    /// Revoke a lease and delete its attached keys.
    LeaseRevoke {
        /// The lease to revoke.
        id: LeaseId,
    },
    /// Add a member. Its id is derived from the cluster id and the log index.
    MemberAdd(MemberAdd),
    /// Update a member's attributes.
    MemberUpdate(MemberUpdate),
    /// Remove a member. Its id is never reused.
    MemberRemove {
        /// The member to remove.
        id: NodeId,
    },
    /// Raise or disarm an alarm.
    Alarm {
        /// The alarm to change.
        alarm: Alarm,
        /// True to raise the alarm, false to disarm it.
        active: bool,
    },
    /// Grant a node's own lease, to which its claims are attached. Allowed even when the store is full.
    NodeLease {
        /// Time to live, in seconds.
        ttl_s: i64,
    },
    /// Manage join tokens, or the migration to TLS.
    Trust(crate::TrustCommand),
    /// Change users, roles or tokens.
    Auth(AuthCommand),
    /// A command on behalf of a caller. It is checked against the caller's permissions, and audited.
    As(Box<AttributedCommand>),
    /// Record the feature level that a member's version supports.
    MemberLevel {
        /// The reporting member.
        id: NodeId,
        /// The highest level that the member supports.
        level: Level,
    },
    /// Raise the cluster's feature level. Every member must support the new level.
    Raise {
        /// The new feature level.
        to: Level,
    },
    /// Write or delete listener accounts or bans.
    List(crate::ListWrite),
    /// Create or remove console sessions, login links or API tokens.
    Login(crate::login::LoginCommand),
    /// Give the data of an earlier mount or DJ to a current one.
    Reassign(crate::Reassignment),
    /// Change tracks, playlists or queues.
    Library(crate::library::LibraryWrite),
    /// Restore items, or remove them from the bin.
    Bin(Box<crate::bin::BinWrite>),
}

impl Command {
    /// The command without its [`Command::As`] wrapper, if it has one.
    #[must_use]
    pub fn inner(&self) -> &Self {
        match self {
            Self::As(attributed) => &attributed.command,
            command => command,
        }
    }
}

/// A request to create a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InitRequest {
    /// The new cluster's id.
    pub cluster_id: ClusterId,
    /// The initial members, with their ids.
    pub members: Vec<Member>,
}

/// A member to be added.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberAdd {
    /// The name; empty for a member that was added by its peer URLs only.
    pub name: String,
    /// The URLs at which other nodes reach the member.
    pub peer_urls: Vec<String>,
    /// Whether the member stays a learner until it is promoted manually.
    pub learner: bool,
}

/// A change of a member's attributes. `None` leaves a field unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberUpdate {
    /// The member to update.
    pub id: NodeId,
    /// The new name.
    pub name: Option<String>,
    /// The URLs at which other nodes reach the member.
    pub peer_urls: Option<Vec<String>>,
    /// The URLs at which etcd clients reach the member. Setting them marks the member as started.
    pub client_urls: Option<Vec<String>>,
    /// The member's public addresses and capacity.
    pub public: Option<crate::PublicFace>,
    /// Whether the member is being drained.
    pub drained: Option<bool>,
    /// Whether the member stays a learner until it is promoted manually.
    pub learner: Option<bool>,
}

/// etcd's `PutRequest`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutRequest {
    /// The key; not empty.
    pub key: Bytes,
    /// The value.
    pub value: Bytes,
    /// The lease to attach the key to; 0 for none.
    pub lease: LeaseId,
    /// Return the previous key-value pair.
    pub prev_kv: bool,
    /// Keep the current value.
    pub ignore_value: bool,
    /// Keep the current lease.
    pub ignore_lease: bool,
}

/// etcd's `DeleteRangeRequest`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteRequest {
    /// The first key.
    pub key: Bytes,
    /// The exclusive end of the range. Empty means only `key`; a single zero byte means all keys from `key` on.
    pub range_end: Bytes,
    /// Return the deleted key-value pairs.
    pub prev_kv: bool,
}

/// Order of a range's result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SortOrder {
    /// No explicit order: results are in key order, as stored.
    #[default]
    None,
    /// Ascending.
    Ascend,
    /// Descending.
    Descend,
}

/// What a range's result is sorted by.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SortTarget {
    /// The key.
    #[default]
    Key,
    /// The version.
    Version,
    /// The create revision.
    Create,
    /// The mod revision.
    Mod,
    /// The value.
    Value,
}

/// etcd's `RangeRequest` without `serializable`, which is handled before the read reaches the state machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeRequest {
    /// The first key.
    pub key: Bytes,
    /// As in [`DeleteRequest::range_end`].
    pub range_end: Bytes,
    /// Maximum number of pairs; 0 for no limit.
    pub limit: i64,
    /// Read at this revision; 0 or less for the newest.
    pub revision: Revision,
    /// The sort direction.
    pub sort_order: SortOrder,
    /// The field to sort by.
    pub sort_target: SortTarget,
    /// Omit the values.
    pub keys_only: bool,
    /// Return only the count.
    pub count_only: bool,
    /// Only pairs with at least this mod revision; 0 for no bound.
    pub min_mod_revision: Revision,
    /// Only pairs with at most this mod revision; 0 for no bound.
    pub max_mod_revision: Revision,
    /// Only pairs with at least this create revision; 0 for no bound.
    pub min_create_revision: Revision,
    /// Only pairs with at most this create revision; 0 for no bound.
    pub max_create_revision: Revision,
}

/// The result of a range.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeResponse {
    /// The matching key-value pairs.
    pub kvs: Vec<KeyValue>,
    /// Whether `limit` truncated the result.
    pub more: bool,
    /// The number of keys in the range, regardless of the limit.
    pub count: i64,
}

/// A comparison operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CompareResult {
    /// `==`
    Equal,
    /// `>`
    Greater,
    /// `<`
    Less,
    /// `!=`
    NotEqual,
}

/// The field to compare, and the value to compare it with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CompareTarget {
    /// The version.
    Version(i64),
    /// The create revision (0: the key does not exist).
    Create(Revision),
    /// The mod revision.
    Mod(Revision),
    /// The value.
    Value(Bytes),
    /// The lease.
    Lease(LeaseId),
}

/// etcd's `Compare`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Compare {
    /// The first key.
    pub key: Bytes,
    /// As in [`DeleteRequest::range_end`]: the comparison must hold for every key of the range.
    pub range_end: Bytes,
    /// The comparison operator.
    pub result: CompareResult,
    /// The field and the value to compare.
    pub target: CompareTarget,
}

impl Compare {
    /// A comparison that succeeds if the key has not been written after `revision`.
    #[must_use]
    pub fn unchanged_since(key: Bytes, revision: Revision) -> Self {
        Self { key, range_end: Bytes::new(), result: CompareResult::Less, target: CompareTarget::Mod(revision + 1) }
    }
}

/// One operation of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Op {
    /// Read a range.
    Range(RangeRequest),
    /// Write one key.
    Put(PutRequest),
    /// Delete a key or a range.
    Delete(DeleteRequest),
    /// Run a nested transaction.
    Txn(#[serde(deserialize_with = "crate::codec::nested")] TxnRequest),
}

/// etcd's `TxnRequest`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TxnRequest {
    /// The comparisons that select the branch.
    pub compare: Vec<Compare>,
    /// The operations to run if all comparisons hold.
    pub success: Vec<Op>,
    /// The operations to run otherwise.
    pub failure: Vec<Op>,
}
