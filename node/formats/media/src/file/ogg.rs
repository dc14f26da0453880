//! Vorbis, Opus or FLAC in one logical Ogg stream (RFC 3533) that starts at time 0.

use super::{Muxer, WRITER_NAME, flac};
use crate::{
    AudioCodec, Track,
    ogg::{Page, PageFields},
    track::Packet,
    webm::lacing::vorbis_headers,
};

const SERIAL: u32 = 1;
/// The largest lacing value, and the largest number of lacing values in a page.
const LACING_MAX: usize = 255;
/// The granule position of a page on which no packet ends.
const NO_GRANULE: i64 = -1;

#[derive(Default)]
pub(super) struct Ogg {
    head: Vec<u8>,
    sequence: u32,
    /// The open page. It is written when the next page begins, so that the last page can carry the end mark.
    lacing: Vec<u8>,
    data: Vec<u8>,
    granule: i64,
    is_continued: bool,
    page_start_samples: u64,
    first_packet_samples: Option<u32>,
}

/// The codec's header packets.
fn header_packets(track: &Track) -> Vec<Vec<u8>> {
    let comments = [&(WRITER_NAME.len() as u32).to_le_bytes(), WRITER_NAME.as_bytes(), &[0; 4]].concat();
    match track.codec {
        AudioCodec::Vorbis => vorbis_headers(&track.config).unwrap_or_default().map(Vec::from).into(),
        // Mapping version 1.0, followed by one more header: the last metadata block, which has type 4.
        AudioCodec::Flac => vec![
            [b"\x7fFLAC\x01\0\0\x01", &flac::stream_head(track, 0, false)[..]].concat(),
            [&[0x84, 0, 0, comments.len() as u8], &comments[..]].concat(),
        ],
        _ => vec![track.config.to_vec(), [b"OpusTags", &comments[..]].concat()],
    }
}

impl Ogg {
    pub(super) fn new(track: &Track) -> Self {
        let mut ogg = Self { granule: NO_GRANULE, ..Self::default() };
        let mut head = Vec::new();
        for packet in header_packets(track) {
            ogg.add(&packet, 0, &mut head);
            ogg.write_page(false, &mut head);
        }
        Self { head, ..ogg }
    }

    fn add(&mut self, packet: &[u8], granule: i64, out: &mut Vec<u8>) {
        // A packet ends with a segment of fewer than 255 bytes, which may be empty.
        let last = packet.len().is_multiple_of(LACING_MAX).then_some(&[][..]);
        for segment in packet.chunks(LACING_MAX).chain(last) {
            if self.lacing.len() == LACING_MAX {
                self.write_page(false, out);
            }
            self.lacing.push(segment.len() as u8);
            self.data.extend(segment);
        }
        self.granule = granule;
    }

    fn write_page(&mut self, eos: bool, out: &mut Vec<u8>) {
        let fields =
            PageFields { bos: self.sequence == 0, eos, granule: self.granule, serial: SERIAL, sequence: self.sequence };
        out.extend(Page::laced(self.is_continued, fields, &self.lacing, &[&self.data]).data);
        self.is_continued = self.lacing.last().is_some_and(|last| usize::from(*last) == LACING_MAX);
        (self.sequence, self.granule) = (self.sequence.wrapping_add(1), NO_GRANULE);
        self.lacing.clear();
        self.data.clear();
    }
}

impl Muxer for Ogg {
    fn push(&mut self, track: &Track, samples: u64, packet: &Packet, body: &mut Vec<u8>) {
        // Players seek to pages, so a page holds at most a second.
        if samples - self.page_start_samples >= u64::from(track.rate_hz) {
            self.write_page(false, body);
            self.page_start_samples = samples;
        }
        let first_samples = *self.first_packet_samples.get_or_insert(packet.samples);
        // A Vorbis decoder returns the audio from the middle of the first block to the middle of the newest.
        let undecoded = if track.codec == AudioCodec::Vorbis { (first_samples + packet.samples) / 2 } else { 0 };
        let granule = (samples + u64::from(packet.samples)).saturating_sub(undecoded.into());
        self.add(&packet.data, granule.cast_signed(), body);
    }

    fn finish(&mut self, _: &Track, _: u64) -> (Vec<u8>, Vec<u8>) {
        let mut tail = Vec::new();
        self.write_page(true, &mut tail);
        (std::mem::take(&mut self.head), tail)
    }
}
