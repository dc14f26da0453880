//! Splits Ogg streams (RFC 3533) into frames: one for each chain's headers, then its audio pages.

mod chain;
mod codec;
mod comments;
mod modes;
mod page;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::VecDeque;

use autoradio_description::{Container, StreamDescription};
use autoradio_text::Title;
use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize};

use crate::{Cut, FrameKind};

pub(crate) use chain::{STREAMS_MAX, Stream, only_stream, streams};
pub(crate) use codec::Codec;
pub(crate) use comments::title_of;
pub(crate) use page::{CRC_32_OGG, Page, PageFields, joined, packet_heads, packets, page_id, pages};

use page::{PageMatch, find};

/// Maximum size of a chain's headers. Vorbis needs 4 KiB, and 1 MB of cover art takes 1.4 MB as a comment. Larger
/// headers are rebuilt without pictures, because every listener must download the headers before any audio.
const HEADER_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Maximum number of bytes dropped from oversized headers. Further header data counts as garbage. The value is FLAC's
/// size limit for a picture.
const OMITTED_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Limit on the pages (up to 64 KiB each) buffered until the packets that span them are complete. Enough for a 1 MiB
/// video key frame.
const HELD_PAGES_MAX: usize = 64;
const HELD_BYTES_MAX: usize = 1024 * 1024;

/// Splits an Ogg stream into frames.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct OggParser {
    buffer: BytesMut,
    skipped: u64,
    state: State,
    /// Header bytes of the current chain that were dropped for exceeding the limit.
    left_out: usize,
    title: Option<Title>,
    title_changed: bool,
}

#[derive(Debug, Default, Serialize, Deserialize)]
enum State {
    /// Waits for a BOS page.
    #[default]
    Idle,
    /// The parser is collecting the headers of an Ogg chain.
    Headers {
        streams: Vec<Stream>,
        data: BytesMut,
        bos_only: bool,
    },
    Audio(Audio),
}

/// The state of an Ogg chain (codec headers and the audio that follows) once all its headers have arrived.
#[derive(Debug, Serialize, Deserialize)]
struct Audio {
    streams: Vec<Stream>,
    /// Index of the stream that determines frame durations.
    main: Option<usize>,
    /// The main stream's time at the end of the last frame.
    end_us: Option<i64>,
    /// Pages buffered since the last point at which all packets were complete.
    held: VecDeque<Page>,
    held_bytes: usize,
    /// Serials of the streams whose last page ends within a packet.
    open: Vec<u32>,
}

impl Audio {
    fn new(streams: Vec<Stream>) -> Self {
        let video = streams.iter().position(|stream| matches!(stream.codec, Codec::Theora { .. }));
        let main = video.or_else(|| streams.iter().position(|stream| stream.codec.us_of(0).is_some()));
        Self { streams, main, end_us: None, held: VecDeque::new(), held_bytes: 0, open: Vec::new() }
    }

    fn has_video(&self) -> bool {
        self.main_stream().is_some_and(|stream| matches!(stream.codec, Codec::Theora { .. }))
    }

    fn main_stream(&self) -> Option<&Stream> {
        self.streams.get(self.main?)
    }

    /// Whether a listener can start at this page. For audio, the page must not start within a packet. For video, it
    /// must start with a key frame (Theora I §7.1: the second bit of the packet is clear).
    fn is_join_point(&self, page: &Page) -> bool {
        if page.continued {
            return false;
        }
        if !self.has_video() {
            return true;
        }
        let first = page.packet_parts().first().and_then(|part| part.data.first().copied());
        self.main_stream().is_some_and(|main| main.serial == page.marks.serial)
            && first.is_some_and(|first| first & 0xc0 == 0)
    }

    /// Adds a page, and appends any completed frames to `cuts`.
    fn push(&mut self, page: Page, cuts: &mut Vec<Cut>) {
        // A key frame starts a new frame even if other streams have incomplete packets.
        if self.has_video() && self.is_join_point(&page) {
            cuts.extend(self.cut());
        }
        let serial = page.marks.serial;
        self.open.retain(|open| *open != serial);
        if page.ends_mid_packet() && !page.marks.eos {
            self.open.push(serial);
        }
        self.held_bytes += page.data.len();
        self.held.push_back(page);
        if self.open.is_empty() || self.held.len() >= HELD_PAGES_MAX || self.held_bytes >= HELD_BYTES_MAX {
            cuts.extend(self.cut());
        }
    }

    /// Turns the buffered pages into a frame.
    fn cut(&mut self) -> Option<Cut> {
        let kind = if self.is_join_point(self.held.front()?) { FrameKind::Join } else { FrameKind::Continue };
        let duration_us = self.duration_us();
        let data = joined(self.held.drain(..).map(|page| page.data).collect());
        self.held_bytes = 0;
        Some(Cut { kind, duration_us, data })
    }

    /// Returns the main stream's play time in the buffered pages. Subtracting rounded timestamps keeps errors from
    /// accumulating.
    fn duration_us(&mut self) -> u32 {
        let Some(main) = self.main_stream() else { return 0 };
        let own = || self.held.iter().filter(|page| page.marks.serial == main.serial);
        let Some(granule) = own().filter_map(Page::granule).last() else { return 0 };
        let units = main.codec.units(granule);
        let Some(end_us) = main.codec.us_of(units) else { return 0 };
        // If the encoder was running before it connected, its timestamps do not start at 0. The first frame is
        // therefore measured by its packets.
        let started = || units.saturating_sub(main.codec.units_of(&packet_heads(own()), None)).max(0);
        let start_us = self.end_us.or_else(|| main.codec.us_of(started()));
        self.end_us = Some(end_us);
        start_us.map_or(0, |start_us| u32::try_from(end_us.saturating_sub(start_us)).unwrap_or(0))
    }
}

