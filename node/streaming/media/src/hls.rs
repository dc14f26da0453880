//! HTTP Live Streaming (RFC 8216) of a mount log.
//!
//! The origin's [`Segmenter`] marks where segments begin, and the [`SegmentMark`]s are replicated with the frames. A
//! [`Segment`] is built only from marks and frames, so it is byte-identical on every node.

mod clock;
mod id3;
mod mark;
mod opus_writer;
pub mod playlist;
mod segment;
mod segmenter;
#[cfg(test)]
mod tests;

pub use mark::SegmentMark;
pub use opus_writer::OpusWriter;
pub use segment::{Segment, SegmentTracks, extension};
pub use segmenter::Segmenter;

/// Segment duration in seconds, as Apple recommends. Actual segments differ by up to one packet, or in video by up
/// to one key frame interval.
///
/// A listener opens two connections per segment. Players buffer two or three segments, which is enough to bridge a node
/// failure and the encoder's reconnect. All nodes of a cluster must use the same value.
pub const SEGMENT_S: u64 = 6;
/// The target duration of video, which no segment exceeds after rounding. It covers a segment that waits for a key frame
/// at the recommended interval of 2 s, and OBS's default of one key frame every 8.3 s.
pub const VIDEO_TARGET_S: u64 = SEGMENT_S + 2;
