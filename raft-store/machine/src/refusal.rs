//! Why a command was refused. The texts are etcd's where etcd has one (clients compare them).

use serde::{Deserialize, Serialize};

use crate::{KEYS_MAX, Level, Revision};

/// A refused command: it changed nothing. See etcd's `rpctypes/error.go` for the texts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// INVALID_ARGUMENT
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
    /// OUT_OF_RANGE
    #[error("etcdserver: mvcc: required revision has been compacted")]
    Compacted {
        /// The oldest revision that can still be read.
        compact_revision: Revision,
    },
    /// OUT_OF_RANGE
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
    /// NOT_FOUND
    #[error("etcdserver: member not found")]
    MemberNotFound,
    /// FAILED_PRECONDITION
    #[error("etcdserver: Peer URLs already exists")]
    PeerUrlsExist,
    /// INVALID_ARGUMENT
    #[error("etcdserver: given member URLs are invalid")]
    BadPeerUrls,
    /// FAILED_PRECONDITION; ours: etcd allows equal names.
    #[error("a member named {name} exists already; choose another --name")]
    MemberNameExists {
        /// The name.
        name: String,
    },
    /// INVALID_ARGUMENT; a write below `autoradio/` that the validator refused.
    #[error("{key}: {reason}")]
    Invalid {
        /// The key.
        key: String,
        /// What is wrong and what is right.
        reason: String,
    },
    /// FAILED_PRECONDITION
    #[error("the cluster has been initialised already")]
    AlreadyInitialised,
    /// RESOURCE_EXHAUSTED
    #[error("etcdserver: mvcc: database space exceeded")]
    NoSpace,
    /// FAILED_PRECONDITION; etcd's `--experimental-max-learners` is 1.
    #[error("etcdserver: too many learner members in cluster")]
    TooManyLearners,
    /// UNKNOWN, as etcd sends it; also where no member would be left that has started.
    #[error("etcdserver: re-configuration failed due to not enough started members")]
    NotEnoughStarted,
    /// INTERNAL: who asked for a read-only transaction looked wrongly.
    #[error("the transaction writes, and was to be read only")]
    NotReadOnly,
    /// DATA_LOSS; while a CORRUPT alarm stands.
    #[error("etcdserver: corrupt cluster")]
    Corrupt,
    /// FAILED_PRECONDITION, ours.
    #[error(transparent)]
    Trust(crate::TrustRefusal),
    /// Refused by auth.
    #[error(transparent)]
    Auth(#[from] crate::AuthRefusal),
    /// RESOURCE_EXHAUSTED, ours: see [`crate::KEYS_MAX`].
    #[error("etcdserver: one request looks at or changes at most {KEYS_MAX} keys; ask for a part of them at a time")]
    TooManyKeys,
    /// RESOURCE_EXHAUSTED, ours: see [`crate::ANSWER_BYTES_MAX`].
    #[error("etcdserver: the answer would be too large; ask for a part of it at a time, by limit or range")]
    AnswerTooLarge,
    /// RESOURCE_EXHAUSTED, ours: a lease ends with all its keys at once.
    #[error("etcdserver: a lease holds at most {KEYS_MAX} keys; take another for more")]
    LeaseFull,
    /// FAILED_PRECONDITION, ours: not every member knows of what is asked for.
    #[error(
        "this needs feature level {needed}, and the cluster is at {level}: it rises by itself when every member runs a version \
         that knows it; see radioctl status"
    )]
    LevelTooLow {
        /// What is needed.
        needed: Level,
        /// What the cluster is at.
        level: Level,
    },
    /// FAILED_PRECONDITION, ours.
    #[error(
        "{name} runs a version of autoradio that knows feature level {knows}, and {needed} is needed: upgrade it, or remove it"
    )]
    MemberTooOld {
        /// The member.
        name: String,
        /// What it knows.
        knows: Level,
        /// What is needed.
        needed: Level,
    },
    /// RESOURCE_EXHAUSTED, ours: all members would have more than they can bear.
    #[error("etcdserver: there are {max} {what} already, and there can be no more; end some first")]
    Full {
        /// Of what.
        what: String,
        /// How many there can be.
        max: u64,
    },
    /// PERMISSION_DENIED, ours: see [`crate::Right`].
    #[error("permission denied for {mount}: {reason}")]
    MountRight {
        /// The mount that was to be changed.
        mount: String,
        /// Which right is missing.
        reason: String,
    },
    /// DATA_LOSS, ours. It concerns one node only, so a node that gets it from `apply` must stop instead of going on.
    #[error("this node cannot read file content: {reason}; try another node")]
    ContentUnreadable {
        /// The error of the [`crate::ContentStore`].
        reason: String,
    },
}
