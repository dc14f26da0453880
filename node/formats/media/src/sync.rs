//! Frame scanner for MP3 and ADTS, in which each frame starts with a header that gives its length.
//!
//! The few sync bits also occur by chance in audio and pictures. So while out of sync, the scanner accepts a header
//! only if a matching header directly follows its frame. Once in sync, it emits each frame as soon as the last byte
//! arrives.

use std::marker::PhantomData;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{Cut, FrameKind};

/// Buffer limit: the largest frame (ADTS has a 13-bit length) plus a header. The buffer can exceed this limit only
/// through a bug, and is discarded if it does.
const HELD_BYTES_MAX: usize = 8191 + 16;
/// Maximum size of an ID3v2 tag, with room for cover art. A tag header that claims more is treated as a chance match,
/// and its bytes are searched for frames. Each MiB skipped by mistake would lose about a minute of audio.
const TAG_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Size of an ID3v2 tag's header, and of its footer.
pub(crate) const TAG_HEADER_BYTES: usize = 10;

/// A parsed MP3 or ADTS frame header.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Header {
    /// The header bits that are constant within a stream. Consecutive frames are in sync if their keys match.
    pub(crate) key: u32,
    /// Frame length in bytes, including the header. Always larger than the header.
    pub(crate) len: usize,
    /// Samples per channel. Never 0.
    pub(crate) samples: u32,
    /// Sample rate. Never 0.
    pub(crate) rate_hz: u32,
    /// Channel count, or 0 if unknown.
    pub(crate) channels: u8,
    /// Bit rate, or 0 if the header does not state it.
    pub(crate) kbit_per_s: u32,
}

/// Recognizes the frame headers of one codec.
pub(crate) trait Codec {
    /// Parses the header at the start of arbitrary bytes.
    fn header(bytes: &[u8]) -> Option<Header>;

    /// Whether the bytes are too few for a header, but could be the start of one.
    fn is_partial_header(bytes: &[u8]) -> bool;

    /// Whether a frame holds file metadata instead of audio.
    fn is_file_metadata(_header: &Header, _frame: &[u8]) -> bool {
        false
    }
}

/// The scanner's next action at the current offset.
enum Step {
    Frame(Header),
    /// Skip this many bytes, which belong to no frame.
    Skip(usize),
    Wait,
}

/// Splits a stream into frames.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct FrameScanner<C> {
    held: Bytes,
    /// Remaining bytes of a tag that is being skipped.
    tag_left: usize,
    in_sync: bool,
    /// The header of the most recently emitted frame.
    last: Option<Header>,
    bit_rate_varies: bool,
    /// Rounding remainder of the durations so far, in units of 1/rate µs.
    carry: u64,
    skipped: u64,
    codec: PhantomData<C>,
}

impl<C: Codec> FrameScanner<C> {
    pub(crate) fn push(&mut self, bytes: &Bytes) -> Vec<Cut> {
        self.held = match self.held.is_empty() {
            true => bytes.clone(),
            false => [&self.held[..], &bytes[..]].concat().into(),
        };
        self.scan(false)
    }

    pub(crate) fn finish(&mut self) -> Vec<Cut> {
        self.scan(true)
    }

    pub(crate) fn is_in_tag(&self) -> bool {
        self.tag_left > 0
    }

    pub(crate) fn skipped_bytes(&self) -> u64 {
        self.skipped
    }

    /// The newest frame's header.
    pub(crate) fn last(&self) -> Option<&Header> {
        self.last.as_ref()
    }

    /// The bit rate, if all frames have had the same one.
    pub(crate) fn constant_kbit_per_s(&self) -> Option<u32> {
        self.last.map(|header| header.kbit_per_s).filter(|rate| *rate > 0 && !self.bit_rate_varies)
    }

