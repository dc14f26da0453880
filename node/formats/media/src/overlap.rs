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

use crate::{Container, Cut, FrameKind, MountLog, ogg, webm::cluster};

#[cfg(test)]
mod tests;

/// How long to buffer audio while waiting for it to match audio already in the log. The wait can be short, because the
/// initial burst arrives at full network speed.
const MATCH_WAIT: Duration = Duration::from_millis(500);
/// Maximum time spent dropping duplicate audio. The new upstream server may lag far behind the previous server, and
/// repeating audio is better than silence.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);
/// Buffer limit: a burst of 15 s at the highest bit rate.
const BUFFER_BYTES_MAX: usize = crate::buffer_size::bytes_for(15_000_000);
/// Minimum size of a packet used for matching. Shorter packets are silence or could match by chance.
const MATCH_BYTES_MIN: usize = 16;
/// Only the end of a WebM block is compared, because the time code at its start is rewritten. In MPEG-TS, this
/// avoids a copy of the whole log.
const BLOCK_END_BYTES: usize = 64;

/// Drops the audio at the start of a connection that is already in the mount log.
#[derive(Debug, Default)]
pub struct Overlap {
    container: Container,
    /// The packets that occur exactly once in the log. Repeated packets, such as silence, do not identify a position.
    unique_packets: BTreeMap<Bytes, bool>,
    /// The last of the unique packets.
    last: Option<Bytes>,
    /// The log's packets after `last`.
    rest: VecDeque<Bytes>,
    /// Incoming frames that are held back until the log's last packet is found among them.
    buffered: Vec<Cut>,
    buffered_bytes: usize,
    /// The number of buffered frames that are known to be in the log.
    matched: usize,
    matched_at: Duration,
    dropped_us: u64,
    is_search_done: bool,
}

impl Overlap {
    /// Creates a filter for a new connection of this content type that continues `log`.
    #[must_use]
    pub fn new(content_type: &str, log: &MountLog) -> Self {
        let container = Container::of_mime(content_type);
        let mut overlap = Self { container, ..Self::default() };
        for frame in log.frames().filter(|frame| frame.kind.is_media()) {
            if log.container(frame.position.epoch) != Some(container) {
                // Forget the packets before a codec change. That audio cannot be continued, because decoders have
                // restarted since.
                (overlap.unique_packets, overlap.rest) = Default::default();
                continue;
            }
            for packet in unspliced_packets(container, &frame.data) {
                overlap.unique_packets.entry(packet.clone()).and_modify(|is_once| *is_once = false).or_insert(true);
                overlap.rest.push_back(packet);
            }
        }
        overlap.unique_packets.retain(|packet, is_once| *is_once && packet.len() >= MATCH_BYTES_MIN);
        let last = overlap.rest.iter().rposition(|packet| overlap.unique_packets.contains_key(packet));
        overlap.last = last.and_then(|last| overlap.rest.drain(..=last).next_back());
        if overlap.last.is_none() {
            overlap.is_search_done = true;
            overlap.rest.clear();
        }
        overlap
    }

    /// Filters newly received frames and returns the frames to play. `at` is the time since the connection's first
    /// bytes.
    pub fn push(&mut self, cuts: Vec<Cut>, at: Duration) -> Vec<Cut> {
        if self.is_over() {
            return cuts;
        }
        let mut new = Vec::new();
        for cut in cuts {
            if self.is_search_done {
                new.extend(self.after_last(cut));
            } else if self.find_last(cut, at) {
                self.is_search_done = true;
                new.extend(self.release());
            }
        }
        let is_new = self.buffered.len() > self.matched && at >= self.matched_at + MATCH_WAIT;
        let is_over = is_new || at >= SEARCH_TIMEOUT || self.buffered_bytes > BUFFER_BYTES_MAX;
        if !self.is_search_done && is_over {
            new.extend(self.finish());
        }
        new
    }

    /// Stops searching and returns the buffered frames that are not in the log.
    pub fn finish(&mut self) -> Vec<Cut> {
        self.is_search_done = true;
        self.rest.clear();
        self.release()
    }

    /// Duration of the dropped audio, in microseconds.
    #[must_use]
    pub fn dropped_us(&self) -> u64 {
        self.dropped_us
    }

    /// Whether filtering has finished, so that all further frames pass.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.is_search_done && self.rest.is_empty()
    }

    /// Buffers a frame. Returns whether the frame ends with the last of the packets that occur only once in the log.
    fn find_last(&mut self, cut: Cut, at: Duration) -> bool {
        let packet = cut.kind.is_media().then(|| unspliced_packets(self.container, &cut.data).pop()).flatten();
        self.buffered_bytes += cut.data.len();
        self.buffered.push(cut);
        let Some(packet) = packet.filter(|packet| self.unique_packets.contains_key(packet)) else { return false };
        (self.matched, self.matched_at) = (self.buffered.len(), at);
        self.last.as_ref() == Some(&packet)
    }

    /// Drops incoming frames that duplicate the end of the log, after the last packet that occurs only once. That part
    /// of the log is usually silence.
    fn after_last(&mut self, cut: Cut) -> Option<Cut> {
        if !cut.kind.is_media() {
            return Some(cut);
        }
        let packets = unspliced_packets(self.container, &cut.data);
        let is_duplicate = !self.rest.is_empty() && packets.iter().zip(&self.rest).all(|(one, other)| one == other);
        if !is_duplicate {
            self.rest.clear();
            return Some(cut);
        }
        self.rest.drain(..packets.len().min(self.rest.len()));
        self.dropped_us += u64::from(cut.duration_us);
        None
    }

    /// Empties the buffer. Returns the frames that are not in the log, preceded by their headers.
    fn release(&mut self) -> Vec<Cut> {
        let mut buffered = std::mem::take(&mut self.buffered);
        let new = buffered.split_off(self.matched.min(buffered.len()));
        self.dropped_us += buffered.iter().map(|cut| u64::from(cut.duration_us)).sum::<u64>();
        (self.unique_packets, self.buffered_bytes) = (BTreeMap::new(), 0);
        buffered.into_iter().rfind(|cut| cut.kind == FrameKind::Header).into_iter().chain(new).collect()
    }
}

/// Returns the parts of a frame that splicing does not change.
#[must_use]
pub fn unspliced_packets(container: Container, data: &Bytes) -> Vec<Bytes> {
    match container {
        Container::Mp3 | Container::Adts => vec![data.clone()],
        Container::Ogg => {
            let pages = ogg::pages(data);
            let packets = pages.iter().flat_map(|page| {
                page.packet_parts().into_iter().map(|packet| page.data.slice_ref(packet.data)).collect::<Vec<_>>()
            });
            packets.collect()
        }
        Container::WebM => {
            let blocks = cluster::block_elements(data);
            blocks.map(|block| data.slice_ref(&block[block.len().saturating_sub(BLOCK_END_BYTES)..])).collect()
        }
        // FLAC frames are renumbered, so compare only their subframes.
        Container::Flac => crate::flac::subframes(data).into_iter().collect(),
        Container::Ts if crate::ts::frame::start(data).is_some() => {
            let end = |data: &[u8]| Bytes::copy_from_slice(&data[data.len().saturating_sub(BLOCK_END_BYTES)..]);
            crate::ts::frame::units(data).iter().map(|unit| end(&unit.data)).collect()
        }
        Container::Ts | Container::Bytes => Vec::new(),
    }
}
