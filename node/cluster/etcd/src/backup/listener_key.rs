//! Overwrites the listener key in the nightly snapshots from before the upgrade (invariant 18).
//!
//! The bytes are replaced in place. A snapshot that was written again would no longer suit the release that made it.

use std::{fs, io, ops::Range, path::Path};

use autoradio_cluster::trust;
use autoradio_machine::STORED_LISTENER_KEY;
use autoradio_runtime::atomic_file::{self, Options};
use memchr::memmem;
use sha2::{Digest, Sha256};

use super::DIGEST_BYTES;

const FIELD: &[u8] = b"\"secret\":\"";
/// A record has its revisions and the start of the value between the key and that field.
const DISTANCE_BYTES_MAX: usize = 80;
const SECRET_DIGITS: usize = 64;

fn secrets(database: &[u8]) -> Vec<Range<usize>> {
    let secret_after = |key_end: usize| {
        let near = database.get(key_end..database.len().min(key_end + DISTANCE_BYTES_MAX))?;
        let start = key_end + memmem::find(near, FIELD)? + FIELD.len();
        database
            .get(start..start + SECRET_DIGITS)?
            .iter()
            .all(u8::is_ascii_hexdigit)
            .then_some(start..start + SECRET_DIGITS)
    };
    memmem::find_iter(database, STORED_LISTENER_KEY)
        .filter_map(|at| secret_after(at + STORED_LISTENER_KEY.len()))
        .collect()
}

/// Gives the snapshot a key that has never hashed anything. A damaged snapshot keeps its wrong checksum.
pub(super) fn overwrite(path: &Path) -> io::Result<()> {
    let mut file = fs::read(path)?;
    let Some((database, digest)) = file.split_last_chunk_mut::<DIGEST_BYTES>() else { return Ok(()) };
    let (secrets, was_intact) = (secrets(database), Sha256::digest(&*database)[..] == *digest);
    if secrets.is_empty() {
        return Ok(());
    }
    for secret in secrets {
        let random = trust::random::<SECRET_DIGITS>().map_err(io::Error::other)?;
        database[secret].copy_from_slice(&random.map(|byte| b"0123456789abcdef"[usize::from(byte % 16)]));
    }
    if was_intact {
        digest.copy_from_slice(&Sha256::digest(database));
    }
    atomic_file::replace(path, &file, Options::PRIVATE)
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{Command, Machine, PutRequest};

    use super::*;
    use crate::backup::{Backup, Position, read};

    #[test]
    fn snapshot_loses_the_key_and_still_restores() {
        let value = |digit: &str| format!(r#"{{"version":1,"secret":"{}"}}"#, digit.repeat(SECRET_DIGITS));
        let mut machine = Machine::default();
        for (index, key, digit) in [(1, STORED_LISTENER_KEY, "a"), (2, "app/secret", "b")] {
            let put = PutRequest { key: key.into(), value: value(digit).into(), ..PutRequest::default() };
            machine.apply(index, &Command::Put(put)).result.unwrap();
        }
        let file = tempfile::NamedTempFile::new().unwrap();
        let chunks = Backup::new(&machine, Position { index: 2, term: 1 }).map(|chunk| chunk.unwrap().data);
        fs::write(&file, Vec::from_iter(chunks).concat()).unwrap();

        overwrite(file.path()).unwrap();
        let bytes = fs::read(&file).unwrap();
        assert_eq!(["a", "b"].map(|digit| memmem::find(&bytes, value(digit).as_bytes()).is_some()), [false, true]);
        assert!(read(&bytes).unwrap().stored_listener_key().is_some());
    }
}
