//! HTTP Live Streaming (RFC 8216) of a mount log.
//!
//! The origin's [`Segmenter`] marks where segments begin, and the [`SegmentMark`]s are replicated with the frames. A
//! [`Segment`] is built only from marks and frames, so it is byte-identical on every node.

mod clock;
mod id3;
mod length;
mod mark;
mod opus_writer;
pub mod playlist;
mod segment;
mod segmenter;
#[cfg(test)]
mod tests;

pub use length::{SEGMENT_S, SegmentLength};
pub use mark::SegmentMark;
pub use opus_writer::OpusWriter;
pub use segment::{Segment, SegmentTracks, extension};
pub use segmenter::Segmenter;
