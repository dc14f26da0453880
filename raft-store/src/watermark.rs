//! The durable watermark: a small file (`witness`) next to the log that records how much of the log has been durable.
//!
//! sled treats corruption as the end of its data, and silently drops everything after it. A node that forgot entries or
//! a vote must not rejoin, so the log is compared with the watermark at startup. The watermark is written after each
//! sync but is not synced itself. It may therefore be behind the log, but never ahead.

use std::{fs::File, io, os::unix::fs::FileExt, path::Path};

use serde::{Deserialize, Serialize};

use crate::{
    files,
    types::{LogId, Vote},
};

const FORMAT: u8 = 1;
/// The offsets of two slots that are written alternately, because a power failure may tear the slot being written.
const SLOT_OFFSETS: [u64; 2] = [0, 4096];
const SLOT_BYTES: usize = 256;
const CHECKSUM_BYTES: usize = 4;

/// The contents of a slot: the latest vote and entry that were durable.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WatermarkRecord {
    turn: u64,
    /// The newest vote.
    pub(crate) vote: Option<Vote>,
    /// The last entry.
    pub(crate) last: Option<LogId>,
}

/// The open watermark file.
#[derive(Debug)]
pub(crate) struct Watermark {
    file: File,
    record: WatermarkRecord,
}

impl Watermark {
    /// Opens or creates the file. If neither slot is readable, the watermark starts empty.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let existed = path.exists();
        if !existed {
            files::replace(path, &vec![0; (SLOT_OFFSETS[1] as usize) + SLOT_BYTES])?;
        }
        let file = File::options().read(true).write(true).open(path)?;
        let read = SLOT_OFFSETS.iter().filter_map(|offset| read(&file, *offset));
        let record = read.max_by_key(|record| record.turn).unwrap_or_default();
        if existed && record.turn == 0 {
            tracing::warn!(file = %path.display(), "the log's watermark file is unreadable; starting a new one");
        }
        Ok(Self { file, record })
    }

    /// The current watermark.
    pub(crate) fn record(&self) -> &WatermarkRecord {
        &self.record
    }

    /// Records a durable vote or entry. `None` keeps the previous value.
    pub(crate) fn advance(&mut self, vote: Option<Vote>, last: Option<LogId>) -> io::Result<()> {
        self.record.vote = vote.or(self.record.vote);
        self.record.last = last.or(self.record.last);
        self.write()
    }

    /// Clears the entry watermark before the log is truncated. The change is durable when this returns.
    pub(crate) fn forget_entries(&mut self) -> io::Result<()> {
        self.record.last = None;
        self.write()?;
        self.file.sync_data()
    }

    fn write(&mut self) -> io::Result<()> {
        self.record.turn += 1;
        let body = postcard::to_vec(&self.record).map_err(io::Error::other)?;
        let length = u8::try_from(body.len()).map_err(io::Error::other)?;
        let mut bytes = vec![FORMAT, length];
        bytes.extend(body);
        bytes.extend(crc32c::crc32c(&bytes).to_be_bytes());
        let offset = SLOT_OFFSETS[usize::from(self.record.turn % 2 == 1)];
        self.file.write_all_at(&bytes, offset)
    }
}

fn read(file: &File, offset: u64) -> Option<WatermarkRecord> {
    let mut bytes = [0; SLOT_BYTES];
    file.read_exact_at(&mut bytes, offset).ok()?;
    let (format, length) = (bytes[0], usize::from(bytes[1]));
    let end = length + 2;
    let checksum = bytes.get(end..end + CHECKSUM_BYTES)?.first_chunk::<CHECKSUM_BYTES>()?;
    let is_valid = format == FORMAT && crc32c::crc32c(&bytes[..end]) == u32::from_be_bytes(*checksum);
    if is_valid { postcard::from_bytes(&bytes[2..end]).ok() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(index: u64) -> LogId {
        crate::types::log_id(1, 1, index)
    }

    #[test]
    fn newest_slot_wins_and_torn_slot_falls_back() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("witness");
        let mut watermark = Watermark::open(&path).unwrap();
        assert_eq!(watermark.record(), &WatermarkRecord::default());
        watermark.advance(Some(Vote::new(3, u64::MAX)), None).unwrap();
        watermark.advance(None, Some(id(u64::MAX - 1))).unwrap();
        watermark.advance(None, Some(id(u64::MAX))).unwrap();
        let record = Watermark::open(&path).unwrap().record().clone();
        assert_eq!((record.turn, record.vote, record.last), (3, Some(Vote::new(3, u64::MAX)), Some(id(u64::MAX))));
        let torn = File::options().write(true).open(&path).unwrap();
        torn.write_all_at(&[9], SLOT_OFFSETS[1] + 5).unwrap();
        assert_eq!(Watermark::open(&path).unwrap().record().last, Some(id(u64::MAX - 1)));
        watermark.forget_entries().unwrap();
        let record = Watermark::open(&path).unwrap().record().clone();
        assert_eq!((record.vote, record.last), (Some(Vote::new(3, u64::MAX)), None));
    }
}
