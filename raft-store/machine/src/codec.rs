//! Encodes commands for the log: a format version, then postcard.

use std::cell::Cell;

use bytes::Bytes;
use serde::{Deserialize, Deserializer};

use crate::{Command, Rules};

/// The format of commands that this program writes, and the newest that it reads.
const FORMAT: u8 = 1;
/// The format byte that marks a command as committed by the first release. No command is ever proposed with this byte.
/// The value is far above [`FORMAT`], which leaves room for later format numbers.
const FIRST_RELEASE_FORMAT: u8 = 0x81;

/// A log entry that cannot be decoded.
#[derive(Debug, thiserror::Error)]
pub enum CodecError {
    /// A newer version wrote the entry. The node must stop and report this; it must never skip the entry.
    #[error(
        "the log entry has format {found}, but this version only reads formats up to {FORMAT}; upgrade autoradio first"
    )]
    Newer {
        /// The entry's format version.
        found: u8,
    },
    /// The entry is corrupt, or holds a command of a newer version.
    #[error("the log entry cannot be read: {0}; if another node runs a newer autoradio, upgrade this one")]
    Damaged(String),
}

impl Command {
    /// Encodes the command for the log, starting with a format version.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_vec(&(FORMAT, self)).expect("a command is plain data, which postcard always encodes")
    }

    /// Decodes the output of [`Command::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        match bytes.split_first() {
            Some((&FORMAT, rest)) => postcard::from_bytes(rest).map_err(|e| CodecError::Damaged(e.to_string())),
            Some((&found, _)) if found > FORMAT => Err(CodecError::Newer { found }),
            _ => Err(CodecError::Damaged("no format version".into())),
        }
    }

    /// Decodes a command from the log, and returns it with the rules by which it must be applied.
    pub fn decode_logged(bytes: &[u8]) -> Result<(Rules, Self), CodecError> {
        let Some((&FIRST_RELEASE_FORMAT, rest)) = bytes.split_first() else {
            return Ok((Rules::OfLevel, Self::decode(bytes)?));
        };
        NESTED_MAX.set(FIRST_RELEASE_NESTING);
        let command = postcard::from_bytes(rest);
        NESTED_MAX.set(NESTING);
        Ok((Rules::FirstRelease, command.map_err(|e| CodecError::Damaged(e.to_string()))?))
    }

    /// Marks an encoded command as committed by autoradio's first release. A command that is already marked is returned
    /// unchanged.
    #[must_use]
    pub fn mark_first_release(encoded: &Bytes) -> Bytes {
        match encoded.split_first() {
            Some((&FORMAT, rest)) => [&[FIRST_RELEASE_FORMAT], rest].concat().into(),
            _ => encoded.clone(),
        }
    }
}

/// Maximum nesting depth of commands: twice the depth that the API accepts.
const NESTING: usize = 32;
/// Maximum nesting depth in entries of the first release. That release logged whatever protobuf's recursion limit
/// allowed: up to 50 nested transactions.
const FIRST_RELEASE_NESTING: usize = 64;

thread_local! {
    static NESTED: Cell<usize> = const { Cell::new(0) };
    static NESTED_MAX: Cell<usize> = const { Cell::new(NESTING) };
}

/// Deserializes a recursive field with a depth limit. Without the limit, a 1 MB entry could overflow the stack.
pub(crate) fn nested<'de, D: Deserializer<'de>, T: Deserialize<'de>>(deserializer: D) -> Result<T, D::Error> {
    struct DepthGuard;
    impl Drop for DepthGuard {
        fn drop(&mut self) {
            NESTED.set(NESTED.get() - 1);
        }
    }
    NESTED.set(NESTED.get() + 1);
    let _guard = DepthGuard;
    if NESTED.get() > NESTED_MAX.get() {
        return Err(serde::de::Error::custom("commands are nested too deeply"));
    }
    T::deserialize(deserializer)
}

/// Node ids in JSON: hex strings, since JSON numbers lose bits beyond 2^53.
pub mod hex_serde {
    use super::Deserialize;

    /// Writes the id as hex in human-readable formats, and as a number in binary formats.
    pub fn serialize<S: serde::Serializer>(id: &u64, s: S) -> Result<S::Ok, S::Error> {
        if s.is_human_readable() { s.serialize_str(&format!("{id:x}")) } else { s.serialize_u64(*id) }
    }

    /// Reads what [`serialize`] wrote.
    ///
    /// # Errors
    /// Not a hex number.
    pub fn deserialize<'de, D: serde::Deserializer<'de>>(d: D) -> Result<u64, D::Error> {
        if d.is_human_readable() {
            let text = String::deserialize(d)?;
            u64::from_str_radix(&text, 16).map_err(|_| serde::de::Error::custom(format!("{text:?} is not a hex id")))
        } else {
            u64::deserialize(d)
        }
    }
}
