//! Ogg pages (RFC 3533 §6).

use bytes::Bytes;
use crc::{Algorithm, CRC_32_CKSUM, Crc};
use serde::{Deserialize, Serialize};

/// The checksum of a page: polynomial `0x04c11db7`, initial value 0, no reflection and no final inversion.
pub(crate) const CRC_32_OGG: Algorithm<u32> = Algorithm { xorout: 0, check: 0x89a1_897f, residue: 0, ..CRC_32_CKSUM };
static CRC: Crc<u32> = Crc::<u32>::new(&CRC_32_OGG);

const CAPTURE: &[u8] = b"OggS";
/// Bytes of a page before its segment table.
const HEAD_BYTES: usize = 27;
const AT_FLAGS: usize = 5;
const AT_GRANULE: usize = 6;
const AT_SERIAL: usize = 14;
const AT_SEQUENCE: usize = 18;
const AT_CRC: usize = 22;
const AT_SEGMENTS: usize = 26;
/// A segment of this length means that its packet continues in the next segment.
const LACING_OPEN: u8 = 255;

const CONTINUED: u8 = 1;
const BOS: u8 = 2;
const EOS: u8 = 4;

/// The result of looking for a page at the start of a buffer.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum PageMatch {
    /// A complete page of this length.
    Page(usize),
    /// This many bytes that belong to no page. Never 0.
    Junk(usize),
    /// A possible page that needs more bytes.
    Incomplete,
}

/// The header fields that can change when a page is rewritten.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PageFields {
    pub(crate) bos: bool,
    pub(crate) eos: bool,
    /// The raw granule position, which is -1 if no packet ends on the page.
    pub(crate) granule: i64,
    pub(crate) serial: u32,
    pub(crate) sequence: u32,
}

/// A complete page. Its length has been checked against its segment table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Page {
    pub(crate) data: Bytes,
    pub(crate) continued: bool,
    pub(crate) marks: PageFields,
}

/// The part of a packet that is on one page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PacketPart<'a> {
    pub(crate) data: &'a [u8],
    /// The packet starts here.
    pub(crate) starts: bool,
    /// Whether the packet ends on this page.
    pub(crate) ends: bool,
}

fn field<const N: usize>(data: &[u8], at: usize) -> Option<[u8; N]> {
    data.get(at..at + N)?.try_into().ok()
}

/// Computes the length of the page at the start of `data`. Returns `None` if the segment table is incomplete.
fn measure(data: &[u8]) -> Option<usize> {
    let segments = usize::from(*data.get(AT_SEGMENTS)?);
    let table = data.get(HEAD_BYTES..HEAD_BYTES + segments)?;
    let body: usize = table.iter().map(|lacing| usize::from(*lacing)).sum();
    Some(HEAD_BYTES + segments + body)
}

fn checksum(page: &[u8]) -> Option<u32> {
    let mut digest = CRC.digest();
    digest.update(page.get(..AT_CRC)?);
    digest.update(&[0; 4]);
    digest.update(page.get(AT_SEGMENTS..)?);
    Some(digest.finalize())
}

/// A page's serial number and sequence number, as one value.
pub(crate) fn page_id(page: &[u8]) -> Option<u64> {
    field(page, AT_SERIAL).map(u64::from_le_bytes)
}

/// Looks for a page at the start of `data`. A page with a wrong checksum counts as junk up to the next capture pattern.
pub(crate) fn find(data: &[u8]) -> PageMatch {
    let version = data.get(CAPTURE.len());
    if !starts_page(data) || version.is_some_and(|version| *version != 0) {
        return PageMatch::Junk(junk(data));
    }
    let Some(len) = measure(data) else { return PageMatch::Incomplete };
    let Some(page) = data.get(..len) else { return PageMatch::Incomplete };
    if checksum(page) == field(page, AT_CRC).map(u32::from_le_bytes) {
        PageMatch::Page(len)
    } else {
        PageMatch::Junk(junk(data))
    }
}

/// Returns the offset of the next possible page start after the first byte.
fn junk(data: &[u8]) -> usize {
    (1..data.len()).find(|at| data.get(*at..).is_some_and(starts_page)).unwrap_or(data.len())
}

fn starts_page(data: &[u8]) -> bool {
    let len = data.len().min(CAPTURE.len());
    data.get(..len) == CAPTURE.get(..len)
}

