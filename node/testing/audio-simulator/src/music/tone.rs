//! The rising tone that encodes a track's number and the position in it.

use std::f64::consts::{PI, TAU};

use super::{RATE_HZ, SONGS};

/// The samples from which one position is measured.
pub(super) const BLOCK_SAMPLES: usize = 1_024;
pub(crate) const BLOCK_MS: u64 = BLOCK_SAMPLES as u64 * 1_000 / RATE_HZ as u64;

/// The first track's tone starts here, above the hum of the MP3 sources.
const LOWEST_HZ: f64 = 300.0;
/// A track of 25 s leaves 40 Hz of its band free, which separates the two tones of a crossfade.
const BAND_HZ: f64 = 440.0;
const RISE_HZ_PER_S: f64 = 16.0;
/// The standard deviation of the Gaussian window. With that window, a parabola fits the logarithm of a peak exactly.
const WINDOW_SAMPLES: f64 = BLOCK_SAMPLES as f64 / 7.0;
/// A tone with a smaller amplitude counts as silence.
const AMPLITUDE_MIN: f64 = 20.0;
/// The least share of a block's power in the three bins of its tone. The middle of a crossfade has about 0.45.
const SHARE_MIN: f64 = 0.3;

/// The cycles that a track's tone has made after this time.
pub(super) fn cycles(track: u8, seconds: f64) -> f64 {
    (LOWEST_HZ + BAND_HZ * f64::from(track) + RISE_HZ_PER_S * seconds / 2.0) * seconds
}

/// Measures blocks of samples.
pub(super) struct Detector {
    window: Vec<f64>,
    /// The cosine and the sine of each of the transform's angles.
    turns: Vec<(f64, f64)>,
}

impl Detector {
    pub(super) fn new() -> Self {
        let size = BLOCK_SAMPLES as f64;
        let weight = |at: usize| (-((at as f64 - size / 2.0) / WINDOW_SAMPLES).powi(2) / 2.0).exp();
        let turn = |at: usize| (-TAU * at as f64 / size).sin_cos();
        Self {
            window: (0..BLOCK_SAMPLES).map(weight).collect(),
            turns: (0..BLOCK_SAMPLES / 2).map(turn).map(|(sin, cos)| (cos, sin)).collect(),
        }
    }

    /// The loudest track, and its position in ms at the middle of the block. `None` if the block has no tone.
    pub(super) fn locate(&self, block: &[i16; BLOCK_SAMPLES]) -> Option<(u8, u64)> {
        let powers = self.powers(block);
        let bin = (1..powers.len() - 1).max_by(|one, other| powers[*one].total_cmp(&powers[*other]))?;
        let peak = [powers[bin - 1], powers[bin], powers[bin + 1]];
        let amplitude = peak[1].sqrt() / (WINDOW_SAMPLES * (PI / 2.0).sqrt());
        if amplitude < AMPLITUDE_MIN || peak.iter().sum::<f64>() < SHARE_MIN * powers.iter().sum::<f64>() {
            return None;
        }
        let [below, at, above] = peak.map(f64::ln);
        let exact_bin = bin as f64 + (above - below) / (2.0 * (2.0 * at - below - above));
        let above_lowest_hz = exact_bin * f64::from(RATE_HZ) / BLOCK_SAMPLES as f64 - LOWEST_HZ;
        let track = (above_lowest_hz / BAND_HZ).floor();
        let position_ms = (above_lowest_hz - track * BAND_HZ) / RISE_HZ_PER_S * 1e3;
        (0.0..=f64::from(SONGS)).contains(&track).then_some((track as u8, position_ms.round() as u64))
    }

    /// The power spectrum, by a radix-2 FFT.
    fn powers(&self, block: &[i16; BLOCK_SAMPLES]) -> Vec<f64> {
        let mut bins = [(0.0, 0.0); BLOCK_SAMPLES];
        for (at, (sample, weight)) in block.iter().zip(&self.window).enumerate() {
            bins[at.reverse_bits() >> (usize::BITS - BLOCK_SAMPLES.ilog2())].0 = f64::from(*sample) * weight;
        }
        for half in (0..BLOCK_SAMPLES.ilog2()).map(|level| 1 << level) {
            for pair in 0..BLOCK_SAMPLES / 2 {
                let low = pair + pair / half * half;
                let ((cos, sin), (re, im)) = (self.turns[pair % half * (BLOCK_SAMPLES / 2 / half)], bins[low + half]);
                let turned = (re * cos - im * sin, re * sin + im * cos);
                bins[low + half] = (bins[low].0 - turned.0, bins[low].1 - turned.1);
                bins[low] = (bins[low].0 + turned.0, bins[low].1 + turned.1);
            }
        }
        bins[..BLOCK_SAMPLES / 2].iter().map(|(re, im)| re * re + im * im).collect()
    }
}
