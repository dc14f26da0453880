//! Reads backups written by autoradio's first release.
//!
//! The file consists of a header line, the state machine's snapshot, zero padding to a multiple of 512 bytes, and the
//! SHA-256 of all preceding bytes.

use autoradio_machine::Machine;
use sha2::{Digest, Sha256};

use super::{DIGEST_BYTES, FileError};

const HEADER_START: &[u8] = b"autoradio snapshot 1, not an etcd database; ";
/// The end of the header line. It follows the snapshot's length, which is in decimal digits.
const HEADER_END: &[u8] = b" bytes follow\n";
const BLOCK_BYTES: usize = 512;

pub(super) fn is_first_format(file: &[u8]) -> bool {
    file.starts_with(HEADER_START)
}

pub(super) fn read(file: &[u8]) -> Result<Machine, FileError> {
    let (start, end, wanted) = layout(file).ok_or(FileError::NotASnapshot)?;
    if file.len() < wanted {
        return Err(FileError::Truncated { found: file.len() as u64, wanted: wanted as u64 });
    }
    let (body, digest) = file.split_at(wanted - DIGEST_BYTES);
    if Sha256::digest(body)[..] != *digest {
        return Err(FileError::Digest);
    }
    Ok(Machine::from_snapshot(&body[start..end])?)
}

/// Where the snapshot starts and ends, and the length of the whole file.
pub(super) fn layout(file: &[u8]) -> Option<(usize, usize, usize)> {
    let rest = file.strip_prefix(HEADER_START)?;
    let (digits, rest) = rest.split_at(rest.iter().position(|byte| !byte.is_ascii_digit())?);
    let start = file.len() - rest.strip_prefix(HEADER_END)?.len();
    let end = start.checked_add(std::str::from_utf8(digits).ok()?.parse().ok()?)?;
    Some((start, end, end.checked_next_multiple_of(BLOCK_BYTES)?.checked_add(DIGEST_BYTES)?))
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{Command, PutRequest};

    use super::*;
    use crate::backup::read;

    fn file_of(snapshot: &[u8]) -> Vec<u8> {
        let mut file = [HEADER_START, snapshot.len().to_string().as_bytes(), HEADER_END, snapshot].concat();
        file.resize(file.len().next_multiple_of(BLOCK_BYTES), 0);
        file.extend(Sha256::digest(&file));
        file
    }

    #[test]
    fn a_whole_file_is_read_and_any_damage_is_an_error() {
        let mut machine = Machine::default();
        machine.apply(1, &Command::Put(PutRequest { key: "a".into(), ..PutRequest::default() })).result.unwrap();
        let file = file_of(&machine.to_snapshot());
        assert_eq!(read(&file).unwrap(), machine);
        assert!(matches!(read(&file[..file.len() - 1]), Err(FileError::Truncated { .. })));
        assert!(matches!(read(&[&file[..], b"x"].concat()), Err(FileError::Digest)));
        assert!(matches!(read(&file_of(b"no state")), Err(FileError::State(_))));
        for at in 0..file.len() {
            let mut damaged = file.clone();
            damaged[at] ^= 1;
            assert!(read(&damaged).is_err() && read(&file[..at]).is_err(), "byte {at}");
        }
        let huge = [HEADER_START, usize::MAX.to_string().as_bytes(), HEADER_END].concat();
        assert!(matches!(read(&huge), Err(FileError::NotASnapshot)));
    }
}
