//! The two durations that a mount's HLS segments can have.

use serde::{Deserialize, Serialize};

use crate::FLICKS_PER_S;

/// The standard segment duration in seconds, as Apple recommends.
///
/// A listener opens two connections per segment. Players buffer two or three segments, which is enough to bridge a node
/// failure and the encoder's reconnect. All nodes of a cluster must use the same value.
pub const SEGMENT_S: u64 = 6;
/// The recommended distance between key frames.
const SHORT_SEGMENT_S: u64 = 2;

/// The duration of a timeline's segments. Actual segments differ by up to one packet, or in video by up to one key frame
/// interval.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SegmentLength {
    /// Six seconds.
    #[default]
    Standard,
    /// Two seconds, for mounts with low latency.
    Short,
}

impl SegmentLength {
    /// The duration in seconds.
    #[must_use]
    pub const fn seconds(self) -> u64 {
        match self {
            Self::Standard => SEGMENT_S,
            Self::Short => SHORT_SEGMENT_S,
        }
    }

    /// The duration in flicks.
    #[must_use]
    pub const fn flicks(self) -> u64 {
        self.seconds() * FLICKS_PER_S
    }

    /// The playlist's target duration, which no segment exceeds after rounding. For standard video, it covers a segment
    /// that waits 2 s for a key frame, and OBS's default of one key frame every 8.3 s. Short segments have no such
    /// allowance, because players start three target durations behind.
    #[must_use]
    pub const fn target_s(self, is_video: bool) -> u64 {
        if is_video && self.is_standard() { SEGMENT_S + SHORT_SEGMENT_S } else { self.seconds() }
    }

    /// Whether this is the length that every release uses.
    #[must_use]
    pub const fn is_standard(&self) -> bool {
        matches!(self, Self::Standard)
    }
}
