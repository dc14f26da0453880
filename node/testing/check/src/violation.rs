//! The consistency violations that the checkers report.

use crate::{Key, LockHold, Op, Revision, TimeUs, Value};

/// A consistency guarantee that the recorded history violates.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Violation {
    /// No order of the operations explains the responses that the clients received.
    #[error(
        "{key} is not linearizable: the longest valid order has {placed} of {total} operations and leaves the value \
        {held:?}; none of these can follow:\n{stuck}"
    )]
    NotLinearizable {
        /// The key whose history is not linearizable.
        key: Key,
        /// The number of operations on the key that the search considered.
        total: usize,
        /// The number of operations in the longest valid order.
        placed: usize,
        /// The key's value at the end of the longest valid order.
        held: Option<Value>,
        /// The operations that were in flight at the end of the longest valid order, one per line.
        stuck: String,
    },
    /// The revision decreased, or a write did not increase it.
    #[error("revisions are out of order:\n{earlier}\nended before\n{later}")]
    RevisionOutOfOrder {
        /// The operation that ended first.
        earlier: Box<Op>,
        /// The operation that was called after `earlier` had ended.
        later: Box<Op>,
    },
    /// Two writes have the same revision.
    #[error("two writes have revision {revision}:\n{one}\n{other}")]
    DuplicateRevision {
        /// The revision that both writes report.
        revision: Revision,
        /// The first write in the history.
        one: Box<Op>,
        /// The second write in the history.
        other: Box<Op>,
    },
    /// A read and a write disagree about the revision at which a value was written.
    #[error(
        "a write and a read report different revisions for the same value:\n{write}\n{read} (written at {written_at})"
    )]
    RevisionMismatch {
        /// The write that stored the value.
        write: Box<Op>,
        /// The read that returned the value.
        read: Box<Op>,
        /// The revision that the read reported for the value.
        written_at: Revision,
    },
    /// A watcher received events out of order, or received an event twice.
    #[error("watcher {watcher}: {what} at revision {revision}, {key}")]
    WatchOrder {
        /// The watcher's name.
        watcher: String,
        /// A description of the problem.
        what: &'static str,
        /// The revision of the offending event.
        revision: Revision,
        /// The key of the offending event.
        key: Key,
    },
    /// Two watchers received different events for a range of revisions that both cover.
    #[error("watchers {one} and {other} differ at revision {revision}: {differ}")]
    WatchMismatch {
        /// The first watcher's name.
        one: String,
        /// The second watcher's name.
        other: String,
        /// The first revision that differs.
        revision: Revision,
        /// The two events that differ, as text.
        differ: String,
    },
    /// A watcher missed an acknowledged write, or received a different value for it.
    #[error("watcher {watcher} saw {saw} instead of\n{op}")]
    WatchMissed {
        /// The watcher's name.
        watcher: String,
        /// The acknowledged write.
        op: Box<Op>,
        /// The value that the watcher received instead, as text.
        saw: String,
    },
    /// A watcher received a value that was never written, was refused, or had already been delivered.
    #[error("watcher {watcher} saw {value} at {key}, revision {revision}, which {why}")]
    WatchUnexpected {
        /// The watcher's name.
        watcher: String,
        /// The key in the event.
        key: Key,
        /// The value in the event.
        value: Value,
        /// The revision of the event.
        revision: Revision,
        /// Why the event is impossible.
        why: &'static str,
    },
    /// Two clients held the same lock at the same time.
    #[error("two clients held the same lock for {} ms:\n{one}\n{other}", together_us / 1_000)]
    LockOverlap {
        /// The hold that began first.
        one: Box<LockHold>,
        /// The hold that began before the first one ended.
        other: Box<LockHold>,
        /// How long the two holds overlapped.
        together_us: TimeUs,
    },
    /// Two members have different states after the workload has stopped.
    #[error("{one} and {other} differ: {differ}")]
    FinalStateMismatch {
        /// The first member's name.
        one: String,
        /// The second member's name.
        other: String,
        /// The first difference found, as text.
        differ: String,
    },
}
