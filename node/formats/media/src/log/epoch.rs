//! Per-epoch totals of a mount log.

use serde::{Deserialize, Serialize};

use super::EpochStart;
use crate::{Container, Frame};

/// Bit rate assumed for frames without durations. At this rate a burst equals Icecast's 64 KiB.
const NOMINAL_BITS_PER_S: u64 = 128_000;

/// An epoch's parameters and the totals of its retained frames.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Epoch {
    pub(super) start: EpochStart,
    pub(super) container: Container,
    frames: usize,
    /// Total duration of the retained frames whose duration is known.
    duration_us: u64,
    /// Total size of the epoch's retained audio, in bytes.
    audio_bytes: u64,
}

impl Epoch {
    pub(super) fn new(start: EpochStart) -> Self {
        Self { container: Container::of_mime(&start.content_type), start, frames: 0, duration_us: 0, audio_bytes: 0 }
    }

    pub(super) fn add(&mut self, frame: &Frame) {
        self.frames += 1;
        if let Some((us, bytes)) = audio(frame) {
            self.duration_us += us;
            self.audio_bytes += bytes;
        }
    }

    pub(super) fn remove(&mut self, frame: &Frame) {
        self.frames -= 1;
        if let Some((us, bytes)) = audio(frame) {
            self.duration_us -= us;
            self.audio_bytes -= bytes;
        }
    }

    pub(super) fn has_frames(&self) -> bool {
        self.frames > 0
    }

    /// Returns a frame's play time. In an epoch whose frames have durations, a frame without a duration counts as 0. An
    /// example is an Ogg page on which no packet ends.
    pub(super) fn play_time_us(&self, frame: &Frame) -> u64 {
        match audio(frame) {
            None => 0,
            Some((_, bytes)) if self.duration_us == 0 => nominal_us(bytes),
            Some((us, _)) => us,
        }
    }

    /// Returns the total audio bytes and duration, or `None` if the frames have no durations.
    pub(super) fn timed(&self) -> Option<(u64, u64)> {
        (self.duration_us > 0).then_some((self.audio_bytes, self.duration_us))
    }
}

fn nominal_us(bytes: u64) -> u64 {
    bytes * 8_000_000 / NOMINAL_BITS_PER_S
}

/// Returns the duration and size of an audio frame, or `None` for other frames.
fn audio(frame: &Frame) -> Option<(u64, u64)> {
    frame.kind.is_media().then(|| (frame.duration_us.into(), frame.data.len() as u64))
}
