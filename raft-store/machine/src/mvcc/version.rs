//! One version of a key, and a view of it together with its key.

use std::io;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{KeyValue, LeaseId, Refusal, Revision, Value, budget::Budget, file::is_file_chunk};

static NO_VALUE: Bytes = Bytes::new();

/// One version of a key; without a value it is a tombstone. Snapshots hold `Version<Bytes>`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Version<V = Value> {
    pub(crate) mod_revision: Revision,
    /// The index of this change within its revision.
    pub(crate) sub: u32,
    pub(crate) create_revision: Revision,
    pub(crate) version: i64,
    pub(crate) lease: LeaseId,
    pub(crate) value: Option<V>,
}

impl<V> Version<V> {
    /// Returns a copy of this version with the same metadata and a different value.
    pub(crate) fn with<W>(&self, value: Option<W>) -> Version<W> {
        let Self { mod_revision, sub, create_revision, version, lease, .. } = *self;
        Version { mod_revision, sub, create_revision, version, lease, value }
    }
}

/// A borrowed view of a stored key-value pair.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pair<'a> {
    pub(crate) key: &'a Bytes,
    pub(crate) version: &'a Version,
    /// The value. It is empty for a chunk of an uploaded file, because that content may be stored on disk. Code that
    /// handles clients' keys must use `whole_value` instead.
    pub(crate) value: &'a Bytes,
    pub(crate) whole_value: &'a Value,
}

impl<'a> Pair<'a> {
    /// Returns `None` for a tombstone.
    pub(super) fn of(key: &'a Bytes, version: &'a Version) -> Option<Self> {
        let whole_value = version.value.as_ref()?;
        let value = match whole_value {
            Value::Resident(bytes) if !is_file_chunk(key) => bytes,
            _ => &NO_VALUE,
        };
        Some(Self { key, version, value, whole_value })
    }

    /// Returns the key-value pair, leaving out any file content.
    pub(crate) fn to_kv(self) -> KeyValue {
        self.with_value(self.value.clone())
    }

    /// Returns the key-value pair with its complete value, and deducts its size from the response's `budget`.
    pub(crate) fn to_response(self, budget: &mut Budget) -> Result<KeyValue, Refusal> {
        let value = self.whole_value.load()?;
        budget.charge_response(self.key, &value)?;
        Ok(self.with_value(value))
    }

    pub(crate) fn with_value(self, value: Bytes) -> KeyValue {
        let Version { mod_revision, create_revision, version, lease, .. } = *self.version;
        KeyValue { key: self.key.clone(), value, create_revision, mod_revision, version, lease }
    }
}

impl From<io::Error> for Refusal {
    fn from(error: io::Error) -> Self {
        Self::ContentUnreadable { reason: error.to_string() }
    }
}
