//! HTTP Live Streaming (RFC 8216) of a mount log.
//!
//! The origin's [`Segmenter`] marks where segments begin; the [`SegmentMark`]s travel with the frames. A [`Segment`] is made of
//! marks and frames alone, so it is the same on every node, to the byte.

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

/// How long a segment plays, in seconds, give or take a packet. Apple's advice; each costs a listener two connections. Players
/// hold two or three: enough for a machine's death and an encoder's way to the next one. The nodes of a cluster have to agree on it.
pub const SEGMENT_S: u64 = 6;