impl OggParser {
    /// Parses the next bytes and returns the frames that they complete.
    pub(crate) fn push(&mut self, bytes: &Bytes) -> Vec<Cut> {
        self.buffer.extend_from_slice(bytes);
        let mut cuts = Vec::new();
        loop {
            match find(&self.buffer) {
                PageMatch::Page(len) => {
                    let page = Page::new(self.buffer.split_to(len).freeze());
                    self.page(page.expect("find() has validated the page"), &mut cuts);
                }
                PageMatch::Junk(len) => {
                    self.skipped += len as u64;
                    drop(self.buffer.split_to(len));
                }
                PageMatch::Incomplete => return cuts,
            }
        }
    }

    /// Ends the stream. An incomplete packet is dropped, because decoders would treat the next source's data as the
    /// rest of that packet.
    pub(crate) fn finish(&mut self) -> Vec<Cut> {
        self.skipped += self.buffer.len() as u64;
        self.buffer.clear();
        self.discard_chain();
        Vec::new()
    }

    /// Discards the current chain and counts its buffered bytes as skipped.
    fn discard_chain(&mut self) {
        let held = match std::mem::take(&mut self.state) {
            State::Idle => 0,
            State::Headers { data, .. } => data.len(),
            State::Audio(audio) => audio.held_bytes,
        };
        self.skipped += held as u64;
        self.left_out = 0;
    }

    fn page(&mut self, page: Page, cuts: &mut Vec<Cut>) {
        if page.marks.bos {
            return self.begin(&page, cuts);
        }
        if let State::Headers { streams, .. } = &self.state
            && ends_headers(streams, &page)
        {
            self.complete(cuts);
        }
        let len = page.data.len();
        let serial = page.marks.serial;
        match &mut self.state {
            State::Headers { streams, data, bos_only } => {
                *bos_only = false;
                let Some(stream) = streams.iter_mut().find(|stream| stream.serial == serial) else {
                    self.skipped += len as u64;
                    return;
                };
                let good = stream.push_page(&page).is_ok();
                if data.len() <= HEADER_BYTES_MAX {
                    data.extend_from_slice(&page.data);
                } else if self.left_out > OMITTED_BYTES_MAX {
                    self.skipped += len as u64;
                } else {
                    self.left_out += len;
                }
                if !good {
                    self.discard_chain();
                } else if streams.iter().all(Stream::complete) {
                    self.complete(cuts);
                }
            }
            State::Audio(audio) if audio.streams.iter().any(|stream| stream.serial == serial) => audio.push(page, cuts),
            State::Audio(_) | State::Idle => self.skipped += len as u64,
        }
    }

    /// Handles a BOS page, which adds a stream to the chain being read or starts a new chain.
    fn begin(&mut self, page: &Page, cuts: &mut Vec<Cut>) {
        if let State::Headers { streams, data, bos_only: true } = &mut self.state
            && streams.iter().all(|stream| stream.serial != page.marks.serial)
        {
            if streams.len() >= STREAMS_MAX || data.len() + page.data.len() > HEADER_BYTES_MAX {
                self.skipped += page.data.len() as u64;
                return;
            }
            streams.push(Stream::new(page));
            data.extend_from_slice(&page.data);
            return;
        }
        if let State::Headers { streams, .. } = &self.state
            && streams.iter().all(|stream| stream.complete() || stream.open_ended())
        {
            self.complete(cuts);
        }
        self.discard_chain();
        let data = BytesMut::from(&page.data[..]);
        self.state = State::Headers { streams: vec![Stream::new(page)], data, bos_only: true };
    }

    /// Emits the completed headers as one frame and switches to reading audio.
    fn complete(&mut self, cuts: &mut Vec<Cut>) {
        let State::Headers { streams, data, .. } = std::mem::take(&mut self.state) else { return };
        let (title, len) = (streams.iter().find_map(Stream::title), data.len());
        let data = match &streams[..] {
            _ if len <= HEADER_BYTES_MAX => Some(data.freeze()),
            [only] => only.retitled(&title.clone().unwrap_or_default(), only.serial).map(|pages| pages.concat().into()),
            _ => None,
        };
        let Some(data) = data else {
            self.skipped += len as u64;
            return;
        };
        cuts.push(Cut { kind: FrameKind::Header, duration_us: 0, data });
        self.title_changed |= title != self.title;
        self.title = title;
        self.state = State::Audio(Audio::new(streams));
    }

    /// Returns the description of the current chain.
    pub(crate) fn describe(&self) -> StreamDescription {
        let State::Audio(Audio { streams, .. }) = &self.state else { return StreamDescription::default() };
        StreamDescription::new(Container::Ogg, streams.iter().filter_map(|stream| stream.codec.describe()))
    }

    /// Bytes that are part of no frame.
    pub(crate) fn skipped_bytes(&self) -> u64 {
        self.skipped
    }

    /// Returns the title if it has changed since the last call.
    pub(crate) fn take_title(&mut self) -> Option<Title> {
        std::mem::take(&mut self.title_changed).then(|| self.title.clone()).flatten()
    }
}

/// Whether this is the first page after the headers, for streams whose headers do not mark their own end.
fn ends_headers(streams: &[Stream], page: &Page) -> bool {
    if !streams.iter().all(|stream| stream.complete() || stream.open_ended()) {
        return false;
    }
    let Some(stream) = streams.iter().find(|stream| stream.serial == page.marks.serial) else { return false };
    let starts_header = || {
        let parts = page.packet_parts();
        parts.first().is_none_or(|part| !part.starts || stream.codec.is_header(1, part.data))
    };
    stream.complete() || !starts_header()
}
