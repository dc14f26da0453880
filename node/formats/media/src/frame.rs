//! Frames, the smallest units into which a stream is split, and their positions.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// A frame's position in a mount's stream. It identifies the same bytes on every node: invariant 3
/// (`docs/architecture.md`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Position {
    /// The epoch of the source's claim. It serves as a fencing number.
    pub epoch: u64,
    /// The frame's sequence number within the epoch, starting at 0.
    pub seq: u64,
}

impl Position {
    /// Returns the preceding position, whether or not a frame exists at that position.
    #[must_use]
    pub fn before(self) -> Self {
        match self.seq.checked_sub(1) {
            Some(seq) => Self { seq, ..self },
            None => Self { epoch: self.epoch.saturating_sub(1), seq: u64::MAX },
        }
    }
}

/// The role of a frame in the stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FrameKind {
    /// All codec headers of a new logical stream (Ogg BOS and header pages, or WebM from EBML to Tracks). Connected
    /// listeners receive this frame at its position in the stream. Listeners who join later receive it before any
    /// audio.
    Header,
    /// Audio at which a listener can start.
    Join,
    /// Audio that is not a valid starting point for a new listener.
    Continue,
    /// No audio: `data` is a new title for ICY listeners and status pages. Read it with `Title::decode`.
    Title,
}

impl FrameKind {
    /// Whether the frame holds audio or video.
    #[must_use]
    pub fn is_media(self) -> bool {
        matches!(self, Self::Join | Self::Continue)
    }
}

/// One numbered frame. Cheap to clone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Frame {
    /// The frame's epoch and sequence number.
    pub position: Position,
    /// Whether the frame holds headers, audio or a title.
    pub kind: FrameKind,
    /// Play time in microseconds, or 0 if unknown.
    pub duration_us: u32,
    /// The bytes that listeners receive.
    pub data: Bytes,
}

/// A frame as a parser produces it, before the splicer assigns its position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cut {
    /// Whether the frame holds headers or audio. Never `Title`.
    pub kind: FrameKind,
    /// Play time in microseconds, or 0 if unknown.
    pub duration_us: u32,
    /// The frame's encoded bytes.
    pub data: Bytes,
}
