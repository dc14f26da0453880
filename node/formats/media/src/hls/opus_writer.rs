//! Wraps Opus packets in Ogg pages (RFC 7845). HLS carries Opus in MP4 or MPEG-TS, but a mount needs Ogg.

use crate::ogg::{Codec, Page, PageFields};

/// A comment header with no vendor and no comments.
const NO_TAGS: &[u8] = b"OpusTags\0\0\0\0\0\0\0\0";
/// A page ends after this many samples (200 ms), because listeners can only join between pages.
const PAGE_SAMPLES: i64 = 9_600;
/// The number of lacing values that a page can hold. Each value covers 255 bytes.
const LACING_MAX: usize = 255;

/// Writes one logical Ogg stream.
#[derive(Debug)]
pub struct OpusWriter {
    codec: Codec,
    serial: u32,
    sequence: u32,
    granule: i64,
}

impl OpusWriter {
    /// Starts a stream with the identification header `head`, and appends its header pages to `out`.
    pub fn start(head: &[u8], serial: u32, out: &mut Vec<u8>) -> Self {
        let first = Page::of(0, serial, 0, &[head]);
        out.extend_from_slice(&first.with(PageFields { bos: true, ..first.marks }));
        out.extend_from_slice(&Page::of(0, serial, 1, &[NO_TAGS]).data);
        Self { codec: Codec::of(head), serial, sequence: 2, granule: 0 }
    }

    /// Appends pages with these packets to `out`. Packets that are too large for a page are invalid and are dropped.
    pub fn write(&mut self, packets: &[&[u8]], out: &mut Vec<u8>) {
        let lacing_of = |packet: &[u8]| packet.len() / 255 + 1;
        let mut packets = packets.iter().copied().filter(|packet| lacing_of(packet) <= LACING_MAX).peekable();
        while packets.peek().is_some() {
            let (mut page, mut lacing, mut samples) = (Vec::new(), 0, 0);
            while let Some(packet) =
                packets.next_if(|it| samples < PAGE_SAMPLES && lacing + lacing_of(it) <= LACING_MAX)
            {
                lacing += lacing_of(packet);
                samples += self.codec.units_of(&[packet], None);
                page.push(packet);
            }
            self.granule += samples;
            out.extend_from_slice(&Page::of(self.granule, self.serial, self.sequence, &page).data);
            self.sequence = self.sequence.wrapping_add(1);
        }
    }
}
