//! Where a segment begins in a mount log.

use autoradio_text::Title;
use serde::{Deserialize, Serialize};

use crate::Position;

/// Where a segment begins, and all of it that the frames do not say. It ends where the next one begins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SegmentMark {
    /// Its media sequence number.
    pub number: u64,
    /// The frame that has its first packet.
    pub frame: Position,
    /// Which of that frame's packets it is, from 0: a page of Ogg may play for half a minute.
    pub packet: u32,
    /// When that packet plays on the mount's timeline, in flicks.
    pub start_flicks: u64,
    /// Its discontinuity sequence number: one more each time that decoders have to be set up anew.
    pub discontinuity: u64,
    /// The title in force there; empty for none.
    pub title: Title,
}
