//! Reads the elementary streams of another station's HLS segments.

use mpeg2ts_reader::{
    packet::Packet,
    pes::{PesContents, PesHeader},
};

use super::{
    packet::PACKET_BYTES,
    programme::{Checksums, Stream, TableReader},
};
use crate::sniff::{TS_CONFIRMING_PACKETS, ts_packets};

/// How far into a segment the first packet may start. Some CDNs put an image header in front.
const PREFIX_BYTES_MAX: usize = 1024;

/// What a transport packet contains.
#[derive(Debug)]
pub enum Item<'a> {
    /// The streams of the first programme, in the order of its table.
    Streams(Vec<Stream>),
    /// A part of an elementary stream.
    Data {
        /// The stream's packet identifier.
        pid: u16,
        /// Whether a PES packet starts here.
        is_start: bool,
        /// The data, without the PES header.
        bytes: &'a [u8],
    },
}

/// Reads consecutive segments. It does not wait for whole PES packets, because a segment may end within one.
#[derive(Debug, Default)]
pub struct Reader(TableReader);

impl Reader {
    /// Returns `segment` from its first packet on, or `None` if it is not a transport stream.
    #[must_use]
    pub fn find_packets(segment: &[u8]) -> Option<&[u8]> {
        let is_aligned = |rest: &&[u8]| rest.len() >= 2 * PACKET_BYTES && ts_packets(rest, TS_CONFIRMING_PACKETS) > 0;
        (0..=PREFIX_BYTES_MAX).filter_map(|at| segment.get(at..)).find(is_aligned)
    }

    /// Takes packets from `data` until one contains an item. Junk and malformed packets are skipped.
    pub fn next_item<'a>(&mut self, data: &mut &'a [u8]) -> Option<Item<'a>> {
        loop {
            let packet = Packet::try_new(data.get(..PACKET_BYTES)?);
            *data = &data[if packet.is_some() { PACKET_BYTES } else { 1 }..];
            if let Some(item) = packet.and_then(|packet| self.read(&packet)) {
                return Some(item);
            }
        }
    }

    fn read<'a>(&mut self, packet: &Packet<'a>) -> Option<Item<'a>> {
        if let Some(programme) = self.0.push(packet, Checksums::Ignore) {
            return Some(Item::Streams(programme.streams));
        }
        let (is_start, mut bytes) = (packet.payload_unit_start_indicator(), packet.payload()?);
        if is_start {
            let PesContents::Parsed(contents) = PesHeader::from_bytes(bytes)?.contents() else { return None };
            bytes = contents?.payload();
        }
        Some(Item::Data { pid: packet.pid().into(), is_start, bytes })
    }
}
