//! Orders pictures and audio packets by their decoding times.
//!
//! Encoders send audio in batches, up to a second behind or ahead of the picture. Once both are in order, they end
//! together wherever the stream is cut, so a splice needs only a short pause.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use super::{
    packet::{TICKS_PER_S, elapsed},
    pes::Unit,
    programme::VIDEO,
};

/// The longest time for which one track waits for the other.
const WAIT_TICKS: i64 = TICKS_PER_S * 3 / 2;
/// The limits of the queues: more than the wait at the highest bit rate. They matter if time stamps do not advance.
const QUEUED_BYTES_MAX: usize = 8 * 1024 * 1024;
const QUEUED_UNITS_MAX: usize = 2_048;
/// A time stamp that goes back further than this is a jump in the source's clock. A smaller step is jitter.
pub(super) const BACK_TICKS_MAX: i64 = TICKS_PER_S / 20;
/// A time stamp that advances further than this is a jump in the source's clock.
pub(super) const STEP_TICKS_MAX: i64 = 10 * TICKS_PER_S;

#[derive(Debug, Default, Serialize, Deserialize)]
struct Queue {
    /// Each unit with the number of jumps before it. The tracks jump at different places in the source's stream.
    units: VecDeque<(u64, Unit)>,
    jumps: u64,
    newest: Option<i64>,
}

impl Queue {
    fn has_waited(&self) -> bool {
        let ends = self.units.front().zip(self.units.back());
        ends.is_some_and(|((_, first), (_, last))| elapsed(first.dts, last.dts).abs() >= WAIT_TICKS)
            || self.units.len() > QUEUED_UNITS_MAX
    }
}

/// Merges the video stream and the main audio stream.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Interleaver {
    video: Queue,
    audio: Queue,
    bytes: usize,
    /// The number of jumps before the most recently returned picture.
    jumps: u64,
}

impl Interleaver {
    pub(super) fn push(&mut self, unit: Unit) {
        let queue = if unit.stream == VIDEO { &mut self.video } else { &mut self.audio };
        let step = queue.newest.replace(unit.dts).map_or(0, |newest| elapsed(newest, unit.dts));
        queue.jumps += u64::from(!(-BACK_TICKS_MAX..=STEP_TICKS_MAX).contains(&step));
        self.bytes += unit.data.len();
        queue.units.push_back((queue.jumps, unit));
    }

    /// Returns the next unit. If `may_wait` is true, returns `None` while an earlier unit may still arrive.
    pub(super) fn pop(&mut self, may_wait: bool) -> Option<Unit> {
        loop {
            let is_overdue = self.video.has_waited() || self.audio.has_waited() || self.bytes > QUEUED_BYTES_MAX;
            if is_overdue && self.video.jumps != self.audio.jumps {
                self.forget_jumps();
            }
            let is_video = match (self.video.units.front(), self.audio.units.front()) {
                (Some(video), Some(audio)) if video.0 != audio.0 => video.0 < audio.0,
                (Some((_, picture)), Some((_, packet))) => elapsed(picture.dts, packet.dts) >= 0,
                _ if may_wait && !is_overdue => return None,
                (video, _) => video.is_some(),
            };
            let (jumps, unit) = if is_video { &mut self.video } else { &mut self.audio }.units.pop_front()?;
            self.bytes -= unit.data.len();
            if is_video {
                self.jumps = jumps;
            }
            // After a jump, the stream continues with a picture. Earlier audio has no frame to go into.
            if jumps == self.jumps {
                return Some(unit);
            }
        }
    }

    /// Gives up waiting for one track to jump as the other did.
    fn forget_jumps(&mut self) {
        (self.jumps, self.video.jumps, self.audio.jumps) = (0, 0, 0);
        self.video.units.iter_mut().chain(&mut self.audio.units).for_each(|(jumps, _)| *jumps = 0);
    }
}
