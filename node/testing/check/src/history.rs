//! The recorded history: each client request and its response.

use std::fmt;

/// A timestamp in microseconds, on a clock that all clients share.
pub type TimeUs = u64;

/// The value of a key. The recorder must give every write a unique value, so that a read identifies the write it saw.
pub type Value = u64;

/// The key that an operation accesses. Each key is an independent register.
pub type Key = String;

/// The store's revision, as etcd counts it.
pub type Revision = i64;

/// A client's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Reads the key.
    Read,
    /// Sets the key unconditionally. `None` deletes it.
    Write(Option<Value>),
    /// Compare-and-swap: sets the key to `to` if its value is `from`.
    Swap {
        /// The expected value. `None` means that the key must not exist.
        from: Option<Value>,
        /// The new value.
        to: Value,
    },
}

/// The response that a client received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// A read returned this value.
    Saw(Option<Value>),
    /// A write, or a swap whose condition held, was applied.
    Done,
    /// A swap's condition failed. The key had this value instead.
    NotSwapped(Option<Value>),
    /// The request was not applied and never will be.
    Refused,
    /// The client got no definite response. The request may have been applied, may be applied later, or never.
    Unknown,
}

/// One operation of one client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Op {
    /// The client that sent the request. A client has one request in flight at a time.
    pub client: u32,
    /// The key that the request accesses.
    pub key: Key,
    /// The request.
    pub action: Action,
    /// When the client sent the request.
    pub called_us: TimeUs,
    /// When the response arrived, or when the client stopped waiting.
    pub ended_us: TimeUs,
    /// The response.
    pub outcome: Outcome,
    /// The store's revision in the response, if there was one. For a write, this is the revision that it created.
    pub revision: Option<Revision>,
    /// For a read that found a value: the revision at which that value was written.
    pub written_at: Option<Revision>,
}

impl Op {
    /// Whether the store executed the request and the client knows the result.
    #[must_use]
    pub fn is_completed(&self) -> bool {
        !matches!(self.outcome, Outcome::Refused | Outcome::Unknown)
    }

    /// The value that a read returned or a swap found. `None` if the operation observed nothing.
    #[must_use]
    pub fn observed_value(&self) -> Option<Option<Value>> {
        match (self.action, self.outcome) {
            (_, Outcome::Saw(value) | Outcome::NotSwapped(value)) => Some(value),
            (Action::Swap { from, .. }, Outcome::Done) => Some(from),
            _ => None,
        }
    }

    /// The key's value after this operation, if it is applied. `None` if the operation writes nothing.
    #[must_use]
    pub fn written_value(&self) -> Option<Option<Value>> {
        match (self.action, self.outcome) {
            (Action::Read, _) | (_, Outcome::NotSwapped(_)) => None,
            (Action::Write(value), _) => Some(value),
            (Action::Swap { to, .. }, _) => Some(Some(to)),
        }
    }
}

impl fmt::Display for Op {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { client, key, action, called_us, ended_us, outcome, revision, .. } = self;
        write!(f, "client {client} {key} {action:?} [{called_us}, {ended_us}] {outcome:?}")?;
        revision.map_or(Ok(()), |revision| write!(f, " at revision {revision}"))
    }
}
