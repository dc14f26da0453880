//! Splits live WebM and Matroska (RFC 9559) into a header and short, rebuilt clusters.
//!
//! An encoder's cluster may last five seconds, and its size may be unknown until it ends. The parser therefore repacks
//! blocks as they arrive into self-contained clusters of about 100 ms, each with its own time code. It ignores the
//! stated sizes of segments and clusters, because their children can be recognized by id alone. Elements that refer to
//! file offsets (SeekHead, Cues) are dropped.

use autoradio_description::StreamDescription;
use bytes::{Buf, Bytes, BytesMut};
use serde::{Deserialize, Serialize};

use crate::{Cut, FrameKind, webm_align::BlockAligner};

pub(crate) mod cluster;
mod cutter;
pub(crate) mod ebml;
mod header;
pub(crate) mod lacing;
pub(crate) mod mux;
pub(crate) mod setup;
#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;

use cluster::Block;
use cutter::Cutter;
use ebml::{Element, ReadError, id};
use header::Header;

/// Limit on each header element. A Vorbis setup takes a few KiB, and fonts and pictures are stored elsewhere.
const HEADER_BYTES_MAX: u64 = 1024 * 1024;
/// Limit on a block if the stream has video. Enough for a 4K key frame at the highest live quality.
const BLOCK_BYTES_MAX: u64 = 4 * 1024 * 1024;
/// Limit on a block in an audio-only stream: over a second of eight-channel PCM. A corrupt size stalls the stream for
/// at most this many bytes.
const AUDIO_BLOCK_BYTES_MAX: u64 = 1024 * 1024;
/// Maximum size of an element that is skipped, such as `Tags` with a picture, `Attachments`, or the `Cues` of a long
/// file. A larger element is treated as corrupt.
const SKIPPED_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// Larger time codes are rejected, so that adding to a time code cannot overflow.
const TIME_MAX: u64 = i64::MAX as u64 / 4;

/// Splits WebM into a header and small clusters.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct WebmParser {
    /// The start of an incomplete element.
    held: BytesMut,
    /// Remaining bytes of an element that is being skipped.
    passing: u64,
    /// Whether the parser is searching for the next cluster or header after garbage.
    lost: bool,
    /// A partly received header.
    header: Option<Header>,
    /// Set once a complete header has been received.
    cutter: Option<Cutter>,
    /// Set if the stream has video.
    #[serde(default)]
    aligner: Option<BlockAligner>,
    /// The time code of the source's cluster.
    cluster_time: Option<i64>,
    skipped: u64,
}

impl WebmParser {
    pub(crate) fn push(&mut self, bytes: &Bytes) -> Vec<Cut> {
        self.held.extend_from_slice(bytes);
        let mut cuts = Vec::new();
        while self.step(&mut cuts) {}
        cuts
    }

    pub(crate) fn finish(&mut self) -> Vec<Cut> {
        self.skip(self.held.len());
        let mut cuts = Vec::new();
        self.emit_header(&mut cuts);
        self.flush(&mut cuts);
        cuts
    }

    fn flush(&mut self, cuts: &mut Vec<Cut>) {
        let Some(cutter) = &mut self.cutter else { return };
        cuts.extend(self.aligner.iter_mut().flat_map(|it| it.take(true)).filter_map(|block| cutter.push(block)));
        cuts.extend(cutter.flush(None));
    }

    pub(crate) fn describe(&self) -> StreamDescription {
        self.cutter.as_ref().map(|cutter| cutter.setup().describe()).unwrap_or_default()
    }

    pub(crate) fn skipped_bytes(&self) -> u64 {
        self.skipped
    }

    /// Consumes the next element. Returns whether more progress may be possible.
    fn step(&mut self, cuts: &mut Vec<Cut>) -> bool {
        if self.passing > 0 {
            let len = self.held.len().min(usize::try_from(self.passing).unwrap_or(usize::MAX));
            self.held.advance(len);
            self.passing -= len as u64;
            return self.passing == 0;
        }
        if self.lost {
            return self.resync();
        }
        match ebml::head(&self.held) {
            Err(ReadError::Incomplete) => false,
            Err(ReadError::Bad) => self.lose_sync(),
            Ok(element) => self.element(element, cuts),
        }
    }

