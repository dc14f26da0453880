//! The results of commands.

use serde::{Deserialize, Serialize};

use crate::{Alarm, Event, KeyValue, LeaseId, Member, RangeResponse, Refusal, Revision};

/// The response to a successful command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Response {
    /// Success without data, as for Init, Compact and LeaseRevoke.
    Done,
    /// The response to a put.
    Put {
        /// The previous pair, if it was requested.
        prev_kv: Option<KeyValue>,
    },
    /// The response to a delete.
    Delete {
        /// How many keys were deleted.
        deleted: i64,
        /// The deleted pairs, if they were requested.
        prev_kvs: Vec<KeyValue>,
    },
    /// A range inside a transaction.
    Range(RangeResponse),
    /// The response to a transaction.
    Txn {
        /// Whether the comparisons held.
        succeeded: bool,
        /// One response per executed operation, in order.
        responses: Vec<Response>,
    },
    /// A lease was granted.
    Lease {
        /// The lease id.
        id: LeaseId,
        /// The granted time to live, in seconds.
        ttl_s: i64,
    },
    /// The member added, changed or removed.
    Member(Member),
    /// The alarm that was raised or disarmed; `None` if nothing changed.
    Alarm(Option<Alarm>),
}

/// The result of applying one command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApplyResult {
    /// The response or error. A rejected command changes nothing.
    pub result: Result<Response, Refusal>,
    /// The store's revision after the command.
    pub revision: Revision,
    /// The changes, in order. All events of one command have the same mod revision.
    pub events: Vec<Event>,
}