impl Page {
    /// Parses `data` as exactly one page.
    pub(crate) fn new(data: Bytes) -> Option<Self> {
        if measure(&data)? != data.len() || !data.starts_with(CAPTURE) {
            return None;
        }
        let flags = *data.get(AT_FLAGS)?;
        let marks = PageFields {
            bos: flags & BOS != 0,
            eos: flags & EOS != 0,
            granule: i64::from_le_bytes(field(&data, AT_GRANULE)?),
            serial: u32::from_le_bytes(field(&data, AT_SERIAL)?),
            sequence: u32::from_le_bytes(field(&data, AT_SEQUENCE)?),
        };
        Some(Self { continued: flags & CONTINUED != 0, marks, data })
    }

    /// Builds a page from complete packets, which must fit into 255 segments.
    pub(crate) fn of(granule: i64, serial: u32, sequence: u32, packets: &[&[u8]]) -> Self {
        let lacing: Vec<u8> = packets
            .iter()
            .flat_map(|packet| {
                let rest = u8::try_from(packet.len() % usize::from(LACING_OPEN)).unwrap_or(0);
                std::iter::repeat_n(LACING_OPEN, packet.len() / usize::from(LACING_OPEN)).chain([rest])
            })
            .collect();
        Self::laced(false, PageFields { bos: false, eos: false, granule, serial, sequence }, &lacing, packets)
    }

    /// Builds a page from lacing values and the bytes that they describe.
    pub(crate) fn laced(continued: bool, marks: PageFields, lacing: &[u8], body: &[&[u8]]) -> Self {
        let segments = u8::try_from(lacing.len()).unwrap_or(u8::MAX);
        let head: [&[u8]; 4] = [CAPTURE, &[0; AT_SEGMENTS - CAPTURE.len()], &[segments], lacing];
        Self { data: with_fields([&head[..], body].concat().concat(), continued, marks), continued, marks }
    }

    /// The granule position, or `None` if it is negative. -1 means that no packet ends on the page.
    pub(crate) fn granule(&self) -> Option<i64> {
        Some(self.marks.granule).filter(|granule| *granule >= 0)
    }

    fn lacing(&self) -> &[u8] {
        let segments = self.data.get(AT_SEGMENTS).map_or(0, |count| usize::from(*count));
        self.data.get(HEAD_BYTES..HEAD_BYTES + segments).unwrap_or(&[])
    }

    /// Whether the last packet continues on the next page.
    pub(crate) fn ends_mid_packet(&self) -> bool {
        self.lacing().last() == Some(&LACING_OPEN)
    }

    /// The packets and the parts of packets on the page.
    pub(crate) fn packet_parts(&self) -> Vec<PacketPart<'_>> {
        let lacing = self.lacing();
        let mut body = self.data.get(HEAD_BYTES + lacing.len()..).unwrap_or(&[]);
        let (mut packet_parts, mut len, mut starts) = (Vec::new(), 0, !self.continued);
        for (index, segment) in lacing.iter().enumerate() {
            len += usize::from(*segment);
            let ends = *segment != LACING_OPEN;
            if ends || index + 1 == lacing.len() {
                let (data, rest) = body.split_at_checked(len).unwrap_or((body, &[]));
                packet_parts.push(PacketPart { data, starts, ends });
                (body, len, starts) = (rest, 0, true);
            }
        }
        packet_parts
    }

    /// Splits the page after `packets` packets. The first half gets `granule` and the previous sequence number, and the
    /// second half keeps this page's number. Returns `None` unless a packet ends on each half.
    pub(crate) fn split(&self, packets: usize, granule: i64) -> Option<[Self; 2]> {
        let lacing = self.lacing();
        let mut ends = (1..).zip(lacing).filter(|(_, segment)| **segment != LACING_OPEN).map(|(end, _)| end);
        let (at, _) = ends.nth(packets.checked_sub(1)?).zip(ends.next())?;
        let (before, after) = lacing.split_at_checked(at)?;
        let before_bytes = before.iter().map(|segment| usize::from(*segment)).sum();
        let bodies = self.data.get(HEAD_BYTES + lacing.len()..)?.split_at_checked(before_bytes)?;
        let first = PageFields { eos: false, granule, sequence: self.marks.sequence.wrapping_sub(1), ..self.marks };
        Some([
            Self::laced(self.continued, first, before, &[bodies.0]),
            Self::laced(false, PageFields { bos: false, ..self.marks }, after, &[bodies.1]),
        ])
    }

    /// Returns the page with another granule position, serial and sequence number, as a new header and the unchanged
    /// rest. The callback `patch` receives the XOR of the old and new header checksums, and the length of the rest.
    /// `patch` must return the XOR of the old and new page checksums.
    pub(crate) fn with_shared_body(&self, marks: PageFields, patch: impl Fn(u32, usize) -> u32) -> Option<[Bytes; 2]> {
        let old = self.data.get(..AT_CRC)?;
        let (granule, serial, sequence) =
            (marks.granule.to_le_bytes(), marks.serial.to_le_bytes(), marks.sequence.to_le_bytes());
        let mut head = [old.get(..AT_GRANULE)?, &granule, &serial, &sequence].concat();
        let change = patch(CRC.checksum(old) ^ CRC.checksum(&head), self.data.len() - AT_CRC);
        head.extend((u32::from_le_bytes(field(&self.data, AT_CRC)?) ^ change).to_le_bytes());
        Some([head.into(), self.data.slice(AT_SEGMENTS..)])
    }

    /// Returns the page's bytes with new header fields and checksum. Does not copy if the fields are unchanged.
    pub(crate) fn with(&self, marks: PageFields) -> Bytes {
        if marks == self.marks { self.data.clone() } else { with_fields(self.data.to_vec(), self.continued, marks) }
    }
}

