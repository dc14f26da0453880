//! AAC in an unfragmented MP4 file.

use super::Muxer;
use crate::{Track, mp4, track::Packet};

#[derive(Default)]
pub(super) struct M4a {
    /// The duration and size of each sample.
    rows: Vec<(u32, u32)>,
}

impl Muxer for M4a {
    fn push(&mut self, track: &Track, _: u64, packet: &Packet, body: &mut Vec<u8>) {
        let sample = mp4::sample(track, packet);
        // An ADTS frame has at most 8,191 bytes.
        self.rows.push((packet.samples, sample.len() as u32));
        body.extend(sample);
    }

    fn finish(&mut self, track: &Track, _: u64) -> (Vec<u8>, Vec<u8>) {
        (mp4::file_head(track, &self.rows).unwrap_or_default(), Vec::new())
    }
}