    fn element(&mut self, element: Element, cuts: &mut Vec<Cut>) -> bool {
        match element.id {
            id::SEGMENT => self.held.advance(element.header_len),
            id::CLUSTER => {
                self.held.advance(element.header_len);
                self.cluster_time = None;
                self.emit_header(cuts);
            }
            id::VOID | id::CRC32 | id::SEEK_HEAD | id::CUES | id::TAGS | id::CHAPTERS | id::ATTACHMENTS => {
                return self.skip_element(element);
            }
            id::SILENT_TRACKS | id::POSITION | id::PREV_SIZE | id::ENCRYPTED_BLOCK => {
                return self.skip_element(element);
            }
            id::INFO | id::TRACKS if self.header.is_none() => return self.skip_element(element),
            id::EBML | id::INFO | id::TRACKS => return self.whole(element, HEADER_BYTES_MAX, cuts),
            id::TIMECODE => return self.whole(element, 8, cuts),
            id::SIMPLE_BLOCK | id::BLOCK_GROUP => {
                let video = self.cutter.as_ref().is_some_and(|cutter| cutter.setup().video_track().is_some());
                let max = if video { BLOCK_BYTES_MAX } else { AUDIO_BLOCK_BYTES_MAX };
                return self.whole(element, max, cuts);
            }
            // Treat any other element as corruption, because RFC 9559 allows none here.
            _ => return self.lose_sync(),
        }
        true
    }

    /// Consumes an element that must be parsed whole, once it is fully buffered.
    fn whole(&mut self, element: Element, size_max: u64, cuts: &mut Vec<Cut>) -> bool {
        let Some(size) = element.size.filter(|&size| size <= size_max) else { return self.lose_sync() };
        let len = element.header_len + size as usize;
        if self.held.len() < len {
            self.held.reserve(len - self.held.len());
            return false;
        }
        let whole = self.held.split_to(len).freeze();
        let is_accepted = match element.id {
            id::EBML => self.begin_header(&whole, cuts),
            id::TIMECODE => {
                let time = whole.get(element.header_len..).and_then(ebml::uint).filter(|&time| time <= TIME_MAX);
                self.cluster_time = time.and_then(|time| i64::try_from(time).ok());
                self.cluster_time.is_some()
            }
            id::SIMPLE_BLOCK | id::BLOCK_GROUP => self.block(&whole, cuts),
            _ => {
                if let Some(header) = &mut self.header {
                    header.push(element.id, &whole);
                }
                true
            }
        };
        if !is_accepted {
            self.skipped += len as u64;
        }
        true
    }

    /// Starts a new stream, possibly in the middle of a connection.
    fn begin_header(&mut self, whole: &[u8], cuts: &mut Vec<Cut>) -> bool {
        let Some(header) = Header::new(whole) else { return false };
        self.flush(cuts);
        (self.cutter, self.header) = (None, Some(header));
        self.cluster_time = None;
        true
    }

    /// Emits the pending header. This waits for the first cluster, because Info may follow Tracks.
    fn emit_header(&mut self, cuts: &mut Vec<Cut>) {
        let Some((data, setup)) = self.header.take().and_then(|header| header.finish()) else { return };
        (self.aligner, self.cutter) = (BlockAligner::new(&setup), Some(Cutter::new(setup)));
        cuts.push(Cut { kind: FrameKind::Header, duration_us: 0, data: data.into() });
    }

    /// Adds a block. Returns false if the header or time code is missing, or the track is unknown.
    fn block(&mut self, whole: &[u8], cuts: &mut Vec<Cut>) -> bool {
        let (Some(cutter), Some(time)) = (&mut self.cutter, self.cluster_time) else { return false };
        let Some(block) = Block::parse(whole, time) else { return false };
        if !cutter.setup().has_track(block.track) {
            return false;
        }
        match (cutter.with_parameter_sets(block), &mut self.aligner) {
            (Some(block), Some(aligner)) => {
                aligner.push(cutter.setup(), block);
                cuts.extend(aligner.take(false).into_iter().filter_map(|block| cutter.push(block)));
            }
            (block, _) => cuts.extend(block.and_then(|block| cutter.push(block))),
        }
        true
    }

    /// Skips an element that listeners do not need.
    fn skip_element(&mut self, element: Element) -> bool {
        let Some(size) = element.size.filter(|&size| size <= SKIPPED_BYTES_MAX) else { return self.lose_sync() };
        self.held.advance(element.header_len);
        self.passing = size;
        true
    }

    /// Starts resynchronizing, because no valid element starts here.
    fn lose_sync(&mut self) -> bool {
        self.lost = true;
        self.cluster_time = None;
        self.skip(1);
        true
    }

    /// Skips to the next possible cluster or header.
    fn resync(&mut self) -> bool {
        let starts = [id::CLUSTER.to_be_bytes(), id::EBML.to_be_bytes()];
        match self.held.windows(4).position(|window| starts.iter().any(|start| window == start)) {
            Some(at) => {
                self.skip(at);
                self.lost = false;
            }
            // Keep the last three bytes, which may be the start of an id.
            None => self.skip(self.held.len().saturating_sub(3)),
        }
        !self.lost
    }

    fn skip(&mut self, len: usize) {
        self.held.advance(len);
        self.skipped += len as u64;
    }
}
