//! Measures the loudness of decoded audio, and finds its silences and its segue point. This module does no IO.

use std::cmp::Reverse;

use autoradio_machine::library::{Levels, Silence, Track};
use autoradio_text::InvalidValue;
use ebur128::{EbuR128, Mode};

/// Audio counts as silence if its peaks are this far below the track's loudness.
const SILENCE_BELOW_DB: f64 = 42.0;
/// The loudness that is assumed for a sound that is too short to measure.
const ASSUMED_LUFS: f64 = -18.0;
/// Peaks are sorted into steps of 1 dB below full scale.
const STEPS: u8 = 120;
const BLOCKS_PER_S: u32 = 10;
/// A silence inside a file counts from 10 s on. Rests, and the pauses between movements, are shorter.
const SILENCE_MIN_BLOCKS: usize = 100;
/// The next track starts when the momentary loudness has fallen this far below the track's loudness for the last time.
const SEGUE_BELOW_CDB: i32 = 800;
/// Later levels for the segue point, each with a number of blocks. If an ending stays above such a level for longer
/// than that, it is still music. The first is for a slow fade, and the second for a quiet last passage.
const LONG_ENDINGS: [(i32, usize); 2] = [(1_400, 40), (2_500, 150)];

/// A tenth of a second. The blocks of 24 hours take 3.5 MB.
#[derive(Clone, Copy)]
struct Block {
    /// The loudness of the 400 ms that end with this block.
    momentary_cdb: i16,
    peak_step: u8,
}

/// Measures stereo samples.
pub struct Meter {
    loudness: EbuR128,
    rate_hz: u32,
    frames: u64,
    peak: f32,
    /// For each step, the frames from the first to the last millisecond whose peak is in that step.
    spans: [Option<(u64, u64)>; STEPS as usize],
    blocks: Vec<Block>,
    /// The frames and the peak of the block that is not complete yet.
    block_frames: usize,
    block_peak: f32,
}

#[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the values are clamped")]
fn step_of(db: f64) -> u8 {
    (-db).clamp(0.0, STEPS.into()) as u8
}

#[allow(clippy::cast_possible_truncation, reason = "the value is clamped")]
fn hundredths(db: f64) -> i16 {
    (db.clamp(-200.0, 200.0) * 100.0).round() as i16
}

fn decibels(amplitude: f32) -> f64 {
    20.0 * f64::from(amplitude).log10()
}

impl Meter {
    /// Creates a meter for one file.
    ///
    /// # Errors
    /// If the sample rate is not supported.
    pub fn new(rate_hz: u32) -> Result<Self, InvalidValue> {
        let loudness = EbuR128::new(2, rate_hz, Mode::I | Mode::HISTOGRAM).ok().filter(|_| rate_hz >= 4_000);
        let loudness = loudness.ok_or_else(|| format!("its sample rate of {rate_hz} Hz is not supported"))?;
        let (spans, blocks) = ([None; STEPS as usize], Vec::new());
        Ok(Self { loudness, rate_hz, frames: 0, peak: 0.0, spans, blocks, block_frames: 0, block_peak: 0.0 })
    }

    /// Adds whole frames of interleaved samples.
    ///
    /// # Errors
    /// If the samples are damaged.
    pub fn push(&mut self, mut samples: &[f32]) -> Result<(), InvalidValue> {
        if !samples.iter().all(|sample| sample.is_finite()) {
            return Err("it is damaged: some samples are not numbers".into());
        }
        let failure = |error| format!("its loudness cannot be measured: {error}");
        let block_frames = (self.rate_hz / BLOCKS_PER_S) as usize;
        while !samples.is_empty() {
            let (part, rest) = samples.split_at(samples.len().min(2 * (block_frames - self.block_frames)));
            self.loudness.add_frames_f32(part).map_err(failure)?;
            self.note_peaks(part);
            self.block_frames += part.len() / 2;
            if self.block_frames == block_frames {
                let momentary_cdb = hundredths(self.loudness.loudness_momentary().map_err(failure)?);
                self.blocks.push(Block { momentary_cdb, peak_step: step_of(decibels(self.block_peak)) });
                self.block_frames = 0;
                self.block_peak = 0.0;
            }
            samples = rest;
        }
        Ok(())
    }

