//! HTTP Live Streaming (RFC 8216) of a mount log.
//!
//! The origin's [`Segmenter`] marks where segments begin, and the [`SegmentMark`]s are replicated with the frames. A
//! [`Segment`] is built only from marks and frames, so it is byte-identical on every node.

mod id3;
mod mark;
pub mod playlist;
mod segment;
mod segmenter;
#[cfg(test)]
mod tests;

pub use mark::SegmentMark;
pub use segment::{Segment, extension};
pub use segmenter::Segmenter;

/// Segment duration in seconds, give or take a packet, as Apple recommends. Each segment costs a listener two
/// connections. Players buffer two or three segments, which covers a node failure and the encoder's reconnect. All
/// nodes of a cluster must use the same value.
pub const SEGMENT_S: u64 = 6;
