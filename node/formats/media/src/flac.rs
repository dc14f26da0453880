//! Splits native FLAC (RFC 9639) into its header and frames.
//!
//! A FLAC frame has no length field. It ends where its checksum matches and the next frame header begins.

mod frame;
mod splice;
#[cfg(test)]
pub(crate) mod tests;

use autoradio_description::{Codec, Container, StreamDescription};
use autoradio_text::Title;
use bytes::{Buf, Bytes, BytesMut};
use serde::{Deserialize, Serialize};

use crate::{Cut, FrameKind, ogg::title_of};

use frame::HEADER_BYTES_MAX;
pub(crate) use frame::{CRC_8, CRC_16, FrameHeader, block_size, subframes};
pub(crate) use splice::FlacSplice;

/// The first bytes of every FLAC stream.
pub(crate) const MAGIC: &[u8] = b"fLaC";
/// Size of the magic number plus the `STREAMINFO` block.
const START_BYTES: usize = 42;
const BLOCK_HEADER_BYTES: usize = 4;
const LAST_BLOCK: u8 = 0x80;
const COMMENTS: u8 = 4;
/// How much of a comment block is read. The rest is skipped without buffering, as pictures are.
const COMMENTS_BYTES_MAX: usize = 64 * 1024;
/// Upper bound on the size of one sample, even if uncompressed.
const SAMPLE_BYTES_MAX: usize = 5;

/// Splits a FLAC stream into frames.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct FlacParser {
    buffer: BytesMut,
    /// Sample rate and channels, once the stream has begun.
    format: Option<(u32, u8)>,
    /// Whether another metadata block follows.
    in_metadata: bool,
    block_left: usize,
    /// The offset that the search for the current frame's end has reached, and the frame's checksum up to that offset.
    searched: (usize, u16),
    title: Option<Title>,
    skipped: u64,
}

impl FlacParser {
    pub(crate) fn push(&mut self, bytes: &Bytes) -> Vec<Cut> {
        self.buffer.extend_from_slice(bytes);
        self.scan(false)
    }

    pub(crate) fn finish(&mut self) -> Vec<Cut> {
        self.scan(true)
    }

    pub(crate) fn describe(&self) -> StreamDescription {
        let Some((rate_hz, channels)) = self.format else { return StreamDescription::default() };
        StreamDescription::audio(Container::Flac, Codec::Flac, rate_hz, channels.into())
    }

    pub(crate) fn skipped_bytes(&self) -> u64 {
        self.skipped
    }

    pub(crate) fn take_title(&mut self) -> Option<Title> {
        self.title.take()
    }

    fn scan(&mut self, at_end: bool) -> Vec<Cut> {
        let mut cuts = Vec::new();
        while !self.buffer.is_empty() && self.step(at_end, &mut cuts).is_some() {}
        cuts
    }

    /// Consumes one item from the buffer. Returns `None` if more input is needed.
    fn step(&mut self, at_end: bool, cuts: &mut Vec<Cut>) -> Option<()> {
        if self.block_left > 0 {
            let skipped_now = self.block_left.min(self.buffer.len());
            self.buffer.advance(skipped_now);
            self.block_left -= skipped_now;
        } else if self.in_metadata {
            self.block()?;
        } else if self.buffer.starts_with(MAGIC) {
            let start = *self.buffer.first_chunk()?;
            cuts.extend(self.start(start));
        } else if let Some((header, format)) = FrameHeader::parse(&self.buffer).zip(self.format) {
            return self.frame(header, format, at_end, cuts);
        } else if at_end || self.buffer.len() >= HEADER_BYTES_MAX {
            self.skip(1);
        } else {
            return None;
        }
        Some(())
    }

    fn skip(&mut self, bytes: usize) {
        self.buffer.advance(bytes);
        self.skipped += bytes as u64;
        self.searched = (0, 0);
    }

    /// Builds the header for listeners: only `STREAMINFO`, with the file-specific frame sizes, length and MD5 cleared.
    fn start(&mut self, mut start: [u8; START_BYTES]) -> Option<Cut> {
        let rate = u32::from_be_bytes([0, start[18], start[19], start[20]]) >> 4;
        if !matches!(start[4..8], [0 | LAST_BLOCK, 0, 0, 34]) || rate == 0 {
            self.skip(1);
            return None;
        }
        self.buffer.advance(START_BYTES);
        (self.format, self.in_metadata) = (Some((rate, (start[20] >> 1 & 7) + 1)), start[4] != LAST_BLOCK);
        start[4] = LAST_BLOCK;
        start[12..18].fill(0);
        start[21] &= 0xf0;
        start[22..].fill(0);
        Some(Cut { kind: FrameKind::Header, duration_us: 0, data: Bytes::copy_from_slice(&start) })
    }

    fn block(&mut self) -> Option<()> {
        let (&[kind, high, middle, low], body) = self.buffer.split_first_chunk()?;
        let len = u32::from_be_bytes([0, high, middle, low]) as usize;
        if kind & !LAST_BLOCK == COMMENTS {
            self.title = title_of(body.get(..len.min(COMMENTS_BYTES_MAX))?);
        }
        (self.in_metadata, self.block_left) = (kind & LAST_BLOCK == 0, BLOCK_HEADER_BYTES + len);
        Some(())
    }

    fn frame(
        &mut self,
        header: FrameHeader,
        (rate, channels): (u32, u8),
        at_end: bool,
        cuts: &mut Vec<Cut>,
    ) -> Option<()> {
        let longest = (header.samples as usize * SAMPLE_BYTES_MAX + HEADER_BYTES_MAX) * usize::from(channels);
        let known = self.buffer.len().saturating_sub(if at_end { 0 } else { HEADER_BYTES_MAX }).min(longest);
        for end in self.searched.0.max(header.len) + 1..=known {
            let (frame, after) = self.buffer.split_at(end);
            let may_end = after.is_empty() || after.starts_with(MAGIC) || FrameHeader::parse(after).is_some();
            if !may_end && end < known {
                continue;
            }
            let mut checksum = CRC_16.digest_with_initial(self.searched.1);
            checksum.update(&frame[self.searched.0..]);
            self.searched = (end, checksum.finalize());
            if may_end && self.searched.1 == 0 {
                let duration_us = u32::try_from(u64::from(header.samples) * 1_000_000 / u64::from(rate)).unwrap_or(0);
                cuts.push(Cut { kind: FrameKind::Join, duration_us, data: self.buffer.split_to(end).freeze() });
                self.searched = (0, 0);
                return Some(());
            }
            // The checksum does not match, so the frame is truncated or followed by a tag. If the next frame or a new
            // stream clearly starts here, skip only up to this point.
            let is_next = FrameHeader::parse(after).is_some_and(|next| next.number == header.number + header.step());
            if is_next || matches!(after.strip_prefix(MAGIC), Some([0 | LAST_BLOCK, 0, 0, 34, ..])) {
                self.skip(end);
                return Some(());
            }
        }
        // The frame is corrupt. Skip all searched bytes, so that no byte is searched twice.
        (known == longest).then(|| self.skip(known))
    }
}
