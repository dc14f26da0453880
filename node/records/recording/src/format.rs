//! The format of recording files, which `docs/architecture/recording.md` specifies. No IO.
//!
//! A file is a preamble followed by records. Each record has its own checksums, so damage costs only the records that
//! it touches.

use std::collections::BTreeMap;

use autoradio_files::FormatError;
use autoradio_media::{Frame, FrameKind, Position};
use bytes::{Buf, BufMut, Bytes};
use crc32c::crc32c;
use serde::{Serialize, de::DeserializeOwned};

use crate::{
    block::{Block, Contents, Description, RecordedMark},
    file_name::FileInfo,
};

const MAGIC: &[u8; 8] = b"ARRECORD";
pub(crate) const VERSION: u32 = 1;
pub(crate) const PREAMBLE_BYTES: usize = 16;
/// Starts each record, so that a reader can find the next record after a damaged one.
const MARKER: &[u8; 4] = b"\xa7REC";
pub(crate) const HEAD_BYTES: usize = 49;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Description = 1,
    /// The codec headers that the following blocks need.
    Chain = 2,
    /// The segment marks of the next block.
    Marks = 3,
    Frames = 4,
}

/// The fixed-size start of a record.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Head {
    pub kind: Kind,
    pub payload_bytes: u32,
    /// Identifies the codec headers that the frames need, or 0 if they need none.
    chain: u32,
    pub first_seq: u64,
    count: u32,
    start_us: u64,
    duration_us: u64,
    checksum: u32,
}

impl Head {
    fn new(kind: Kind) -> Self {
        Self { kind, payload_bytes: 0, chain: 0, first_seq: 0, count: 0, start_us: 0, duration_us: 0, checksum: 0 }
    }

    /// The sequence number that follows the record's last frame.
    pub(crate) fn end_seq(&self) -> u64 {
        self.first_seq.saturating_add(self.count.into())
    }

    pub(crate) fn end_ms(&self) -> u64 {
        self.start_us.saturating_add(self.duration_us) / 1_000
    }

    pub(crate) fn record_bytes(&self) -> usize {
        HEAD_BYTES + self.payload_bytes as usize
    }

    pub(crate) fn parse(bytes: &[u8]) -> Option<Self> {
        let mut fields = checked(bytes.get(..HEAD_BYTES)?)?.strip_prefix(MARKER)?;
        let number = fields.get_u8();
        let kinds = [Kind::Description, Kind::Chain, Kind::Marks, Kind::Frames];
        Some(Self {
            kind: kinds.into_iter().find(|kind| *kind as u8 == number)?,
            payload_bytes: fields.get_u32_le(),
            chain: fields.get_u32_le(),
            first_seq: fields.get_u64_le(),
            count: fields.get_u32_le(),
            start_us: fields.get_u64_le(),
            duration_us: fields.get_u64_le(),
            checksum: fields.get_u32_le(),
        })
    }

    fn write(self, payload: &[u8], out: &mut Vec<u8>) -> Result<(), FormatError> {
        let start = out.len();
        out.put_slice(MARKER);
        out.put_u8(self.kind as u8);
        out.put_u32_le(u32::try_from(payload.len()).map_err(encode_error)?);
        out.put_u32_le(self.chain);
        out.put_u64_le(self.first_seq);
        out.put_u32_le(self.count);
        out.put_u64_le(self.start_us);
        out.put_u64_le(self.duration_us);
        out.put_u32_le(crc32c(payload));
        let checksum = crc32c(&out[start..]);
        out.put_u32_le(checksum);
        out.put_slice(payload);
        Ok(())
    }
}

/// Strips the checksum from the end of `bytes`, if it is correct.
fn checked(bytes: &[u8]) -> Option<&[u8]> {
    let (data, checksum) = bytes.split_last_chunk()?;
    (crc32c(data) == u32::from_le_bytes(*checksum)).then_some(data)
}

fn encode_error(error: impl std::fmt::Display) -> FormatError {
    FormatError::Encode(error.to_string())
}

/// MessagePack with field names, so that later releases can add fields.
fn pack(value: &impl Serialize) -> Result<Vec<u8>, FormatError> {
    rmp_serde::to_vec_named(value).map_err(encode_error)
}

