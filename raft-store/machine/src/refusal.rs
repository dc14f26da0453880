//! Errors from commands. Where etcd has the same error, the text is etcd's (`rpctypes/error.go`), because clients match
//! on it.

use autoradio_text::Action;
use serde::{Deserialize, Serialize};

use crate::{KEYS_MAX, Level, Revision};

/// Why a command was rejected. A rejected command changes nothing. Each variant's comment gives its gRPC status code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// The request has an empty key (gRPC status `INVALID_ARGUMENT`).
    #[error("etcdserver: key is not provided")]
    EmptyKey,
    /// INVALID_ARGUMENT
    #[error("etcdserver: key not found")]
    KeyNotFound,
    /// INVALID_ARGUMENT
    #[error("etcdserver: value is provided")]
    ValueProvided,
    /// INVALID_ARGUMENT
    #[error("etcdserver: lease is provided")]
    LeaseProvided,
    /// INVALID_ARGUMENT
    #[error("etcdserver: too many operations in txn request")]
    TooManyOps,
    /// INVALID_ARGUMENT
    #[error("etcdserver: duplicate key given in txn request")]
    DuplicateKey,
    /// Maps to gRPC `OUT_OF_RANGE`.
    #[error("etcdserver: mvcc: required revision has been compacted")]
    Compacted {
        /// The oldest revision that can still be read.
        compact_revision: Revision,
    },
    /// The requested revision does not exist yet (gRPC status `OUT_OF_RANGE`).
    #[error("etcdserver: mvcc: required revision is a future revision")]
    FutureRevision,
    /// NOT_FOUND
    #[error("etcdserver: requested lease not found")]
    LeaseNotFound,
    /// FAILED_PRECONDITION
    #[error("etcdserver: lease already exists")]
    LeaseExists,
    /// OUT_OF_RANGE
    #[error("etcdserver: too large lease TTL")]
    LeaseTtlTooLarge,
    /// The member does not exist (gRPC status `NOT_FOUND`).
    #[error("etcdserver: member not found")]
    MemberNotFound,
    /// Another member already has one of these peer URLs (gRPC status `FAILED_PRECONDITION`).
    #[error("etcdserver: Peer URLs already exists")]
    PeerUrlsExist,
    /// INVALID_ARGUMENT
    #[error("etcdserver: given member URLs are invalid")]
    BadPeerUrls,
    /// FAILED_PRECONDITION; not in etcd, which allows duplicate names.
    #[error("a member named {name} exists already; choose another --name")]
    MemberNameExists {
        /// The duplicate name.
        name: String,
    },
    /// A write to a key under `autoradio/` is invalid. The gRPC code is INVALID_ARGUMENT.
    #[error("{key}: {reason}")]
    Invalid {
        /// The key of the rejected write.
        key: String,
        /// Why the write is invalid, and how to fix it.
        reason: String,
    },
    /// The cluster has already been initialised (FAILED_PRECONDITION).
    #[error("the cluster has been initialised already")]
    AlreadyInitialised,
    /// The store has run out of space (gRPC status `RESOURCE_EXHAUSTED`).
    #[error("etcdserver: mvcc: database space exceeded")]
    NoSpace,
    /// FAILED_PRECONDITION; etcd's `--experimental-max-learners` is 1.
    #[error("etcdserver: too many learner members in cluster")]
    TooManyLearners,
    /// UNKNOWN, the status code that etcd uses for this error. The error is also returned if no started member would
    /// remain.
    #[error("etcdserver: re-configuration failed due to not enough started members")]
    NotEnoughStarted,
    /// INTERNAL. The caller submitted a transaction as read-only, but the transaction writes.
    #[error("a transaction that writes cannot run as read-only")]
    NotReadOnly,
    /// DATA_LOSS; returned while a CORRUPT alarm is active.
    #[error("etcdserver: corrupt cluster")]
    Corrupt,
    /// A command about join tokens or TLS was rejected (gRPC status `FAILED_PRECONDITION`). etcd has no such error.
    #[error(transparent)]
    Trust(crate::TrustRefusal),
    /// An auth error, which has its own status code.
    #[error(transparent)]
    Auth(#[from] crate::AuthRefusal),
    /// RESOURCE_EXHAUSTED. etcd has no such error. See [`crate::KEYS_MAX`].
    #[error("etcdserver: a request may scan or change at most {KEYS_MAX} keys; split it into smaller ranges")]
    TooManyKeys,
    /// Maps to gRPC `RESOURCE_EXHAUSTED`; etcd has no such error. See [`crate::RESPONSE_BYTES_MAX`].
    #[error("etcdserver: the response would be too large; use a limit or a smaller range")]
    AnswerTooLarge,
    /// Maps to gRPC `RESOURCE_EXHAUSTED`; etcd has no such error. The number of keys per lease is limited because
    /// revoking a lease must delete all its keys in one command.
    #[error("etcdserver: a lease holds at most {KEYS_MAX} keys; use another lease for more")]
    LeaseFull,
    /// FAILED_PRECONDITION; not in etcd. Some member does not support the feature.
    #[error(
        "this needs feature level {needed}, but the cluster is at level {level}; the level rises automatically once all members \
        are upgraded{}",
        Action::ShowStatus
    )]
    LevelTooLow {
        /// The level that the request needs.
        needed: Level,
        /// The cluster's current feature level.
        level: Level,
    },
    /// FAILED_PRECONDITION; not in etcd.
    #[error(
        "{name} runs a version of autoradio that supports feature level {knows}, but level {needed} is needed; upgrade or remove it"
    )]
    MemberTooOld {
        /// The member's name.
        name: String,
        /// The highest feature level that the member supports.
        knows: Level,
        /// The required level.
        needed: Level,
    },
    /// RESOURCE_EXHAUSTED; not in etcd. A limit that protects all members has been reached.
    #[error("etcdserver: the limit of {max} {what} has been reached; remove some first")]
    Full {
        /// The limited resource, in the plural.
        what: String,
        /// The limit that was reached.
        max: u64,
    },
    /// The caller lacks a right on a mount: see [`crate::Right`]. The gRPC code is PERMISSION_DENIED. etcd has no such
    /// error.
    #[error("permission denied for {mount}: {reason}")]
    MountRight {
        /// The mount that was to be changed.
        mount: String,
        /// Which right is missing.
        reason: String,
    },
    /// Maps to gRPC `DATA_LOSS`; etcd has no such error. If `apply` returns this error, the node must stop, because
    /// other nodes may have applied the command successfully.
    #[error("this node cannot read file content: {reason}; try another node")]
    ContentUnreadable {
        /// The error of the [`crate::ContentStore`].
        reason: String,
    },
}
