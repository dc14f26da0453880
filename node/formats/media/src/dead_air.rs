//! Detects dead air by measuring how long decoded audio has been silent.
//!
//! Time is counted in samples instead of wall time, so that a late decoder is not mistaken for silence.

mod decoder;
#[cfg(test)]
mod real_audio_tests;
mod watch;

use std::time::Duration;

pub use self::watch::SilenceWatch;

/// Samples per channel in one analysis window of 100 ms.
const WINDOW_SAMPLES: u32 = DeadAir::RATE_HZ / 10;
const WINDOW: Duration = Duration::from_millis(100);
/// Peak-to-peak threshold of −50 dBFS: above the hiss of an open line and below the quietest music. Peak-to-peak is
/// used because a frozen sound card may hold a non-zero level.
const PEAK_TO_PEAK_MIN: u16 = 207;

/// Measures silence in 16-bit little-endian stereo PCM at [`DeadAir::RATE_HZ`]. The input is stereo because opposite
/// phases would cancel in a mono downmix.
#[derive(Clone, Debug, Default)]
pub struct DeadAir {
    /// Leftover bytes of an incomplete window.
    buffer: Vec<u8>,
    silent: Duration,
}

impl DeadAir {
    /// The sample rate that the input must have.
    pub const RATE_HZ: u32 = 8_000;

    /// Creates a detector for audio that has already been silent for the given time.
    #[must_use]
    pub fn after(silent: Duration) -> Self {
        Self { buffer: Vec::new(), silent }
    }

    /// Processes a chunk of any length, and returns the duration of the silence at its end.
    pub fn push(&mut self, pcm: &[u8]) -> Duration {
        self.buffer.extend_from_slice(pcm);
        let (windows, rest) = self.buffer.as_chunks::<{ WINDOW_SAMPLES as usize * 4 }>();
        for window in windows {
            let is_audible = (0..2).any(|channel| peak_to_peak(window, channel) >= PEAK_TO_PEAK_MIN);
            self.silent = if is_audible { Duration::ZERO } else { self.silent.saturating_add(WINDOW) };
        }
        self.buffer = rest.to_vec();
        self.silent
    }
}

fn peak_to_peak(window: &[u8], channel: usize) -> u16 {
    let samples = window.as_chunks().0.iter().skip(channel).step_by(2).map(|bytes| i16::from_le_bytes(*bytes));
    let (low, high) = samples.fold((i16::MAX, i16::MIN), |(low, high), sample| (low.min(sample), high.max(sample)));
    high.abs_diff(low)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn second(frames: [[i16; 2]; 2]) -> Vec<u8> {
        frames.repeat(4_000).into_iter().flatten().flat_map(i16::to_le_bytes).collect()
    }

    proptest::proptest! {
        #[test]
        fn hiss_and_a_frozen_level_are_silent_and_one_quiet_channel_is_not(cut in 1_usize..5_000) {
            let mut detector = DeadAir::default();
            let mut push = |frames| second(frames).chunks(cut).fold(0, |_, pcm| detector.push(pcm).as_millis());
            assert_eq!(push([[40, -40], [-40, 40]]), 1_000);
            assert_eq!(push([[9_000, -700], [9_000, -700]]), 2_000);
            assert_eq!(push([[0, 200], [0, -200]]), 0);
            assert_eq!(push([[i16::MIN, i16::MAX], [i16::MAX, i16::MIN]]), 0);
        }
    }
}
