//! Rewrites an epoch's Ogg pages so that they continue the pages of the previous epoch.
//!
//! If the codec parameters are unchanged, the new headers are dropped. The serial number, page sequence and granule
//! position continue, so decoders see one stream. Within an epoch, a new chain that changes only the comments is passed
//! on, because players read the title from it.
//!
//! The end-of-stream (EOS) flag of a source's last page is cleared, since another source may continue the stream. When
//! a new title starts a chain, an empty EOS page ends the previous chain, because VLC otherwise shows no title. The new
//! chain's time must then start at 0, or VLC goes silent.

mod logical_stream;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;

use autoradio_text::Title;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    Cut, FrameKind, MountLog,
    ogg::{Codec, Page, Stream, joined, pages, streams},
    splice::SpliceKind,
};

use logical_stream::LogicalStream;

/// How many recently used Ogg serial numbers are remembered. A new chain avoids them, because a listener's player may
/// still associate them with an old stream.
const USED_SERIALS_MAX: usize = 64;

/// Splices one epoch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct OggSplice {
    before: SpliceKind,
    joint: Option<SpliceKind>,
    /// The logical streams of the current chain. Empty if there is no chain.
    lanes: Vec<LogicalStream>,
    used: VecDeque<u32>,
    /// Whether to forward a new link of a chained Ogg stream if only its comments have changed within the epoch.
    titles: bool,
    /// Whether the log ends with an EOS page, because its origin died before writing the next headers.
    #[serde(default)]
    has_ended: bool,
    /// The title of the chain that listeners are receiving.
    title: Title,
    /// A title that was set from outside the stream. It is held until the next point at which a new Ogg chain can
    /// begin.
    next_title: Option<Title>,
    /// Whether to begin a new chained Ogg stream at the next point where a decoder can join, even if the title is
    /// unchanged.
    #[serde(default)]
    needs_chain: bool,
}

impl OggSplice {
    /// Creates a splicer that continues `log`. `joint` is the splice kind expected from comparing the old and new
    /// content types.
    pub(crate) fn new(joint: SpliceKind, log: &MountLog) -> Self {
        let mut splice = Self { before: joint, titles: true, ..Self::single_chain() };
        let header = log.newest().and_then(|newest| log.header_for(newest));
        let headers = log.frames().filter(|frame| frame.kind == FrameKind::Header);
        for stream in headers.chain(header.clone()).flat_map(|frame| streams(&frame.data)) {
            splice.remember(stream.serial);
        }
        splice.has_ended =
            log.frames().next_back().is_some_and(|last| last.kind == FrameKind::Continue && is_last_page(&last.data));
        if let Some(header) = header.filter(|_| joint == SpliceKind::Continued && !splice.has_ended) {
            let streams = streams(&header.data);
            splice.title = streams.iter().find_map(Stream::title).unwrap_or_default().without_url();
            splice.lanes = streams.into_iter().map(|stream| LogicalStream::begin(stream.serial, stream)).collect();
            for frame in log.frames().filter(|frame| frame.position > header.position && frame.kind.is_media()) {
                splice.for_each_stream(&pages(&frame.data), LogicalStream::observe);
            }
        }
        splice
    }

    /// Creates a splicer that merges all compatible chains, for players that stop after the first chain.
    pub(crate) fn single_chain() -> Self {
        Self {
            before: SpliceKind::First,
            joint: None,
            lanes: Vec::new(),
            used: VecDeque::new(),
            titles: false,
            has_ended: false,
            title: Title::default(),
            next_title: None,
            needs_chain: false,
        }
    }

    /// Schedules a new Ogg chain that carries this title. The new chain is skipped if the current chain already has the
    /// title when the change is due.
    pub(crate) fn set_title(&mut self, title: &Title) {
        self.next_title = Some(title.without_url());
    }

    pub(crate) fn force_chain(&mut self) {
        self.needs_chain = true;
    }

    pub(crate) fn needs_chain(&self) -> bool {
        self.needs_chain
    }

    /// If a new logical stream must begin, returns the last page of the current stream and the headers of the new one.
    fn retitle(&mut self) -> Option<Vec<Cut>> {
        let forced = std::mem::take(&mut self.needs_chain).then(|| self.title.clone());
        let title = self.next_title.take().filter(|title| *title != self.title).or(forced)?;
        self.begin_chain(title)
    }

    /// Ends the current logical stream and begins a new one whose only comment is this title.
    fn begin_chain(&mut self, title: Title) -> Option<Vec<Cut>> {
        let audio_streams: Vec<usize> = (0..self.lanes.len()).filter(|at| !self.lanes[*at].is_index()).collect();
        let [only] = audio_streams[..] else { return None };
        let serial = self.unused_serial(self.lanes[only].serial_out);
        let end = self.lanes[only].last_page();
        let pages = self.lanes[only].retitle(&title, serial)?;
        self.remember(serial);
        self.title = title;
        Some(end.into_iter().chain([Cut { kind: FrameKind::Header, duration_us: 0, data: joined(pages) }]).collect())
    }

    fn remember(&mut self, serial: u32) {
        if !self.used.contains(&serial) {
            self.used.push_back(serial);
        }
        if self.used.len() > USED_SERIALS_MAX {
            self.used.pop_front();
        }
    }

    fn for_each_stream(&mut self, pages: &[Page], take: impl Fn(&mut LogicalStream, &[&Page])) {
        for lane in &mut self.lanes {
            let own: Vec<_> = pages.iter().filter(|page| page.marks.serial == lane.serial_in).collect();
            take(lane, &own);
        }
    }

