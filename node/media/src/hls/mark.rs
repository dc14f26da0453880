//! Marks the start of an HLS segment in a mount log.

use autoradio_text::Title;
use serde::{Deserialize, Serialize};

use crate::Position;

/// The start of a segment, and the segment data that the frames do not carry. A segment ends at the next mark.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SegmentMark {
    /// The segment's media sequence number.
    pub number: u64,
    /// The frame that holds the segment's first packet.
    pub frame: Position,
    /// Index of that packet within the frame. Needed because one Ogg page may hold half a minute of audio.
    pub packet: u32,
    /// When that packet plays on the mount's timeline, in flicks.
    pub start_flicks: u64,
    /// The discontinuity sequence number, incremented whenever decoders must be reinitialized.
    pub discontinuity: u64,
    /// The title at the start of the segment. Empty if there is none.
    pub title: Title,
}
