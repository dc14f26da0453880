//! Native FLAC files, and the parts of FLAC that every container needs (RFC 9639).
//!
//! The files declare a variable block size, because each source may use its own size and end with a short block.

use bytes::Bytes;

use super::Muxer;
use crate::{
    Track,
    flac::{FrameHeader, MAGIC},
    track::Packet,
};

/// The smallest and the largest block size that `STREAMINFO` can declare.
const BLOCK_SIZES: [u8; 4] = [0, 16, 0xff, 0xff];
/// The bytes of `STREAMINFO` with the sample rate, channels, sample size and length.
const FORMAT_AND_LENGTH: std::ops::Range<usize> = 10..18;
const LENGTH_BITS: u32 = 36;

pub(super) fn is_same_format(one: &Track, other: &Track) -> bool {
    one.config.get(FORMAT_AND_LENGTH) == other.config.get(FORMAT_AND_LENGTH)
}

/// Numbers a frame by its first sample. Returns `None` for a damaged frame.
pub(super) fn renumber(frame: &Bytes, sample: u64) -> Option<Bytes> {
    FrameHeader::parse(frame)?.at_sample(frame, sample).map(Bytes::from)
}

/// The magic number and the `STREAMINFO` block. A length of 0 samples means "unknown".
pub(super) fn stream_head(track: &Track, samples: u64, is_last_block: bool) -> Vec<u8> {
    let format = track.config.get(FORMAT_AND_LENGTH).and_then(|bytes| bytes.try_into().ok());
    let length = if samples >> LENGTH_BITS == 0 { samples } else { 0 };
    let format_and_length = (format.map_or(0, u64::from_be_bytes) | length).to_be_bytes();
    let (block_header, unknown_frame_sizes, no_md5) = ([u8::from(is_last_block) << 7, 0, 0, 34], [0; 6], [0; 16]);
    [MAGIC, &block_header, &BLOCK_SIZES, &unknown_frame_sizes, &format_and_length, &no_md5].concat()
}

pub(super) struct Flac;

impl Muxer for Flac {
    fn push(&mut self, _: &Track, _: u64, packet: &Packet, body: &mut Vec<u8>) {
        body.extend(&packet.data);
    }

    fn finish(&mut self, track: &Track, samples: u64) -> (Vec<u8>, Vec<u8>) {
        (stream_head(track, samples, true), Vec::new())
    }
}
