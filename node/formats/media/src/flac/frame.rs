//! FLAC frame headers and checksums (RFC 9639 §9).

use bytes::Bytes;
use crc::{CRC_8_SMBUS, CRC_16_UMTS, Crc};

pub(crate) static CRC_8: Crc<u8> = Crc::<u8>::new(&CRC_8_SMBUS);
pub(crate) static CRC_16: Crc<u16> = Crc::<u16>::new(&CRC_16_UMTS);

/// Size of the longest possible frame header.
pub(super) const HEADER_BYTES_MAX: usize = 16;
/// Offset of the frame number in the header.
const AT_NUMBER: usize = 4;

/// A parsed FLAC frame header.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FrameHeader {
    pub(super) samples: u32,
    /// The frame number, or the number of the first sample if the block size is variable.
    pub(crate) number: u64,
    counts_samples: bool,
    number_end: usize,
    /// Header size in bytes, including its checksum.
    pub(crate) len: usize,
}

impl FrameHeader {
    /// Parses the header at the start of `data`. Returns `None` if it is invalid or incomplete.
    pub(crate) fn parse(data: &[u8]) -> Option<Self> {
        let [0xff, sync @ (0xf8 | 0xf9), codes, _, first, ..] = *data else { return None };
        // Find the length of the frame number. As in UTF-8, the leading ones of the first byte give the length.
        let ones = Some(first.leading_ones() as usize).filter(|ones| !matches!(ones, 1 | 8))?;
        let number_end = AT_NUMBER + ones.max(1);
        let more = data.get(AT_NUMBER + 1..number_end)?.iter();
        let number = more.fold(u64::from(first & (0x7f >> ones)), |number, byte| number << 6 | u64::from(byte & 0x3f));
        let (samples, size_bytes) = block_size(codes, data.get(number_end..)?)?;
        let rate_bytes = match codes & 15 {
            12 => 1,
            13 | 14 => 2,
            _ => 0,
        };
        let len = number_end + size_bytes + rate_bytes + 1;
        (CRC_8.checksum(data.get(..len)?) == 0).then_some(Self {
            samples,
            number,
            counts_samples: sync == 0xf9,
            number_end,
            len,
        })
    }

    /// The difference between this frame's number and the next frame's.
    pub(crate) fn step(self) -> u64 {
        if self.counts_samples { self.samples.into() } else { 1 }
    }

    /// Returns a copy of the frame with a new number and updated checksums.
    pub(super) fn renumber(self, frame: &Bytes, number: u64) -> Option<Bytes> {
        let mut out = self.with_number(frame, number)?;
        out.extend_from_slice(&subframes(frame)?);
        out.extend(CRC_16.checksum(&out).to_be_bytes());
        Some(out.into())
    }

    /// Returns a copy of the frame that is numbered by its first sample, as in a stream of variable block size.
    pub(crate) fn at_sample(self, frame: &Bytes, sample: u64) -> Option<Vec<u8>> {
        let mut header = frame.get(..self.len)?.to_vec();
        *header.get_mut(1)? |= 1;
        let mut out = Self { counts_samples: true, ..self }.with_number(&header, sample)?;
        out.extend_from_slice(&subframes(frame)?);
        out.extend(CRC_16.checksum(&out).to_be_bytes());
        Some(out)
    }

    /// Returns the frame's header with a new number and an updated checksum.
    pub(crate) fn with_number(self, frame: &[u8], number: u64) -> Option<Vec<u8>> {
        let number = number % (1 << if self.counts_samples { 36 } else { 31 });
        let mut out = frame.get(..AT_NUMBER)?.to_vec();
        let more = if number < 0x80 { 0 } else { (number.ilog2() - 1) / 5 };
        let mark = if more == 0 { 0 } else { !(0x7f >> more) };
        out.push(mark | (number >> (6 * more)) as u8);
        out.extend((0..more).rev().map(|at| 0x80 | ((number >> (6 * at)) as u8 & 0x3f)));
        out.extend(frame.get(self.number_end..self.len - 1)?);
        out.push(CRC_8.checksum(&out));
        Some(out)
    }
}

/// Reads a frame's sample count from the header's third byte and the bytes after the frame number. Also returns how
/// many of those bytes hold the count.
pub(crate) fn block_size(codes: u8, after_number: &[u8]) -> Option<(u32, usize)> {
    Some(match (codes >> 4, after_number) {
        (1, _) => (192, 0),
        (code @ 2..=5, _) => (144 << code, 0),
        (6, [size, ..]) => (u32::from(*size) + 1, 1),
        (7, [high, low, ..]) => (u32::from(u16::from_be_bytes([*high, *low])) + 1, 2),
        (code @ 8.., _) => (1 << code, 0),
        _ => return None,
    })
}

/// Returns a frame's audio data, which renumbering does not change.
pub(crate) fn subframes(frame: &Bytes) -> Option<Bytes> {
    let (start, end) = (FrameHeader::parse(frame)?.len, frame.len().checked_sub(size_of::<u16>())?);
    (start <= end).then(|| frame.slice(start..end))
}
