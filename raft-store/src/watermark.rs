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
const PLACES: [u64; 2] = [0, 4096];
const PLACE_BYTES: usize = 256;
const CHECKSUM_BYTES: usize = 4;

/// The contents of a slot: the latest vote and entry that were durable.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Seen {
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
    seen: Seen,
}

impl Watermark {
    /// Opens or creates the file. If neither slot is readable, the watermark starts empty.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let made = path.exists();
        if !made {
            files::replace(path, &vec![0; (PLACES[1] as usize) + PLACE_BYTES])?;
        }
        let file = File::options().read(true).write(true).open(path)?;
        let read = PLACES.iter().filter_map(|place| read(&file, *place));
        let seen = read.max_by_key(|seen| seen.turn).unwrap_or_default();
        if made && seen.turn == 0 {
            tracing::warn!(file = %path.display(), "the log's watermark file is unreadable; starting a new one");
        }
        Ok(Self { file, seen })
    }

    /// The current watermark.
    pub(crate) fn seen(&self) -> &Seen {
        &self.seen
    }

    /// Records a durable vote or entry. `None` keeps the previous value.
    pub(crate) fn note(&mut self, vote: Option<Vote>, last: Option<LogId>) -> io::Result<()> {
        self.seen.vote = vote.or(self.seen.vote);
        self.seen.last = last.or(self.seen.last);
        self.write()
    }

    /// Clears the entry watermark before the log is truncated. The change is durable when this returns.
    pub(crate) fn forget_entries(&mut self) -> io::Result<()> {
        self.seen.last = None;
        self.write()?;
        self.file.sync_data()
    }

    fn write(&mut self) -> io::Result<()> {
        self.seen.turn += 1;
        let body = postcard::to_allocvec(&self.seen).map_err(io::Error::other)?;
        let length = u8::try_from(body.len()).map_err(io::Error::other)?;
        let mut bytes = vec![FORMAT, length];
        bytes.extend(body);
        bytes.extend(crc32c::crc32c(&bytes).to_be_bytes());
        let place = PLACES[usize::from(self.seen.turn % 2 == 1)];
        self.file.write_all_at(&bytes, place)
    }
}

fn read(file: &File, place: u64) -> Option<Seen> {
    let mut bytes = [0; PLACE_BYTES];
    file.read_exact_at(&mut bytes, place).ok()?;
    let (format, length) = (bytes[0], usize::from(bytes[1]));
    let end = length + 2;
    let checksum = bytes.get(end..end + CHECKSUM_BYTES)?.first_chunk::<CHECKSUM_BYTES>()?;
    let sound = format == FORMAT && crc32c::crc32c(&bytes[..end]) == u32::from_be_bytes(*checksum);
    if sound { postcard::from_bytes(&bytes[2..end]).ok() } else { None }
}

#[cfg(test)]
mod tests {
    use openraft::CommittedLeaderId;

    use super::*;

    fn id(index: u64) -> LogId {
        LogId::new(CommittedLeaderId::new(1, 1), index)
    }

    #[test]
    fn it_comes_back_with_the_newest_and_a_torn_place_gives_the_one_before() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("witness");
        let mut witness = Watermark::open(&path).unwrap();
        assert_eq!(witness.seen(), &Seen::default());
        witness.note(Some(Vote::new(3, u64::MAX)), None).unwrap();
        witness.note(None, Some(id(u64::MAX - 1))).unwrap();
        witness.note(None, Some(id(u64::MAX))).unwrap();
        let seen = Watermark::open(&path).unwrap().seen().clone();
        assert_eq!((seen.turn, seen.vote, seen.last), (3, Some(Vote::new(3, u64::MAX)), Some(id(u64::MAX))));
        let torn = File::options().write(true).open(&path).unwrap();
        torn.write_all_at(&[9], PLACES[1] + 5).unwrap();
        assert_eq!(Watermark::open(&path).unwrap().seen().last, Some(id(u64::MAX - 1)));
        witness.forget_entries().unwrap();
        let seen = Watermark::open(&path).unwrap().seen().clone();
        assert_eq!((seen.vote, seen.last), (Some(Vote::new(3, u64::MAX)), None));
    }
}

//~ Seen>WatermarkRecord seen>record PLACES>SLOT_OFFSETS PLACE_BYTES>SLOT_BYTES place>offset note>advance made>existed sound>is_valid witness>watermark it_comes_back_with_the_newest_and_a_torn_place_gives_the_one_before>newest_slot_wins_and_torn_slot_falls_back
