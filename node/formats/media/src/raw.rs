//! Passes through streams of unknown codecs, split at arbitrary points.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{Cut, FrameKind};

/// Limit on the frame size, so that a frame fits into one write.
const FRAME_BYTES_MAX: usize = 16 * 1024;

/// Turns any bytes into frames without parsing them.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct RawParser;

impl RawParser {
    #[allow(clippy::unused_self, reason = "same signature as the other parsers")]
    pub(crate) fn push(&mut self, bytes: &Bytes) -> Vec<Cut> {
        let chunk = |at: usize| bytes.slice(at..bytes.len().min(at + FRAME_BYTES_MAX));
        let cut = |data| Cut { kind: FrameKind::Join, duration_us: 0, data };
        (0..bytes.len()).step_by(FRAME_BYTES_MAX).map(|at| cut(chunk(at))).collect()
    }
}
