//! Goes on with a stream by what was heard, and not by time.
//!
//! Who connects to another station's server is sent some seconds of the past at first. What of it is in the mount's log already
//! is recognised by its bytes, and left out, so that a stream that was fetched over another connection, by another node or from
//! another server goes on where it ended: nothing is missing, and nothing is heard twice.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use bytes::Bytes;

use crate::{Container, Cut, FrameKind, MountLog, ogg, webm};

#[cfg(test)]
mod tests;

/// What is not known is held so long, since known pieces may follow: the past comes at once, as fast as the line is.
const SURE: Duration = Duration::from_millis(500);
/// So long at most nothing is heard because all of it was heard already: a server may be further behind than the one before.
/// Then it is better heard twice than not at all.
const LIMIT: Duration = Duration::from_secs(3);
/// Held at most: half a minute of the best MP3, and a few seconds of FLAC.
const HELD_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Shorter pieces are silence, or could be chance.
const TELLING_BYTES: usize = 16;
/// Of a block of WebM its end counts: times are rewritten, and stand before it.
const BLOCK_END_BYTES: usize = 64;

/// Leaves out what was heard already of a connection's beginning.
#[derive(Debug, Default)]
pub struct Overlap {
    container: Container,
    /// Pieces of the log, each of which is there once: silence says nothing of the place.
    heard: BTreeMap<Bytes, bool>,
    /// The last of them.
    last: Option<Bytes>,
    /// What comes after it in the log.
    rest: VecDeque<Bytes>,
    /// What came so far, while it is not known where the log ends in it.
    held: Vec<Cut>,
    held_bytes: usize,
    /// Up to here of what is held was heard.
    known: usize,
    known_at: Duration,
    dropped_us: u64,
    is_open: bool,
}

impl Overlap {
    /// For a connection that brings this type, after what `log` holds.
    #[must_use]
    pub fn new(content_type: &str, log: &MountLog) -> Self {
        let container = Container::of_mime(content_type);
        let mut it = Self { container, ..Self::default() };
        for frame in log.frames().filter(|frame| is_sound(frame.kind)) {
            let start = log.epoch_start(frame.position.epoch);
            if start.is_none_or(|start| Container::of_mime(&start.content_type) != container) {
                // A decoder that heard another codec since begins anew.
                (it.heard, it.rest) = Default::default();
                continue;
            }
            for piece in pieces(container, &frame.data) {
                it.heard.entry(piece.clone()).and_modify(|is_once| *is_once = false).or_insert(true);
                it.rest.push_back(piece);
            }
        }
        it.heard.retain(|piece, is_once| *is_once && piece.len() >= TELLING_BYTES);
        let last = it.rest.iter().rposition(|piece| it.heard.contains_key(piece));
        it.last = last.and_then(|last| it.rest.drain(..=last).next_back());
        if it.last.is_none() {
            it.is_open = true;
            it.rest.clear();
        }
        it
    }

    /// Takes what came until so long after the first bytes; gives what is to be heard.
    pub fn push(&mut self, cuts: Vec<Cut>, at: Duration) -> Vec<Cut> {
        if self.is_over() {
            return cuts;
        }
        let mut new = Vec::new();
        for cut in cuts {
            if self.is_open {
                new.extend(self.after_last(cut));
            } else if self.find_last(cut, at) {
                self.is_open = true;
                new.extend(self.let_go());
            }
        }
        let is_new = self.held.len() > self.known && at >= self.known_at + SURE;
        let is_over = is_new || at >= LIMIT || self.held_bytes > HELD_BYTES_MAX;
        if !self.is_open && is_over {
            new.extend(self.finish());
        }
        new
    }

    /// No more is waited for: gives what is held and was not heard.
    pub fn finish(&mut self) -> Vec<Cut> {
        self.is_open = true;
        self.rest.clear();
        self.let_go()
    }

    /// How long that plays which was left out, in microseconds.
    #[must_use]
    pub fn dropped_us(&self) -> u64 {
        self.dropped_us
    }

    /// Whether nothing more will be left out.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.is_open && self.rest.is_empty()
    }

    /// Holds a cut; whether the log ends with it.
    fn find_last(&mut self, cut: Cut, at: Duration) -> bool {
        let piece = is_sound(cut.kind).then(|| pieces(self.container, &cut.data).pop()).flatten();
        self.held_bytes += cut.data.len();
        self.held.push(cut);
        let Some(piece) = piece.filter(|piece| self.heard.contains_key(piece)) else { return false };
        (self.known, self.known_at) = (self.held.len(), at);
        self.last.as_ref() == Some(&piece)
    }

    /// After the last piece that stands for its place the log may have silence, which was heard as well.
    fn after_last(&mut self, cut: Cut) -> Option<Cut> {
        if !is_sound(cut.kind) {
            return Some(cut);
        }
        let pieces = pieces(self.container, &cut.data);
        let is_heard = !self.rest.is_empty() && pieces.iter().zip(&self.rest).all(|(one, other)| one == other);
        if !is_heard {
            self.rest.clear();
            return Some(cut);
        }
        self.rest.drain(..pieces.len().min(self.rest.len()));
        self.dropped_us += u64::from(cut.duration_us);
        None
    }

    /// What is held and was not heard, behind the headers in force.
    fn let_go(&mut self) -> Vec<Cut> {
        let mut held = std::mem::take(&mut self.held);
        let new = held.split_off(self.known.min(held.len()));
        self.dropped_us += held.iter().map(|cut| u64::from(cut.duration_us)).sum::<u64>();
        (self.heard, self.held_bytes) = (BTreeMap::new(), 0);
        held.into_iter().rfind(|cut| cut.kind == FrameKind::Header).into_iter().chain(new).collect()
    }
}

fn is_sound(kind: FrameKind) -> bool {
    matches!(kind, FrameKind::Join | FrameKind::Continue)
}

/// The parts of a frame that stay the same on their way into the log.
fn pieces(container: Container, data: &Bytes) -> Vec<Bytes> {
    match container {
        Container::Mp3 | Container::Adts => vec![data.clone()],
        Container::Ogg => {
            let pages = ogg::pages(data);
            let pieces = pages.iter().flat_map(|page| {
                page.pieces().into_iter().map(|piece| page.data.slice_ref(piece.data)).collect::<Vec<_>>()
            });
            pieces.collect()
        }
        Container::WebM => {
            let blocks = webm::blocks(data).into_iter();
            blocks.map(|block| data.slice_ref(&block[block.len().saturating_sub(BLOCK_END_BYTES)..])).collect()
        }
        // Cut anywhere.
        Container::Flac => crate::flac::subframes(data).into_iter().collect(),
        Container::Bytes => Vec::new(),
    }
}
