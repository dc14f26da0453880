//! Moves the pages of one logical Ogg stream to another serial, page sequence and time, without copying their audio.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{checksum::Polynomial, retimer::StreamEnd};
use crate::ogg::{Page, PageFields, Stream, only_stream, packet_heads, pages};

/// The difference between a stream's pages and the pages that one listener receives.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct OggShift {
    serial_in: u32,
    serial_out: u32,
    sequence: u32,
    granule: i64,
}

impl OggShift {
    /// Creates a shift that renumbers the pages of one Ogg stream so that they fit into another. `from` and `to` are
    /// the headers of the two streams.
    pub(super) fn between_headers(from: &Bytes, to: &Bytes) -> Option<Self> {
        let (from, to) = (only_stream(from)?, only_stream(to)?);
        let sequence = to.sequence.wrapping_sub(from.sequence);
        Some(Self { serial_in: from.serial, serial_out: to.serial, sequence, granule: 0 })
    }

    /// Creates a shift that makes `audio` continue directly after `end`. `stream` is the logical stream that `audio`
    /// belongs to.
    pub(super) fn continuing(stream: &Stream, end: StreamEnd, audio: &Bytes) -> Option<Self> {
        let pages = pages(audio);
        let own: Vec<_> = pages.iter().filter(|page| page.marks.serial == stream.serial).collect();
        let (at, granule) = own.iter().enumerate().find_map(|(at, page)| Some((at, page.granule()?)))?;
        let samples = stream.codec.units_of(&packet_heads(own.iter().take(at + 1).copied()), end.block);
        Some(Self {
            serial_in: stream.serial,
            serial_out: stream.serial,
            sequence: end.sequence.wrapping_add(1).wrapping_sub(own.first()?.marks.sequence),
            granule: end.time.saturating_add(samples).saturating_sub(granule),
        })
    }

    /// Converts `end`, the time and page number at which the input stream ends, into the corresponding values of the
    /// output stream.
    pub(super) fn end(self, end: StreamEnd) -> StreamEnd {
        StreamEnd {
            time: end.time.saturating_add(self.granule),
            sequence: end.sequence.wrapping_add(self.sequence),
            ..end
        }
    }

    /// An empty page that ends the output stream after `end`.
    pub(super) fn last_page(self, end: StreamEnd) -> Bytes {
        let page = Page::of(end.time, self.serial_out, end.sequence.wrapping_add(1), &[]);
        page.with(PageFields { eos: true, ..page.marks })
    }

    /// Shifts the complete pages in `audio`. Also returns whether a new logical stream begins in these pages. The pages
    /// of that new stream are not shifted.
    pub(super) fn apply(self, audio: &Bytes) -> (Vec<Bytes>, bool) {
        let (mut slices, mut done, mut has_new_chain) = (Vec::new(), 0, false);
        for page in pages(audio) {
            if page.marks.bos {
                has_new_chain = true;
                break;
            }
            done += page.data.len();
            match self.page(&page) {
                Some(shifted) => slices.extend(shifted),
                None => slices.push(page.data),
            }
        }
        slices.push(audio.slice(done..));
        (slices, has_new_chain)
    }

    /// Shifts one page, and returns its new header and its body. Returns `None` for a page of another stream.
    fn page(self, page: &Page) -> Option<[Bytes; 2]> {
        if page.marks.serial != self.serial_in {
            return None;
        }
        let marks = PageFields {
            granule: page.granule().map_or(page.marks.granule, |granule| granule.saturating_add(self.granule).max(0)),
            serial: self.serial_out,
            sequence: page.marks.sequence.wrapping_add(self.sequence),
            ..page.marks
        };
        page.with_shared_body(marks, |change, bytes| Polynomial::OGG.carry(change, bytes))
    }
}
