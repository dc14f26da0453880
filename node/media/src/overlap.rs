//! Resumes a relayed stream by matching content instead of time.
//!
//! An upstream server starts each connection with a burst of a few seconds of past audio. The part that is already in
//! the mount log is recognized by its bytes and dropped. The stream thus continues without a gap or a repeat, even if
//! the connection, the node or the upstream server has changed.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use bytes::Bytes;

use crate::{Container, Cut, FrameKind, MountLog, ogg, webm};

#[cfg(test)]
mod tests;

/// How long unmatched audio is buffered in case a match follows. The burst arrives at line speed, so this can be short.
const SURE: Duration = Duration::from_millis(500);
/// How long duplicate audio is dropped at most. The new server may lag far behind the old one, and a repeat is better
/// than silence.
const LIMIT: Duration = Duration::from_secs(3);
/// Buffer limit: half a minute of MP3 at the highest bit rate, or a few seconds of FLAC.
const HELD_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Shorter packets are not matched, because they are silence or could match by chance.
const TELLING_BYTES: usize = 16;
/// Only the end of a WebM block is compared, because the time code at its start is rewritten.
const BLOCK_END_BYTES: usize = 64;

/// Drops the audio at the start of a connection that is already in the mount log.
#[derive(Debug, Default)]
pub struct Overlap {
    container: Container,
    /// The packets that occur exactly once in the log. Repeated packets, such as silence, do not identify a position.
    heard: BTreeMap<Bytes, bool>,
    /// The last of the unique packets.
    last: Option<Bytes>,
    /// The log's packets after `last`.
    rest: VecDeque<Bytes>,
    /// Frames buffered until the end of the log is found among them.
    held: Vec<Cut>,
    held_bytes: usize,
    /// The number of buffered frames that are known to be in the log.
    known: usize,
    known_at: Duration,
    dropped_us: u64,
    is_open: bool,
}

impl Overlap {
    /// Creates a filter for a new connection of this content type that continues `log`.
    #[must_use]
    pub fn new(content_type: &str, log: &MountLog) -> Self {
        let container = Container::of_mime(content_type);
        let mut it = Self { container, ..Self::default() };
        for frame in log.frames().filter(|frame| is_sound(frame.kind)) {
            let start = log.epoch_start(frame.position.epoch);
            if start.is_none_or(|start| Container::of_mime(&start.content_type) != container) {
                // Audio before a codec change cannot be continued, because decoders have restarted since.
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

    /// Filters frames that arrived `at` after the connection's first bytes. Returns the frames to play.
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

    /// Stops searching and returns the buffered frames that are not in the log.
    pub fn finish(&mut self) -> Vec<Cut> {
        self.is_open = true;
        self.rest.clear();
        self.let_go()
    }

    /// Duration of the dropped audio, in microseconds.
    #[must_use]
    pub fn dropped_us(&self) -> u64 {
        self.dropped_us
    }

    /// Whether filtering has finished, so that all further frames pass.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.is_open && self.rest.is_empty()
    }

    /// Buffers a frame. Returns whether it ends with the log's last unique packet.
    fn find_last(&mut self, cut: Cut, at: Duration) -> bool {
        let piece = is_sound(cut.kind).then(|| pieces(self.container, &cut.data).pop()).flatten();
        self.held_bytes += cut.data.len();
        self.held.push(cut);
        let Some(piece) = piece.filter(|piece| self.heard.contains_key(piece)) else { return false };
        (self.known, self.known_at) = (self.held.len(), at);
        self.last.as_ref() == Some(&piece)
    }

    /// Drops frames that repeat the log's tail after its last unique packet, which is usually silence.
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

    /// Empties the buffer. Returns the frames that are not in the log, preceded by their headers.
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

/// Returns the parts of a frame that splicing does not change.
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
        // FLAC frames are renumbered, so compare only their subframes.
        Container::Flac => crate::flac::subframes(data).into_iter().collect(),
        Container::Bytes => Vec::new(),
    }
}

//~ SURE>MATCH_WAIT LIMIT>SEARCH_TIMEOUT HELD_BYTES_MAX>BUFFER_BYTES_MAX TELLING_BYTES>MATCH_BYTES_MIN heard>unique_packets held>buffered held_bytes>buffered_bytes known>matched known_at>matched_at is_open>is_search_done it>overlap is_heard>is_duplicate let_go>release is_sound>is_audio pieces>packets piece>packet