    /// How this epoch is spliced onto the previous one. `None` until this epoch's first frame or header has arrived.
    pub(crate) fn joint(&self) -> Option<SpliceKind> {
        self.joint
    }

    /// Rewrites a frame. Returns no frames if it is a header that is dropped. Returns extra frames if a title change
    /// begins a new logical stream.
    pub(crate) fn push(&mut self, cut: Cut) -> Vec<Cut> {
        match cut.kind {
            FrameKind::Header => self.header(cut),
            // Drop an EOS page that another splicer inserted.
            FrameKind::Continue if is_last_page(&cut.data) => Vec::new(),
            FrameKind::Join | FrameKind::Continue => {
                let header = if cut.kind == FrameKind::Join { self.retitle() } else { None };
                let data = self.rewrite(cut.data);
                header.into_iter().flatten().chain([Cut { data, ..cut }]).collect()
            }
            FrameKind::Title => vec![cut],
        }
    }

    fn header(&mut self, cut: Cut) -> Vec<Cut> {
        let new = streams(&cut.data);
        // Changed comments are ignored at the start of an epoch. Within an epoch they announce a new title.
        let first = self.joint.is_none();
        let matched = self.matched(&new, self.titles && !first);
        self.joint.get_or_insert(match (self.before, &matched) {
            (SpliceKind::First, _) => SpliceKind::First,
            (_, Some(_)) => SpliceKind::Continued,
            (_, None) => SpliceKind::NewChain,
        });
        if let Some(lanes) = matched {
            self.lanes = lanes;
            return Vec::new();
        }
        let end = self.matched(&new, false).filter(|_| new.len() == 1).and_then(|lanes| lanes.first()?.last_page());
        let from_zero = end.is_some() || std::mem::take(&mut self.has_ended);
        self.lanes.clear();
        self.title = new.iter().find_map(Stream::title).unwrap_or_default().without_url();
        let is_unsafe = self.titles && new.iter().any(Stream::has_unsafe_title);
        for stream in new {
            let serial = self.unused_serial(stream.serial);
            self.remember(serial);
            self.lanes.push(LogicalStream::begin(serial, stream));
        }
        self.lanes.iter_mut().filter(|_| from_zero).for_each(LogicalStream::restart_time);
        // Players fail on a chain without audio, so a pending title replaces the comments of these headers.
        let retitled = self.retitle().or_else(|| if is_unsafe { self.begin_chain(self.title.clone()) } else { None });
        let header = retitled.unwrap_or_else(|| vec![Cut { data: self.rewrite_header(cut.data), ..cut }]);
        end.into_iter().chain(header).collect()
    }

    /// Pairs each current logical stream with the new stream that continues it. Returns `None` if the chains are
    /// incompatible.
    fn matched(&self, new: &[Stream], with_comments: bool) -> Option<Vec<LogicalStream>> {
        let mut old: Vec<_> = self.lanes.iter().filter(|lane| !lane.is_index()).collect();
        let mut lanes = Vec::new();
        for stream in new.iter().filter(|stream| stream.codec != Codec::Skeleton) {
            let at = old.iter().position(|lane| lane.continues(stream, with_comments))?;
            lanes.push(old.remove(at).continue_with(stream));
        }
        LogicalStream::align(&mut lanes);
        (old.is_empty() && !lanes.is_empty()).then_some(lanes)
    }

    /// Returns a serial that no recent chain has used. Decoders treat equal serials as the same stream.
    fn unused_serial(&self, serial: u32) -> u32 {
        let is_free = |serial: &u32| !self.used.contains(serial);
        // There are more candidates than remembered serials, so one is always free.
        (0..=USED_SERIALS_MAX as u32 + 1).map(|step| serial.wrapping_add(step)).find(is_free).unwrap_or(serial)
    }

    fn rewrite_header(&self, data: Bytes) -> Bytes {
        let page = |page: Page| match self.lanes.iter().find(|lane| lane.serial_in == page.marks.serial) {
            Some(lane) => lane.header_page(&page),
            None => page.data,
        };
        joined(pages(&data).into_iter().map(page).collect())
    }

    fn rewrite(&mut self, data: Bytes) -> Bytes {
        let mut pages = pages(&data);
        // Shorten the chain's first audio page, except in the log's first chain, which is passed on unchanged.
        if let ([only], 2..) = (&mut self.lanes[..], self.used.len())
            && let Some(two) = pages.first().and_then(|first| only.split_first_page(first))
        {
            pages.splice(..1, two);
        }
        self.for_each_stream(&pages, LogicalStream::start);
        // The first stream with a known start time sets the time origin for all streams.
        let origin_us = self.lanes.iter().find_map(LogicalStream::start_us);
        self.lanes.iter_mut().for_each(|lane| lane.compute_offset(origin_us));
        let page = |page: Page| match self.lanes.iter_mut().find(|lane| lane.serial_in == page.marks.serial) {
            Some(lane) => lane.page(&page),
            None => page.data,
        };
        joined(pages.into_iter().map(page).collect())
    }
}

fn is_last_page(data: &Bytes) -> bool {
    Page::new(data.clone()).is_some_and(|page| page.marks.eos && page.packet_parts().is_empty())
}

/// Whether `data` is an end-of-stream page that a splicer inserted for a logical stream that is not in `header`.
pub(crate) fn ends_other_stream(data: &Bytes, header: impl FnOnce() -> Option<Bytes>) -> bool {
    let serial = Page::new(data.clone()).filter(|_| is_last_page(data)).map(|page| page.marks.serial);
    serial.is_some_and(|serial| header().is_some_and(|it| pages(&it).iter().all(|page| page.marks.serial != serial)))
}