fn unpack<T: DeserializeOwned>(payload: &[u8]) -> Result<T, FormatError> {
    rmp_serde::from_slice(payload).map_err(|_| FormatError::Damaged)
}

/// Encodes the records of one file.
#[derive(Debug)]
pub(crate) struct Encoder {
    /// The position and the id of the last codec headers that were written.
    chain: Option<(Position, u32)>,
}

impl Encoder {
    pub(crate) fn begin(description: &Description, out: &mut Vec<u8>) -> Result<Self, FormatError> {
        let preamble = [&MAGIC[..], &VERSION.to_le_bytes()].concat();
        out.put_slice(&preamble);
        out.put_u32_le(crc32c(&preamble));
        Head::new(Kind::Description).write(&pack(description)?, out)?;
        Ok(Self { chain: None })
    }

    pub(crate) fn push(&mut self, block: &Block, out: &mut Vec<u8>) -> Result<(), FormatError> {
        let chain = match (&block.header, self.chain) {
            (None, _) => 0,
            (Some(header), Some((position, chain))) if header.position == position => chain,
            (Some(header), known) => {
                let chain = known.map_or(1, |(_, chain)| chain + 1);
                Head { chain, ..Head::new(Kind::Chain) }.write(&pack(header)?, out)?;
                self.chain = Some((header.position, chain));
                chain
            }
        };
        let head = Head {
            chain,
            first_seq: block.first_seq(),
            count: u32::try_from(block.frames.len()).map_err(encode_error)?,
            start_us: block.start_us,
            duration_us: block.duration_us,
            ..Head::new(Kind::Frames)
        };
        if !block.marks.is_empty() {
            Head { kind: Kind::Marks, ..head }.write(&pack(&block.marks)?, out)?;
        }
        let frames: Vec<_> = block.frames.iter().map(|frame| (frame.kind, frame.duration_us, &frame.data)).collect();
        head.write(&postcard::to_vec(&frames).map_err(encode_error)?, out)
    }
}

/// The records of a file whose checksums are correct.
#[derive(Debug)]
pub(crate) struct Records {
    records: Vec<(Head, Bytes)>,
    /// The length of the intact part that ends with a complete block. Damage or a torn end may follow.
    pub intact_bytes: usize,
    /// Whether a valid record follows a damaged part. A crash does not normally cause this.
    pub has_hole: bool,
    is_intact: bool,
}

impl Records {
    /// Finds all valid records, skipping damaged parts.
    pub(crate) fn scan(file: &Bytes) -> Result<Self, FormatError> {
        let version = file.get(..PREAMBLE_BYTES).and_then(checked).and_then(|preamble| preamble.strip_prefix(MAGIC));
        let version = version.map(|mut version| version.get_u32_le());
        if let Some(other) = version.filter(|version| *version != VERSION) {
            return Err(FormatError::Version(other));
        }
        let mut found = Self { records: Vec::new(), intact_bytes: 0, has_hole: false, is_intact: version.is_some() };
        let mut at = PREAMBLE_BYTES;
        while at < file.len() {
            let rest = &file[at..];
            let is_valid =
                |head: &Head| rest.get(HEAD_BYTES..head.record_bytes()).is_some_and(|it| crc32c(it) == head.checksum);
            let Some(head) = Head::parse(rest).filter(is_valid) else {
                found.is_intact = false;
                at += memchr::memmem::find(&rest[1..], MARKER).map_or(rest.len(), |next| next + 1);
                continue;
            };
            found.records.push((head, file.slice(at + HEAD_BYTES..at + head.record_bytes())));
            at += head.record_bytes();
            found.has_hole |= !found.is_intact;
            if found.is_intact && head.kind == Kind::Frames {
                found.intact_bytes = at;
            }
        }
        Ok(found)
    }

    /// Like [`Self::scan`], but any damage is an error.
    pub(crate) fn intact(file: &Bytes) -> Result<Self, FormatError> {
        Some(Self::scan(file)?).filter(|records| records.is_intact).ok_or(FormatError::Damaged)
    }

