//! MPEG audio files. A silent first frame (the Xing frame) holds the length and a seek table.
//!
//! The table is only exact to a 256th of the file. If the frame says `Info` instead of `Xing`, the bit rate is constant,
//! and players compute the position themselves. It then has no table, which some players would prefer.

use super::Muxer;
use crate::{
    Track,
    mp3::{MpegAudio, side_info_bytes},
    sync::Codec,
    track::Packet,
};

/// The body offset of every this many frames is kept for the seek table.
const INDEX_STEP_FRAMES: u64 = 16;
/// The Xing flags for a frame count, a size and a seek table.
const XING_FLAGS: u32 = 7;
/// The same without the table.
const INFO_FLAGS: u32 = 3;
const SEEK_POINTS: usize = 100;

/// Whether two frames have the same MPEG version, layer and sample rate.
pub(super) fn is_same_format(one: &[u8], other: &[u8]) -> bool {
    MpegAudio::header(one).zip(MpegAudio::header(other)).is_some_and(|(one, other)| one.key == other.key)
}

#[derive(Default)]
pub(super) struct Mp3 {
    first_header: Option<[u8; 4]>,
    has_several_bit_rates: bool,
    frames: u64,
    bytes: u64,
    offsets: Vec<u64>,
}

impl Mp3 {
    /// Returns `None` for layers I and II, which have no Xing frame, and for a file that is too large for its fields.
    fn xing_frame(&self) -> Option<Vec<u8>> {
        let [sync, version_and_layer, rates, mode] = self.first_header?;
        // No checksum and no padding. The bit rate with index 9 leaves room for the tag at every sample rate.
        let header = [sync, version_and_layer | 1, 9 << 4 | rates & 0x0c, mode];
        let parsed = MpegAudio::header(&header)?;
        let side_info = vec![0; side_info_bytes(&parsed)?];
        let file_bytes = self.bytes + parsed.len as u64;
        let (name, flags) = if self.has_several_bit_rates { (b"Xing", XING_FLAGS) } else { (b"Info", INFO_FLAGS) };
        let fields = [flags, u32::try_from(self.frames).ok()?, u32::try_from(file_bytes).ok()?];
        let mut frame = [&header[..], &side_info, name, &fields.map(u32::to_be_bytes).concat()].concat();
        if self.has_several_bit_rates {
            // Each entry is the offset of one per cent of the play time, in 256ths of the file.
            let offsets =
                (0..SEEK_POINTS).filter_map(|percent| self.offsets.get(percent * self.offsets.len() / SEEK_POINTS));
            frame.extend(offsets.map(|offset| ((offset * 256 + file_bytes / 2) / file_bytes).min(255) as u8));
        }
        frame.resize(parsed.len, 0);
        Some(frame)
    }
}

impl Muxer for Mp3 {
    fn push(&mut self, _: &Track, _: u64, packet: &Packet, body: &mut Vec<u8>) {
        self.first_header = self.first_header.or(packet.data.first_chunk().copied());
        let bit_rate = |header: &[u8]| header.get(2).map(|rates| rates >> 4);
        self.has_several_bit_rates |= self.first_header.is_some_and(|first| bit_rate(&first) != bit_rate(&packet.data));
        if self.frames.is_multiple_of(INDEX_STEP_FRAMES) {
            self.offsets.push(self.bytes);
        }
        self.frames += 1;
        self.bytes += packet.data.len() as u64;
        body.extend(&packet.data);
    }

    fn finish(&mut self, _: &Track, _: u64) -> (Vec<u8>, Vec<u8>) {
        (self.xing_frame().unwrap_or_default(), Vec::new())
    }
}
