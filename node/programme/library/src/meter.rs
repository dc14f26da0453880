//! Measures the loudness of decoded audio, and finds the silence at its ends. This module does no IO.

use autoradio_machine::library::Levels;
use autoradio_text::InvalidValue;
use ebur128::{EbuR128, Mode};

/// Audio counts as silence if its peaks are this far below the track's loudness.
const SILENCE_BELOW_DB: f64 = 42.0;
/// The loudness that is assumed for a sound that is too short to measure.
const ASSUMED_LUFS: f64 = -18.0;
/// Peaks are sorted into steps of 1 dB below full scale.
const STEPS: usize = 120;

/// Takes stereo samples of any length in constant memory.
pub(crate) struct Meter {
    loudness: EbuR128,
    rate_hz: u32,
    frames: u64,
    peak: f32,
    /// For each step, the frames from the first to the last millisecond whose peak is in that step.
    spans: [Option<(u64, u64)>; STEPS],
}

#[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the values are clamped")]
fn step_of(db: f64) -> usize {
    (-db).clamp(0.0, STEPS as f64) as usize
}

#[allow(clippy::cast_possible_truncation, reason = "the value is clamped")]
fn hundredths(db: f64) -> i32 {
    (db.clamp(-200.0, 200.0) * 100.0).round() as i32
}

fn decibels(amplitude: f32) -> f64 {
    20.0 * f64::from(amplitude).log10()
}

impl Meter {
    pub(crate) fn new(rate_hz: u32) -> Result<Self, InvalidValue> {
        let loudness = EbuR128::new(2, rate_hz, Mode::I | Mode::HISTOGRAM).ok().filter(|_| rate_hz >= 4_000);
        let loudness = loudness.ok_or_else(|| format!("its sample rate of {rate_hz} Hz is not supported"))?;
        Ok(Self { loudness, rate_hz, frames: 0, peak: 0.0, spans: [None; STEPS] })
    }

    /// Adds whole frames of interleaved samples.
    pub(crate) fn push(&mut self, samples: &[f32]) -> Result<(), InvalidValue> {
        if !samples.iter().all(|sample| sample.is_finite()) {
            return Err("it is damaged: some samples are not numbers".into());
        }
        self.loudness.add_frames_f32(samples).map_err(|error| format!("its loudness cannot be measured: {error}"))?;
        for block in samples.chunks(self.rate_hz as usize / 1_000 * 2) {
            let peak = block.iter().fold(0.0, |peak: f32, sample| peak.max(sample.abs()));
            let end = self.frames + block.len() as u64 / 2;
            if let Some(span) = self.spans.get_mut(step_of(decibels(peak))) {
                *span = Some((span.map_or(self.frames, |(first, _)| first), end));
            }
            (self.frames, self.peak) = (end, self.peak.max(peak));
        }
        Ok(())
    }

    pub(crate) fn finish(self) -> Levels {
        let loudness = self.loudness.loudness_global().ok().filter(|lufs| lufs.is_finite());
        let audible = self.spans[..step_of(loudness.unwrap_or(ASSUMED_LUFS) - SILENCE_BELOW_DB)].iter().flatten();
        // A file that is silent throughout is meant as a pause.
        let (start, end) = audible.copied().reduce(|a, b| (a.0.min(b.0), a.1.max(b.1))).unwrap_or((0, self.frames));
        let us = |frames: u64| (frames * 1_000_000 + u64::from(self.rate_hz / 2)) / u64::from(self.rate_hz);
        Levels {
            length_us: us(self.frames),
            start_us: us(start),
            end_us: us(end),
            loudness_cdb: loudness.map(hundredths),
            peak_cdb: hundredths(decibels(self.peak)),
            changes_format: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Measures a tone of 1 kHz that has these amplitudes for these numbers of milliseconds.
    fn measure(parts: &[(f32, usize)]) -> Levels {
        let mut meter = Meter::new(48_000).unwrap();
        for (amplitude, ms) in parts {
            let tone = (0..48_u8).flat_map(|n| [amplitude * (f32::from(n) / 48.0 * std::f32::consts::TAU).sin(); 2]);
            meter.push(&Vec::from_iter(tone).repeat(*ms)).unwrap();
        }
        meter.finish()
    }

    #[test]
    fn stereo_tone_has_the_loudness_of_its_peak() {
        let levels = measure(&[(0.1, 5_000)]);
        assert!(levels.loudness_cdb.unwrap().abs_diff(-2_000) <= 10 && levels.peak_cdb == -2_000, "{levels:?}");
        assert_eq!((levels.start_us, levels.end_us, levels.length_us), (0, 5_000_000, 5_000_000));
    }

    #[test]
    fn silence_is_relative_to_the_loudness() {
        let ends = |amplitude| {
            let levels =
                measure(&[(0.0, 300), (0.001, 200), (amplitude, 3_000), (0.0, 900), (amplitude, 500), (0.0, 700)]);
            (levels.start_us, levels.end_us)
        };
        assert_eq!([ends(0.8), ends(0.02)], [(500_000, 4_900_000), (300_000, 4_900_000)]);
    }

    #[test]
    fn silent_file_keeps_its_length() {
        let levels = measure(&[(0.0, 2_000)]);
        assert_eq!((levels.loudness_cdb, levels.start_us, levels.end_us), (None, 0, 2_000_000));
    }

    #[test]
    fn samples_that_are_not_numbers_are_rejected() {
        assert!(Meter::new(44_100).unwrap().push(&[0.0, f32::NAN]).is_err());
    }
}