    /// Like [`Self::intact`], and also checks that the file holds exactly the frames that its name states.
    pub(crate) fn verified(file: &Bytes, info: &FileInfo) -> Result<Self, FormatError> {
        let records = Self::intact(file)?;
        let end = records
            .of(Kind::Frames)
            .try_fold(info.first_seq, |seq, (head, _)| (head.first_seq == seq).then(|| head.end_seq()));
        let matches = end == Some(info.last_seq + 1) && records.description()?.epoch.epoch == info.epoch;
        if matches && file.len() as u64 == info.bytes { Ok(records) } else { Err(FormatError::Damaged) }
    }

    fn of(&self, kind: Kind) -> impl Iterator<Item = &(Head, Bytes)> {
        self.records.iter().filter(move |(head, _)| head.kind == kind)
    }

    fn description(&self) -> Result<Description, FormatError> {
        unpack(&self.of(Kind::Description).next().ok_or(FormatError::Damaged)?.1)
    }

    pub(crate) fn has_frames(&self) -> bool {
        self.of(Kind::Frames).next().is_some()
    }

    pub(crate) fn marks(&self) -> Result<Vec<RecordedMark>, FormatError> {
        let lists = self.of(Kind::Marks).map(|(_, payload)| unpack::<Vec<RecordedMark>>(payload));
        Ok(lists.collect::<Result<Vec<_>, _>>()?.concat())
    }

    /// Decodes the blocks. A block whose codec headers were lost is left out, because it cannot be played.
    pub(crate) fn contents(&self) -> Result<Contents, FormatError> {
        let description = self.description()?;
        let (mut chains, mut marks, mut blocks) = (BTreeMap::<u32, Frame>::new(), BTreeMap::new(), Vec::new());
        for (head, payload) in &self.records {
            match head.kind {
                Kind::Description => {}
                Kind::Chain => drop(chains.insert(head.chain, unpack(payload)?)),
                Kind::Marks => drop(marks.insert(head.first_seq, unpack::<Vec<RecordedMark>>(payload)?)),
                Kind::Frames if head.chain != 0 && !chains.contains_key(&head.chain) => {}
                Kind::Frames => blocks.push(Block {
                    start_us: head.start_us,
                    duration_us: head.duration_us,
                    header: chains.get(&head.chain).cloned(),
                    frames: frames(description.epoch.epoch, head, payload)?,
                    marks: marks.remove(&head.first_seq).unwrap_or_default(),
                }),
            }
        }
        Ok(Contents { description, blocks })
    }
}

fn frames(epoch: u64, head: &Head, payload: &Bytes) -> Result<Vec<Frame>, FormatError> {
    let frames: Vec<(FrameKind, u32, &[u8])> = postcard::from_bytes(payload).map_err(|_| FormatError::Damaged)?;
    if frames.is_empty() || frames.len() != head.count as usize {
        return Err(FormatError::Damaged);
    }
    let numbered = (head.first_seq..head.end_seq()).zip(frames).map(|(seq, (kind, duration_us, data))| Frame {
        position: Position { epoch, seq },
        kind,
        duration_us,
        data: payload.slice_ref(data),
    });
    Ok(numbered.collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::contents;

    fn encode(contents: &Contents) -> Vec<u8> {
        let mut data = Vec::new();
        let mut encoder = Encoder::begin(&contents.description, &mut data).unwrap();
        contents.blocks.iter().for_each(|block| encoder.push(block, &mut data).unwrap());
        data
    }

    #[test]
    fn every_flipped_byte_is_detected_and_costs_at_most_one_record() {
        let written = contents(2);
        let data = encode(&written);
        assert_eq!(Records::intact(&data.clone().into()).unwrap().contents().unwrap(), written);
        for at in 0..data.len() {
            let mut damaged = data.clone();
            damaged[at] ^= 0x10;
            let records = Records::scan(&damaged.into()).unwrap();
            assert!(!records.is_intact && records.records.len() >= 3, "byte {at}");
        }
    }

    #[test]
    fn file_of_a_later_version_is_not_treated_as_damaged() {
        let mut data = [&MAGIC[..], &2_u32.to_le_bytes()].concat();
        let checksum = crc32c(&data);
        data.put_u32_le(checksum);
        assert!(matches!(Records::scan(&data.into()), Err(FormatError::Version(2))));
    }
}