/// Writes the header fields and the checksum into a complete page.
fn with_fields(mut page: Vec<u8>, continued: bool, marks: PageFields) -> Bytes {
    page[AT_FLAGS] = u8::from(continued) * CONTINUED + u8::from(marks.bos) * BOS + u8::from(marks.eos) * EOS;
    page[AT_GRANULE..AT_SERIAL].copy_from_slice(&marks.granule.to_le_bytes());
    page[AT_SERIAL..AT_SEQUENCE].copy_from_slice(&marks.serial.to_le_bytes());
    page[AT_SEQUENCE..AT_CRC].copy_from_slice(&marks.sequence.to_le_bytes());
    let crc = checksum(&page).expect("a page has a complete header");
    page[AT_CRC..AT_SEGMENTS].copy_from_slice(&crc.to_le_bytes());
    page.into()
}

/// Concatenates the bytes of pages. A single page is not copied.
pub(crate) fn joined(mut pages: Vec<Bytes>) -> Bytes {
    if pages.len() == 1 { pages.pop().unwrap_or_default() } else { pages.concat().into() }
}

/// Parses the pages of a frame, stopping at the first invalid one.
pub(crate) fn pages(data: &Bytes) -> Vec<Page> {
    let (mut pages, mut rest) = (Vec::new(), data.clone());
    while let Some(page) = measure(&rest).filter(|len| *len <= rest.len()).and_then(|len| Page::new(rest.split_to(len)))
    {
        pages.push(page);
    }
    pages
}

/// Returns the first bytes of each packet that ends on `pages`, which are enough to compute the packet's duration. The
/// slice is empty for a packet that starts before `pages`.
pub(crate) fn packet_heads<'a>(pages: impl Iterator<Item = &'a Page>) -> Vec<&'a [u8]> {
    let (mut heads, mut head): (Vec<&[u8]>, &[u8]) = (Vec::new(), &[]);
    for part in pages.flat_map(Page::packet_parts) {
        if part.starts {
            head = part.data;
        }
        if part.ends {
            heads.push(std::mem::take(&mut head));
        }
    }
    heads
}

/// Returns the complete packets of one logical stream in a frame.
pub(crate) fn packets(data: &Bytes, serial: u32) -> Vec<Bytes> {
    let (mut packets, mut partial) = (Vec::new(), None::<Vec<u8>>);
    for page in pages(data).iter().filter(|page| page.marks.serial == serial) {
        for part in page.packet_parts() {
            match (part.starts, part.ends, partial.take()) {
                (true, true, _) => packets.push(page.data.slice_ref(part.data)),
                (true, false, _) => partial = Some(part.data.to_vec()),
                (false, ends, Some(mut packet)) => {
                    packet.extend_from_slice(part.data);
                    if ends { packets.push(packet.into()) } else { partial = Some(packet) }
                }
                (false, _, None) => {}
            }
        }
    }
    packets
}
