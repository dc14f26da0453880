//! Encodes entries and marks as records: a format version, a postcard body and a checksum.
//!
//! sled already verifies the bytes that it reads from disk. The record's checksum also covers the record's name, so it
//! detects a value that is returned for the wrong key. It also allows a clearer error message.

use std::io;

use serde::{Serialize, de::DeserializeOwned};

/// The record format that this release writes, and the newest that it reads. Format 1 had no checksum.
const FORMAT: u8 = 2;
const CHECKSUM_BYTES: usize = 4;

/// Encodes `value` as the record for `name`.
pub(super) fn encode<T: Serialize>(name: &[u8], value: &T) -> io::Result<Vec<u8>> {
    let mut bytes = postcard::to_vec(&(FORMAT, value)).map_err(io::Error::other)?;
    bytes.extend(checksum(name, &bytes).to_be_bytes());
    Ok(bytes)
}

/// Decodes the record stored under `name`, which is part of its checksum. Fails with `InvalidData` if the record is
/// corrupt, or with `Unsupported` if its format is newer than this version supports.
pub(super) fn decode<T: DeserializeOwned>(name: &[u8], bytes: &[u8]) -> io::Result<T> {
    let body = match bytes.first() {
        Some(&FORMAT) => {
            let (checked, found) = bytes.split_last_chunk::<CHECKSUM_BYTES>().ok_or_else(|| damaged("truncated"))?;
            if checksum(name, checked) != u32::from_be_bytes(*found) {
                return Err(damaged("wrong checksum"));
            }
            checked.get(1..).ok_or_else(|| damaged("truncated"))?
        }
        Some(1) => &bytes[1..],
        Some(&found) if found > FORMAT => {
            let text =
                format!("the log has format {found}, but this version supports only up to {FORMAT}; upgrade autoradio");
            return Err(io::Error::new(io::ErrorKind::Unsupported, text));
        }
        _ => return Err(damaged("invalid format version")),
    };
    match postcard::take_from_bytes(body) {
        Ok((value, [])) => Ok(value),
        Ok(_) => Err(damaged("trailing bytes")),
        Err(error) => Err(damaged(&error.to_string())),
    }
}

fn checksum(name: &[u8], bytes: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(name), bytes)
}

fn damaged(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("corrupt log record: {what}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bit_flips_truncation_and_wrong_names_are_detected() {
        let value = (7u64, "some text".to_owned());
        let bytes = encode(b"a", &value).unwrap();
        assert_eq!(decode::<(u64, String)>(b"a", &bytes).unwrap(), value);
        assert!(decode::<(u64, String)>(b"b", &bytes).is_err());
        for bit in 0..bytes.len() * 8 {
            let mut bytes = bytes.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert!(decode::<(u64, String)>(b"a", &bytes).is_err(), "bit {bit}");
        }
        for end in 0..bytes.len() {
            assert!(decode::<(u64, String)>(b"a", &bytes[..end]).is_err(), "cut at {end}");
        }
    }

    #[test]
    fn old_format_is_read_and_newer_format_asks_for_upgrade() {
        let old = [1, 7];
        assert_eq!(decode::<u64>(b"a", &old).unwrap(), 7);
        let newer = decode::<u64>(b"a", &[FORMAT + 1, 0]).unwrap_err();
        assert_eq!(newer.kind(), io::ErrorKind::Unsupported);
        assert!(newer.to_string().contains("upgrade autoradio"), "{newer}");
    }
}