    fn note_peaks(&mut self, samples: &[f32]) {
        for millisecond in samples.chunks(self.rate_hz as usize / 1_000 * 2) {
            let peak = millisecond.iter().fold(0.0, |peak: f32, sample| peak.max(sample.abs()));
            let end = self.frames + millisecond.len() as u64 / 2;
            if let Some(span) = self.spans.get_mut(usize::from(step_of(decibels(peak)))) {
                *span = Some((span.map_or(self.frames, |(first, _)| first), end));
            }
            self.frames = end;
            self.peak = self.peak.max(peak);
            self.block_peak = self.block_peak.max(peak);
        }
    }

    /// Returns the measurements, and the longest silences between the start and the end, in order.
    #[must_use]
    pub fn finish(self) -> (Levels, Vec<Silence>) {
        let loudness = self.loudness.loudness_global().ok().filter(|lufs| lufs.is_finite());
        let silent_step = step_of(loudness.unwrap_or(ASSUMED_LUFS) - SILENCE_BELOW_DB);
        let audible = self.spans[..silent_step.into()].iter().flatten().copied();
        let audible = audible.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)));
        // A file that is silent throughout is meant as a pause.
        let (start_us, end_us) =
            audible.map_or((0, self.us(self.frames)), |(start, end)| (self.us(start), self.us(end)));
        let silences = self.silences(silent_step, start_us, end_us);
        let loudness_cdb = loudness.map(|lufs| hundredths(lufs).into());
        // A hidden track plays, however quiet it is.
        let earliest_us = silences.last().map_or(start_us, |silence| silence.end_us);
        let segue_us = loudness_cdb.and_then(|cdb| self.segue_us(cdb)).filter(|at_us| *at_us > earliest_us);
        let levels = Levels {
            length_us: self.us(self.frames),
            start_us,
            end_us,
            segue_us: Some(segue_us.map_or(end_us, |at_us| at_us.min(end_us))),
            loudness_cdb,
            peak_cdb: hundredths(decibels(self.peak)).into(),
            changes_format: false,
        };
        (levels, silences)
    }

    fn us(&self, frames: u64) -> u64 {
        (frames * 1_000_000 + u64::from(self.rate_hz / 2)) / u64::from(self.rate_hz)
    }

    fn block_start_us(&self, index: usize) -> u64 {
        self.us(index as u64 * u64::from(self.rate_hz / BLOCKS_PER_S))
    }

    /// `None` if the file is loud to its end.
    fn segue_us(&self, loudness_cdb: i32) -> Option<u64> {
        let last_above = |below_cdb: i32| {
            self.blocks.iter().rposition(|block| i32::from(block.momentary_cdb) >= loudness_cdb - below_cdb)
        };
        let mut last = last_above(SEGUE_BELOW_CDB)?;
        for (below_cdb, blocks_max) in LONG_ENDINGS {
            last = last_above(below_cdb).filter(|later| *later > last + blocks_max).unwrap_or(last);
        }
        (last + 1 < self.blocks.len()).then(|| self.block_start_us(last + 1))
    }

    fn silences(&self, silent_step: u8, start_us: u64, end_us: u64) -> Vec<Silence> {
        let is_silent = |block: &Block| block.peak_step >= silent_step;
        let (mut silences, mut first) = (Vec::new(), 0);
        for run in self.blocks.chunk_by(|a, b| is_silent(a) == is_silent(b)) {
            if run.len() >= SILENCE_MIN_BLOCKS && run.first().is_some_and(is_silent) {
                let (start_us, end_us) = (self.block_start_us(first), self.block_start_us(first + run.len()));
                silences.push(Silence { start_us, end_us });
            }
            first += run.len();
        }
        silences.retain(|silence| start_us < silence.start_us && silence.end_us < end_us);
        silences.sort_by_key(|silence| Reverse(silence.end_us - silence.start_us));
        silences.truncate(Track::SILENCES_MAX);
        silences.sort_by_key(|silence| silence.start_us);
        silences
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Measures a tone of 1 kHz that has these amplitudes for these numbers of milliseconds.
    fn measure_all(parts: &[(f32, usize)]) -> (Levels, Vec<Silence>) {
        let mut meter = Meter::new(8_000).unwrap();
        for (amplitude, ms) in parts {
            let tone = (0..8_u8).flat_map(|n| [amplitude * (f32::from(n) / 8.0 * std::f32::consts::TAU).sin(); 2]);
            meter.push(&Vec::from_iter(tone).repeat(*ms)).unwrap();
        }
        meter.finish()
    }

    fn measure(parts: &[(f32, usize)]) -> Levels {
        measure_all(parts).0
    }

    /// The segue point of a minute of music with this ending, in tenths of a second after that minute.
    fn segue_ds(ending: &[(f32, usize)]) -> u64 {
        (measure(&[&[(0.5, 60_000)], ending].concat()).segue_us.unwrap() - 60_000_000) / 100_000
    }

    /// Falls by 1 dB at each step.
    fn fade(step_ms: usize) -> Vec<(f32, usize)> {
        (1..60_u8).map(|db| (0.5 * 10_f32.powf(-f32::from(db) / 20.0), step_ms)).collect()
    }

    #[test]
    fn cold_ending_stays_whole() {
        for ending in [&[(0.5, 70)][..], &[(0.0, 3_000)], &[(0.0, 2_000), (0.5, 250), (0.0, 1_000)]] {
            let levels = measure(&[&[(0.5, 5_000)], ending].concat());
            assert_eq!(levels.segue_us, Some(levels.end_us), "{ending:?}");
        }
    }

    #[test]
    fn segue_point_is_where_the_ending_has_become_quiet() {
        let found = [segue_ds(&fade(200)), segue_ds(&fade(1_000)), segue_ds(&[(0.06, 20_000), (0.01, 3_000)])];
        let expected = [16..=20, 140..=155, 200..=204];
        assert!(found.iter().zip(expected).all(|(ds, range)| range.contains(ds)), "{found:?}");
    }

    #[test]
    fn only_long_silences_inside_the_file_are_listed() {
        let parts =
            [(0.0, 11_000), (0.5, 4_000), (0.0, 9_000), (0.5, 1_000), (0.0, 45_000), (0.01, 4_000), (0.0, 12_000)];
        let (levels, silences) = measure_all(&parts);
        assert_eq!(silences, [Silence { start_us: 25_000_000, end_us: 70_000_000 }]);
        assert_eq!(levels.segue_us, Some(74_000_000), "the quiet hidden track must play");
    }

    #[test]
    fn longest_silences_are_kept_in_order() {
        let parts = (0..34).flat_map(|n| [(0.5, 500), (0.0, 10_000 + 100 * n)]).chain([(0.5, 500)]);
        let lengths_ms = measure_all(&Vec::from_iter(parts)).1.into_iter().map(|it| (it.end_us - it.start_us) / 1_000);
        assert_eq!(Vec::from_iter(lengths_ms), Vec::from_iter((2..34).map(|n| 10_000 + 100 * n)));
    }

    #[test]
    fn stereo_tone_has_the_loudness_of_its_peak() {
        let levels = measure(&[(0.1, 5_000)]);
        assert!(levels.loudness_cdb.unwrap().abs_diff(-2_000) <= 30 && levels.peak_cdb == -2_000, "{levels:?}");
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
        let (levels, silences) = measure_all(&[(0.0, 20_000)]);
        assert_eq!((levels.loudness_cdb, levels.start_us, levels.end_us), (None, 0, 20_000_000));
        assert_eq!((levels.segue_us, silences), (Some(20_000_000), Vec::new()));
    }

    #[test]
    fn samples_that_are_not_numbers_are_rejected() {
        assert!(Meter::new(44_100).unwrap().push(&[0.0, f32::NAN]).is_err());
    }
}
