//! Silence in Ogg: pages of silent packets that follow the stream's own headers.

use bytes::Bytes;

use super::packet::{self, BitRate};
use crate::{
    Cut, FrameKind,
    ogg::{Codec, Page, Stream, only_stream},
};

/// Maximum number of packets per page.
const PACKETS_MAX: usize = 10;
/// The maximum duration of a page, in microseconds. A page may be longer if two packets already exceed it. Pages are
/// kept short because a fallback can end only between pages.
const PAGE_US_MAX: u64 = 250_000;

/// Generates silent Ogg pages for one link of a chained stream.
#[derive(Debug)]
pub(super) struct OggSilence {
    stream: Stream,
    packets: Vec<Bytes>,
    granule: i64,
    sequence: u32,
    is_first: bool,
}

impl OggSilence {
    /// Creates a generator for the chain that `header` begins. Returns `None` unless the chain has exactly one stream,
    /// of a known audio codec.
    pub(super) fn after(header: &Bytes, rate: BitRate) -> Option<Self> {
        let stream = only_stream(header)?;
        let packet = match &stream.codec {
            Codec::Opus { .. } => packet::opus(&stream.setup()?, rate),
            Codec::Vorbis { .. } => packet::vorbis(&stream.codec, rate),
            Codec::Flac { .. } => packet::flac(&stream.setup()?, rate),
            Codec::Speex { .. } => packet::speex(&stream.setup()?),
            Codec::Theora { .. } | Codec::Skeleton | Codec::Unknown => None,
        }?;
        // Put at least two packets on a page, because the first packet of a Vorbis stream yields no samples.
        let count = usize::try_from(PAGE_US_MAX / packet.us(1).max(1)).ok()?.clamp(2, PACKETS_MAX);
        let sequence = stream.sequence.wrapping_add(1);
        Some(Self { stream, packets: vec![packet.data; count], granule: 0, sequence, is_first: true })
    }

    pub(super) fn next(&mut self) -> Cut {
        let codec = &self.stream.codec;
        let packets: Vec<&[u8]> = self.packets.iter().map(|packet| &packet[..]).collect();
        let before = packets.first().and_then(|packet| codec.block(packet)).filter(|_| !self.is_first);
        self.is_first = false;
        let samples = codec.units_of(&packets, before);
        self.granule += samples;
        let page = Page::of(self.granule, self.stream.serial, self.sequence, &packets);
        self.sequence = self.sequence.wrapping_add(1);
        let duration_us = codec.us_of(samples).and_then(|us| u32::try_from(us).ok()).unwrap_or(0);
        Cut { kind: FrameKind::Join, duration_us, data: page.data }
    }
}
