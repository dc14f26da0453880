//! Marks the start of an HLS segment in a mount log.

use autoradio_text::Title;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::SegmentLength;
use crate::Position;

/// Marks the start of an HLS segment, and holds the segment metadata that is not in the frames. A segment ends at the
/// next mark.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SegmentMark {
    /// The segment's media sequence number.
    pub number: u64,
    /// The frame that holds the segment's first packet.
    pub frame: Position,
    /// The index of the segment's first packet within its frame. It is needed because one Ogg page may hold half a
    /// minute of audio.
    pub packet: u32,
    /// The time at which the marked packet plays on the mount's timeline, in flicks (1/705,600,000 s).
    pub start_flicks: u64,
    /// The discontinuity sequence number, incremented whenever decoders must be reinitialized.
    pub discontinuity: u64,
    /// The title at the start of the segment. Empty if there is none.
    pub title: Title,
    /// The origin's wall-clock time at the start of the segment, as Unix time. `None` in a mark that 1.1.0 inherited
    /// without it.
    #[serde(default)]
    pub wall_clock_ms: Option<u64>,
    /// The video decoder's parameters, if the segment does not start with a key frame that has them. Otherwise empty.
    #[serde(default, skip_serializing_if = "Bytes::is_empty")]
    pub video: Bytes,
    /// The length of the timeline's segments.
    #[serde(default, skip_serializing_if = "SegmentLength::is_standard")]
    pub length: SegmentLength,
}
