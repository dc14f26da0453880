//! Reads a part of a file without reading the rest.

use std::{fs::File, os::unix::fs::FileExt};

use autoradio_files::{DataError, FormatError};
use bytes::Bytes;

use crate::format::{HEAD_BYTES, Head, Kind, PREAMBLE_BYTES, Records};

/// A read ends with the block that exceeds this size. Raft snapshots share the connection between two nodes, and wait
/// for at most one read.
const READ_BYTES: usize = 512 << 10;

/// The records to read from a file.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Selection {
    Marks,
    /// The first blocks that hold frames from `first_seq` to `last_seq`, and that end at or after `from_ms`.
    Blocks {
        first_seq: u64,
        last_seq: u64,
        from_ms: u64,
    },
}

/// Returns a valid file that holds the selected records from the first `length` bytes of `file`.
pub(crate) fn select(file: &File, length: u64, selection: Selection) -> Result<Bytes, DataError> {
    let mut out = Vec::new();
    let copy = |out: &mut Vec<u8>, at: u64, bytes: usize| {
        let start = out.len();
        out.resize(start + bytes, 0);
        file.read_exact_at(&mut out[start..], at)
    };
    copy(&mut out, 0, PREAMBLE_BYTES)?;
    // Check the version before any record is interpreted.
    Records::intact(&Bytes::copy_from_slice(&out))?;
    let (mut at, mut chain) = (PREAMBLE_BYTES as u64, None);
    while at < length {
        let mut head = [0; HEAD_BYTES];
        file.read_exact_at(&mut head, at)?;
        let head = Head::parse(&head).filter(|head| at + head.record_bytes() as u64 <= length);
        let head = head.ok_or(FormatError::Damaged)?;
        match (head.kind, selection) {
            (Kind::Description, _) | (Kind::Marks, Selection::Marks) => copy(&mut out, at, head.record_bytes())?,
            (Kind::Chain, _) => chain = Some((at, head.record_bytes())),
            (_, Selection::Blocks { last_seq, .. }) if head.first_seq > last_seq => break,
            (_, Selection::Blocks { first_seq, from_ms, .. })
                if head.end_seq() > first_seq && head.end_ms() >= from_ms =>
            {
                if let Some((chain_at, bytes)) = chain.take() {
                    copy(&mut out, chain_at, bytes)?;
                }
                copy(&mut out, at, head.record_bytes())?;
                if head.kind == Kind::Frames && out.len() >= READ_BYTES {
                    break;
                }
            }
            _ => {}
        }
        at += head.record_bytes() as u64;
    }
    let out = Bytes::from(out);
    Records::intact(&out)?;
    Ok(out)
}
