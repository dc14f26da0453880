//! Maps the pages of one logical Ogg stream from the source's numbering to the log's.

use autoradio_text::Title;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    Cut, FrameKind,
    ogg::{Codec, Page, PageFields, Stream, packet_heads},
};

/// Duration of the first audio page of a new logical stream, in microseconds. In tests where that page held only one
/// packet, VLC 3.0 reset its clock and dropped a second of audio about half of the time.
const OPENING_US: i64 = 150_000;

/// The rewriting state of one logical stream.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct LogicalStream {
    /// The headers that the source sent most recently.
    stream: Stream,
    pub(super) serial_in: u32,
    pub(super) serial_out: u32,
    /// Added to the source's page sequence numbers, and set by the first page. Gaps in the source's numbering are
    /// preserved.
    sequence_offset: Option<u32>,
    /// The sequence number of the next output page.
    next_sequence: u32,
    /// The granule position of the last output page.
    end: Option<i64>,
    /// For Vorbis, the block size of the last output packet.
    last_block: Option<u32>,
    /// Added to the source's granule positions, in samples or video frames. Set by the first granule position.
    offset: Option<i64>,
    /// Start of the source's first packet, in samples or video frames.
    start: Option<i64>,
    /// For a chain with several logical streams: the output time at which all streams continue. `origin_us` is the
    /// matching time on the source's timeline.
    common_end_us: Option<i64>,
    origin_us: Option<i64>,
}

impl LogicalStream {
    /// Creates the state for a logical stream whose headers listeners receive, or have already received.
    pub(super) fn begin(serial_out: u32, stream: Stream) -> Self {
        Self {
            serial_in: stream.serial,
            serial_out,
            sequence_offset: Some(0),
            next_sequence: stream.sequence.wrapping_add(1),
            end: None,
            last_block: None,
            offset: Some(0),
            start: None,
            common_end_us: None,
            origin_us: None,
            stream,
        }
    }

    /// Whether the stream is a Skeleton index, which has no audio to continue.
    pub(super) fn is_index(&self) -> bool {
        self.stream.codec == Codec::Skeleton
    }

    /// Whether a decoder of this stream can continue with the packets of `stream`.
    pub(super) fn continues(&self, stream: &Stream, with_comments: bool) -> bool {
        let setup = self.stream.setup();
        setup.is_some() && setup == stream.setup() && (!with_comments || self.stream.comments() == stream.comments())
    }

    /// Returns the state for continuing this output stream with `stream` as its input.
    pub(super) fn continue_with(&self, stream: &Stream) -> Self {
        Self {
            serial_in: stream.serial,
            sequence_offset: None,
            offset: None,
            start: None,
            common_end_us: None,
            origin_us: None,
            stream: stream.clone(),
            ..self.clone()
        }
    }

    /// Restarts the output as a new stream with this title, and returns its header pages.
    pub(super) fn retitle(&mut self, title: &Title, serial_out: u32) -> Option<Vec<Bytes>> {
        let pages = self.stream.retitled(title, serial_out)?;
        (self.serial_out, self.sequence_offset, self.next_sequence) = (serial_out, None, pages.len() as u32);
        self.restart_time();
        Some(pages)
    }

    /// Makes the next page's audio start at time 0.
    pub(super) fn restart_time(&mut self) {
        (self.end, self.last_block, self.offset, self.start) = (None, None, None, None);
    }

    /// Splits the first audio page so that the chain starts with a short page. VLC is silent for the duration of a
    /// chain's first page.
    pub(super) fn split_first_page(&mut self, page: &Page) -> Option<[Page; 2]> {
        if self.end.is_some() || page.marks.serial != self.serial_in || page.marks.eos {
            return None;
        }
        let (codec, heads) = (&self.stream.codec, packet_heads(std::iter::once(page)));
        let min_units = codec.units_in(OPENING_US)?;
        let packets = (1..heads.len()).find(|packets| codec.units_of(&heads[..*packets], None) >= min_units)?;
        let (first, rest) = heads.split_at_checked(packets)?;
        let rest_units = codec.units_of(rest, codec.block(first.last()?));
        let granule = page.granule()?.checked_sub(rest_units)?;
        let two =
            page.split(packets, granule).filter(|_| codec.is_audio() && granule >= codec.units_of(first, None))?;
        self.sequence_offset = None;
        Some(two)
    }

    /// Builds an empty EOS page. Returns `None` if the stream has had no audio.
    pub(super) fn last_page(&self) -> Option<Cut> {
        let page = Page::of(self.end?, self.serial_out, self.next_sequence, &[]);
        Some(Cut { kind: FrameKind::Continue, duration_us: 0, data: page.with(PageFields { eos: true, ..page.marks }) })
    }

