//! Keeps the sum of two tracks at full level below the format's ceiling.
//!
//! The gain is a whole number that depends only on the samples from [`RELEASE`] before to [`ATTACK`] after it. A mix's
//! pre-roll and post-roll are longer than that, so a segment has the same samples wherever it begins and ends.

use std::{ops::Range, time::Duration};

use super::Mix;

/// The time in which the gain can fall from 1 to 0, and the time in which it can rise again.
const ATTACK: Duration = Duration::from_millis(20);
const RELEASE: Duration = Duration::from_millis(600);
/// A gain of 1. An `f32` holds every whole number up to this exactly.
const UNITY: u32 = 1 << 24;

/// Limits one mix, block by block.
pub(crate) struct Limiter<'a> {
    overlaps: &'a [Range<u64>],
    channels: usize,
    ceiling: f32,
    /// The most that the gain changes from one sample to the next.
    attack_step: u32,
    release_step: u32,
    /// The gain of the last sample that has come in.
    gain: u32,
    /// The place of the next sample that comes in, and the mix's end.
    place: u64,
    end: u64,
    /// The samples whose gain may still fall, and those gains.
    held: Vec<f32>,
    gains: Vec<u32>,
}

#[allow(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "all values are at most UNITY"
)]
impl<'a> Limiter<'a> {
    pub(crate) fn new(mix: &'a Mix) -> Self {
        let step = |time| u64::from(UNITY).div_ceil(mix.format.samples(time).max(1)) as u32;
        Self {
            overlaps: &mix.overlaps,
            channels: mix.format.channels(),
            ceiling: 10_f32.powf(mix.format.ceiling_cdb() as f32 / 2_000.0),
            attack_step: step(ATTACK),
            release_step: step(RELEASE),
            gain: UNITY,
            place: 0,
            end: mix.samples,
            held: Vec::new(),
            gains: Vec::new(),
        }
    }

    /// Replaces the next block of the mix with the samples that are ready. After the last block, none are left.
    pub(crate) fn process(&mut self, block: &mut Vec<f32>) {
        let places = self.place..self.place + (block.len() / self.channels) as u64;
        let look_ahead = UNITY.div_ceil(self.attack_step);
        self.place = places.end;
        let is_near = |it: &Range<u64>| it.start < places.end + u64::from(look_ahead) && places.start < it.end;
        if self.gain == UNITY && self.gains.iter().all(|gain| *gain == UNITY) && !self.overlaps.iter().any(is_near) {
            self.gains.clear();
            block.splice(..0, self.held.drain(..));
            return;
        }
        for (place, frame) in places.zip(block.chunks_exact(self.channels)) {
            let peak = frame.iter().fold(0.0, |peak: f32, sample| peak.max(sample.abs()));
            self.gain = (self.gain + self.release_step).min(UNITY);
            if peak > self.ceiling && self.overlaps.iter().any(|overlap| overlap.contains(&place)) {
                self.gain = self.gain.min((self.ceiling / peak * UNITY as f32) as u32);
            }
            self.gains.push(self.gain);
        }
        let mut later = UNITY;
        for gain in self.gains.iter_mut().rev() {
            *gain = (*gain).min(later + self.attack_step);
            later = *gain;
        }
        self.held.append(block);
        let ready = self.gains.len().saturating_sub(if self.place < self.end { look_ahead as usize } else { 0 });
        block.extend(self.held.drain(..ready * self.channels));
        for (frame, gain) in block.chunks_exact_mut(self.channels).zip(self.gains.drain(..ready)) {
            for sample in frame {
                *sample *= gain as f32 / UNITY as f32;
            }
        }
    }
}