    /// Extracts frames from the buffer. With `at_end`, does not wait for more input.
    fn scan(&mut self, at_end: bool) -> Vec<Cut> {
        let mut cuts = Vec::new();
        let held = std::mem::take(&mut self.held);
        let mut at = self.skip_pending(held.len());
        loop {
            let rest = held.get(at..).unwrap_or_default();
            match self.step(rest, at_end) {
                Step::Frame(header) => {
                    let data = held.slice(at..at + header.len);
                    self.in_sync = true;
                    at += header.len;
                    if C::is_file_metadata(&header, &data) {
                        self.skipped += data.len() as u64;
                    } else {
                        cuts.push(self.cut(header, data));
                    }
                }
                Step::Skip(bytes) => {
                    self.tag_left = bytes;
                    at += self.skip_pending(rest.len());
                }
                Step::Wait => break,
            }
        }
        self.held = held.slice(at..);
        if self.held.len() > HELD_BYTES_MAX {
            self.skipped += self.held.len() as u64;
            self.held.clear();
            self.in_sync = false;
        }
        cuts
    }

    /// Skips the rest of a partly skipped metadata tag, up to `available` bytes. Returns the number of bytes skipped.
    fn skip_pending(&mut self, available: usize) -> usize {
        let count = self.tag_left.min(available);
        self.tag_left -= count;
        self.skipped += count as u64;
        count
    }

    fn step(&mut self, rest: &[u8], at_end: bool) -> Step {
        if rest.is_empty() {
            return Step::Wait;
        }
        let step = match C::header(rest) {
            Some(header) if self.in_sync && self.last.is_none_or(|last| last.key == header.key) => {
                if rest.len() < header.len { Step::Wait } else { Step::Frame(header) }
            }
            Some(header) => self.confirm(header, rest, at_end),
            None if C::is_partial_header(rest) => Step::Wait,
            None => tag(rest),
        };
        match step {
            // The stream has ended, so this frame will never be complete.
            Step::Wait if at_end => self.lose_sync(),
            Step::Skip(1) => self.lose_sync(),
            step => step,
        }
    }

    fn lose_sync(&mut self) -> Step {
        self.in_sync = false;
        Step::Skip(1)
    }

    /// Checks a header found while out of sync against the header that follows its frame.
    fn confirm(&self, header: Header, rest: &[u8], at_end: bool) -> Step {
        let Some(after) = rest.get(header.len..) else { return Step::Wait };
        match C::header(after) {
            Some(next) if next.key == header.key => Step::Frame(header),
            _ if !C::is_partial_header(after) => Step::Skip(1),
            _ if !at_end => Step::Wait,
            // Accept the stream's last frame without confirmation, because no header follows it.
            _ if self.last.is_none_or(|last| last.key == header.key) => Step::Frame(header),
            _ => Step::Skip(1),
        }
    }

    fn cut(&mut self, header: Header, data: Bytes) -> Cut {
        match self.last.replace(header) {
            Some(last) if last.key == header.key => self.bit_rate_varies |= last.kbit_per_s != header.kbit_per_s,
            _ => (self.bit_rate_varies, self.carry) = (false, 0),
        }
        let rate = u64::from(header.rate_hz);
        let micros = u64::from(header.samples) * 1_000_000 + self.carry;
        self.carry = micros % rate;
        let duration_us = u32::try_from(micros / rate).unwrap_or(u32::MAX);
        Cut { kind: FrameKind::Join, duration_us, data }
    }
}

/// Skips an ID3v2 tag, or else one byte. ID3v1 and APE tags are skipped bytewise as garbage.
fn tag(rest: &[u8]) -> Step {
    const START: &[u8] = b"ID3";
    let known = rest.len().min(START.len());
    if rest[..known] != START[..known] {
        return Step::Skip(1);
    }
    let Some(header) = rest.first_chunk::<TAG_HEADER_BYTES>() else { return Step::Wait };
    Step::Skip(tag_bytes(header).unwrap_or(1))
}

/// Returns the total length of the ID3v2 tag with this header, or `None` if the header is invalid.
pub(crate) fn tag_bytes(header: &[u8; TAG_HEADER_BYTES]) -> Option<usize> {
    let [b'I', b'D', b'3', version, revision, flags, size @ ..] = header else { return None };
    if !(2..=4).contains(version) || *revision == 0xff || flags & 0x0f != 0 || size.iter().any(|byte| byte & 0x80 != 0)
    {
        return None;
    }
    let size = size.iter().fold(0, |size, byte| size << 7 | usize::from(*byte));
    let footer = if flags & 0x10 != 0 { TAG_HEADER_BYTES } else { 0 };
    Some(TAG_HEADER_BYTES + size + footer).filter(|bytes| *bytes <= TAG_BYTES_MAX)
}
