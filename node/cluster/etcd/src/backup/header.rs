//! Recognizes a backup by its first bytes, so that any other file is rejected before it is read in full.

use super::{
    DIGEST_BYTES, FileError,
    bolt::{BoltError, Reader},
    first_format,
};

/// Number of leading bytes needed to recognize a backup. They hold both of bbolt's meta pages at the largest page size.
pub(super) const HEADER_BYTES: usize = 128 << 10;

/// The size that a backup has according to its first [`HEADER_BYTES`].
///
/// # Errors
/// [`FileError::NotASnapshot`] if the bytes are not the start of a backup.
pub(super) fn declared_bytes(header: &[u8]) -> Result<u64, FileError> {
    if first_format::is_first_format(header) {
        return first_format::layout(header).map(|(_, _, bytes)| bytes as u64).ok_or(FileError::NotASnapshot);
    }
    match Reader::new(header).map(|reader| reader.bytes()) {
        Ok(database) | Err(BoltError::Truncated { wanted: database, .. }) => {
            Ok(database.saturating_add(DIGEST_BYTES as u64))
        }
        Err(damage) => Err(damage.into()),
    }
}
