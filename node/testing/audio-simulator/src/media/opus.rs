//! Opus in Ogg (RFC 7845). The mark is the payload of a CELT frame, in which any bytes are valid.

use crc::{Algorithm, CRC_32_CKSUM, Crc};

use super::{Decoded, Decoder, Encoder, mark, read_mark};

pub(super) const PACKET_MS: u64 = 20;
const PACKET_SAMPLES: u64 = 48 * PACKET_MS;
/// 96 kbit/s.
const PACKET_BYTES: usize = 240;
/// One full-band CELT frame of 20 ms, in stereo.
const TABLE_OF_CONTENTS: u8 = 0xfc;
const HEAD: &[u8] = b"OpusHead\x01\x02\x38\x01\x80\xbb\0\0\0\0\0";
const TAGS: &[u8] = b"OpusTags\x03\0\0\0sim\0\0\0\0";
const PAGE_HEADER_BYTES: usize = 27;
const BEGINS_STREAM: u8 = 2;
const ENDS_STREAM: u8 = 4;
static CHECKSUM: Crc<u32> = Crc::<u32>::new(&Algorithm { xorout: 0, ..CRC_32_CKSUM });

pub(super) struct OpusEncoder {
    serial: u32,
    packets_per_page: u64,
    pages: u32,
    packets: u64,
    pending: Vec<Vec<u8>>,
}

impl OpusEncoder {
    pub(super) fn new(serial: u32, packets_per_page: u64) -> Self {
        Self { serial, packets_per_page, pages: 0, packets: 0, pending: Vec::new() }
    }

    /// One logical stream with these packets.
    pub(super) fn file(mut self, packets: &[Vec<u8>]) -> Vec<u8> {
        let mut bytes = self.headers();
        for page in packets.chunks(self.packets_per_page as usize) {
            self.packets += page.len() as u64;
            bytes.extend(self.page(page));
        }
        bytes
    }

    fn headers(&mut self) -> Vec<u8> {
        [self.page(&[HEAD.to_vec()]), self.page(&[TAGS.to_vec()])].concat()
    }

    fn page(&mut self, packets: &[Vec<u8>]) -> Vec<u8> {
        let mut page = vec![b'O', b'g', b'g', b'S', 0, if self.pages == 0 { BEGINS_STREAM } else { 0 }];
        page.extend((self.packets * PACKET_SAMPLES).to_le_bytes());
        page.extend([self.serial, self.pages, 0].into_iter().flat_map(u32::to_le_bytes));
        let lacing = |length: usize| std::iter::repeat_n(u8::MAX, length / 255).chain([(length % 255) as u8]);
        let lacing = Vec::from_iter(packets.iter().flat_map(|packet| lacing(packet.len())));
        page.push(lacing.len() as u8);
        page.extend(lacing);
        page.extend(packets.concat());
        let checksum = CHECKSUM.checksum(&page);
        page[22..26].copy_from_slice(&checksum.to_le_bytes());
        self.pages += 1;
        page
    }
}

impl Encoder for OpusEncoder {
    fn encode(&mut self, letter: char, number: u64) -> Vec<u8> {
        let mut bytes = if self.pages == 0 { self.headers() } else { Vec::new() };
        let mut packet = [&[TABLE_OF_CONTENTS][..], &mark(letter, number)].concat();
        packet.resize(PACKET_BYTES, b'U');
        self.pending.push(packet);
        self.packets += 1;
        if self.packets.is_multiple_of(self.packets_per_page) {
            let packets = std::mem::take(&mut self.pending);
            bytes.extend(self.page(&packets));
        }
        bytes
    }
}

/// Accepts what ffmpeg accepts: pages of the newest logical stream, after its headers and before its end.
#[derive(Default)]
pub(super) struct OpusDecoder {
    /// The serial number of the open logical stream.
    serial: Option<u32>,
    granule: u64,
    packet: Vec<u8>,
}

impl OpusDecoder {
    fn page(&mut self, page: &mut [u8], found: &mut Vec<Decoded>) -> Result<(), &'static str> {
        let word = |at: usize| u32::from_le_bytes([page[at], page[at + 1], page[at + 2], page[at + 3]]);
        let (flags, granule, serial, checksum) =
            (page[5], u64::from(word(10)) << 32 | u64::from(word(6)), word(14), word(22));
        page[22..26].fill(0);
        if CHECKSUM.checksum(page) != checksum {
            return Err("an Ogg page with a wrong checksum");
        }
        if flags & BEGINS_STREAM != 0 {
            *self = Self { serial: Some(serial), ..Self::default() };
        }
        if self.serial != Some(serial) {
            return Err("a page of an Ogg stream whose headers are missing, or which has ended");
        }
        self.serial.take_if(|_| flags & ENDS_STREAM != 0);
        let (lacing, mut body) = page[PAGE_HEADER_BYTES..].split_at(page[26].into());
        for length in lacing {
            self.packet.extend(body.split_off(..usize::from(*length)).unwrap_or_default());
            if *length < u8::MAX {
                found.extend(read_packet(&std::mem::take(&mut self.packet)));
            }
        }
        if granule != u64::MAX && granule < std::mem::replace(&mut self.granule, granule) {
            return Err("an Ogg page whose time goes back");
        }
        Ok(())
    }
}

fn read_packet(packet: &[u8]) -> Option<Decoded> {
    if packet.starts_with(b"OpusTags") {
        let at = packet.windows(6).position(|name| name.eq_ignore_ascii_case(b"TITLE="));
        let title = at.and_then(|at| packet.get(at + 6..at + usize::from(packet[at - 4]))).unwrap_or_default();
        return Some(Decoded::Title(String::from_utf8_lossy(title).into_owned()));
    }
    (!packet.starts_with(b"OpusHead")).then_some(Decoded::Frame(read_mark(packet.get(1..)?), packet.to_vec()))
}

impl Decoder for OpusDecoder {
    fn decode(&mut self, bytes: &mut Vec<u8>) -> Vec<Decoded> {
        let (mut found, mut at) = (Vec::new(), 0);
        while let Some(count) = bytes.get(at + PAGE_HEADER_BYTES - 1) {
            if !bytes[at..].starts_with(b"OggS") {
                found.push(Decoded::Error("bytes that are no Ogg page".into()));
                at = bytes.len();
                break;
            }
            let body_at = at + PAGE_HEADER_BYTES + usize::from(*count);
            let Some(lacing) = bytes.get(at + PAGE_HEADER_BYTES..body_at) else { break };
            let end = body_at + lacing.iter().map(|length| usize::from(*length)).sum::<usize>();
            let Some(page) = bytes.get_mut(at..end) else { break };
            if let Err(error) = self.page(page, &mut found) {
                found.push(Decoded::Error(error.into()));
            }
            at = end;
        }
        bytes.drain(..at);
        found
    }
}