    fn end_units(&self) -> i64 {
        self.end.map_or(0, |end| self.stream.codec.units(end))
    }

    /// Makes all streams continue from the end of the longest one, to keep audio and video in sync.
    pub(super) fn align(lanes: &mut [Self]) {
        let ends = lanes.iter().filter_map(|lane| lane.stream.codec.us_of(lane.end_units()));
        let common_end_us = ends.max().filter(|_| lanes.len() > 1);
        lanes.iter_mut().for_each(|lane| lane.common_end_us = common_end_us);
    }

    /// Updates the stream's end from its pages in the log.
    pub(super) fn observe(&mut self, pages: &[&Page]) {
        if let Some(last) = pages.last() {
            self.next_sequence = last.marks.sequence.wrapping_add(1);
        }
        self.end = pages.iter().rev().find_map(|page| page.granule()).or(self.end);
        let block = |head: &&[u8]| self.stream.codec.block(head);
        self.last_block = packet_heads(pages.iter().copied()).last().and_then(block).or(self.last_block);
    }

    /// Computes the source's start time: its first granule position minus the duration of the packets up to it.
    pub(super) fn start(&mut self, pages: &[&Page]) {
        let Some(at) = pages.iter().position(|page| page.granule().is_some()) else { return };
        if self.offset.is_some() || self.start.is_some() {
            return;
        }
        let codec = &self.stream.codec;
        let heads = packet_heads(pages.iter().take(at + 1).copied());
        let units = pages.get(at).and_then(|page| page.granule()).map_or(0, |granule| codec.units(granule));
        // If the packets last longer than the granule position, the page trims samples and the stream starts at 0.
        let start = units.saturating_sub(codec.units_of(&heads, None)).max(0);
        // Count the extra samples of the first Vorbis packet. At the start of a stream that packet yields no samples,
        // but after a splice it overlaps the previous packet and yields some.
        let overlap = heads.get(..1).map_or(0, |first| codec.units_of(first, self.last_block));
        let extra = if codec.block(&[]).is_some() { overlap } else { 0 };
        self.start = Some(start.saturating_sub(extra));
    }

    /// The source's start time on its own timeline, or `None` if not yet known.
    pub(super) fn start_us(&self) -> Option<i64> {
        self.start.and_then(|start| self.stream.codec.us_of(start))
    }

    /// Computes the granule offset as soon as the source's start time is known. `origin_us` is the time on the source's
    /// timeline that maps to `common_end_us` in the output. Only its first value counts.
    pub(super) fn compute_offset(&mut self, origin_us: Option<i64>) {
        self.origin_us = self.origin_us.or(origin_us);
        let (None, Some(start)) = (self.offset, self.start) else { return };
        let codec = &self.stream.codec;
        let own = self.end_units().saturating_sub(start);
        let together = self
            .common_end_us
            .zip(self.origin_us)
            .and_then(|(end, origin)| Some(codec.units_in(end)?.saturating_sub(codec.units_in(origin)?)));
        // Never continue before this stream's own end, because time must not go backwards.
        self.offset = Some(together.map_or(own, |together| together.max(own)));
    }

    /// Rewrites a header page for output.
    pub(super) fn header_page(&self, page: &Page) -> Bytes {
        let eos = page.marks.eos && self.is_index();
        page.with(PageFields { serial: self.serial_out, eos, ..page.marks })
    }

    /// Rewrites an audio page for output.
    pub(super) fn page(&mut self, page: &Page) -> Bytes {
        let offset = self.next_sequence.wrapping_sub(page.marks.sequence);
        let sequence = page.marks.sequence.wrapping_add(*self.sequence_offset.get_or_insert(offset));
        let granule = page.granule().map_or(page.marks.granule, |granule| self.granule(page, granule));
        let marks = PageFields { bos: false, eos: false, granule, serial: self.serial_out, sequence };
        let data = page.with(marks);
        self.observe(&[&Page { marks, ..page.clone() }]);
        data
    }

    fn granule(&self, page: &Page, granule: i64) -> i64 {
        let codec = &self.stream.codec;
        let out = codec.shifted(granule, self.offset.unwrap_or(0));
        let Some(end) = self.end.filter(|_| page.marks.eos) else { return out };
        // The granule position of an end-of-stream page may trim the last samples. The flag is cleared in the output,
        // so decoders play those samples and they must be counted.
        let full =
            codec.units(end).saturating_add(codec.units_of(&packet_heads(std::iter::once(page)), self.last_block));
        codec.shifted(out, full.saturating_sub(codec.units(out)).max(0))
    }
}
