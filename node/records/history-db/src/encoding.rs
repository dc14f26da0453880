//! The binary format of batches and daily totals: a version byte, the value in postcard, and a CRC-32C of both.

use serde::{Serialize, de::DeserializeOwned};

use crate::error::{Error, Result};

const VERSION: u8 = 1;

pub(crate) fn encode(value: &impl Serialize) -> Result<Vec<u8>> {
    let mut bytes = postcard::to_vec(&(VERSION, value))
        .map_err(|error| Error::Invalid(format!("cannot encode history data: {error}")))?;
    bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
    Ok(bytes)
}

/// The checksum that [`encode`] appends.
pub(crate) fn checksum(value: &impl Serialize) -> Result<u32> {
    let bytes = encode(value)?;
    Ok(bytes.last_chunk().map_or(0, |crc| u32::from_le_bytes(*crc)))
}

/// Decodes bytes from this node's database.
pub(crate) fn decode_stored<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    decode(bytes, |reason| Error::Damaged(format!("daily totals are unreadable: {reason}")))
}

/// Decodes bytes from another node. A failure does not mean that this node's database is damaged.
pub(crate) fn decode_received<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    decode(bytes, |reason| Error::Invalid(format!("history data from another node is unreadable: {reason}")))
}

/// Whether an encoded batch or day has the right checksum.
#[must_use]
pub fn is_intact(bytes: &[u8]) -> bool {
    checked(bytes).is_some()
}

fn checked(bytes: &[u8]) -> Option<&[u8]> {
    bytes
        .split_last_chunk()
        .filter(|(body, crc)| crc32c::crc32c(body) == u32::from_le_bytes(**crc))
        .map(|(body, _)| body)
}

fn decode<T: DeserializeOwned>(bytes: &[u8], error: fn(&str) -> Error) -> Result<T> {
    match checked(bytes).and_then(<[u8]>::split_first) {
        Some((&VERSION, value)) => postcard::from_bytes(value).map_err(|cause| error(&cause.to_string())),
        Some((&version, _)) => Err(Error::TooNew(version.into())),
        None => Err(error("wrong checksum")),
    }
}
