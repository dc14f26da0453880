//! Dead air: for how long decoded sound has been silent.
//!
//! It is counted in samples, not by a clock: a decoder that is late makes no silence.

use std::time::Duration;

/// Samples of each channel that are judged together: a tenth of a second.
const WINDOW_SAMPLES: u32 = DeadAir::RATE_HZ / 10;
const WINDOW: Duration = Duration::from_millis(100);
/// From the lowest sample to the highest: −50 dBFS, above the hiss of an open line and below the quietest music. By the swing, since
/// a sound card that froze holds a level, which need not be 0.
const SWING_MIN: u16 = 207;

/// Listens to PCM: 16 bits, little-endian, two channels (in one, opposite phases would cancel), at [`DeadAir::RATE_HZ`].
#[derive(Clone, Debug, Default)]
pub struct DeadAir {
    /// Less than a window.
    held: Vec<u8>,
    silent: Duration,
}

impl DeadAir {
    /// Samples a second.
    pub const RATE_HZ: u32 = 8_000;

    /// For sound that has been silent for so long already.
    #[must_use]
    pub fn after(silent: Duration) -> Self {
        Self { held: Vec::new(), silent }
    }

    /// Takes the next bytes, cut anywhere; gives for how long it has been silent at their end.
    pub fn push(&mut self, pcm: &[u8]) -> Duration {
        self.held.extend_from_slice(pcm);
        let mut windows = self.held.chunks_exact(WINDOW_SAMPLES as usize * 4);
        for window in &mut windows {
            let sounds = (0..2).any(|channel| swing(window, channel) >= SWING_MIN);
            self.silent = if sounds { Duration::ZERO } else { self.silent.saturating_add(WINDOW) };
        }
        self.held = windows.remainder().to_vec();
        self.silent
    }
}

fn swing(window: &[u8], channel: usize) -> u16 {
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
            let mut air = DeadAir::default();
            let mut push = |frames| second(frames).chunks(cut).fold(0, |_, pcm| air.push(pcm).as_millis());
            assert_eq!(push([[40, -40], [-40, 40]]), 1_000);
            assert_eq!(push([[9_000, -700], [9_000, -700]]), 2_000);
            assert_eq!(push([[0, 200], [0, -200]]), 0);
            assert_eq!(push([[i16::MIN, i16::MAX], [i16::MAX, i16::MIN]]), 0);
        }
    }
}
