//! Dates HLS segments. A date follows from the previous date and the audio in between, so it is free of network jitter.
//! Small corrections keep the dates close to the wall clock.

use crate::track::rescale;

/// Dates that are this close to the wall clock are not corrected, because the arrival of audio varies by this much.
const JITTER_MS: u64 = 1_000;
/// The largest gradual correction per segment. It offsets an encoder whose clock is wrong by 0.5 %.
const SLEW_MS_MAX: u64 = 30;
/// Dates that lag by more than this jump to the wall clock, because audio is missing.
const BEHIND_MS_MAX: u64 = 3_000;
/// Dates that lead by more than this jump back, because the wall clock was wrong. A source's initial burst is shorter.
const AHEAD_MS_MAX: u64 = 60_000;

/// Computes the date of each segment from the date of the segment before it.
#[derive(Debug, Default)]
pub(super) struct SegmentClock {
    /// The date of the open segment, as Unix time.
    open_ms: Option<u64>,
    /// The play time of the open segment so far.
    played_flicks: u64,
    /// Whether the open segment arrived on time. A single late segment may be a stall that the source makes up for.
    was_on_time: bool,
}

impl SegmentClock {
    /// Continues an open segment that another source began.
    pub(super) fn resume(open_ms: Option<u64>, played_flicks: u64) -> Self {
        Self { open_ms, played_flicks, was_on_time: false }
    }

    pub(super) fn advance(&mut self, flicks: u64) {
        self.played_flicks = self.played_flicks.saturating_add(flicks);
    }

    /// Starts a segment whose first packet arrived at `arrival_ms`, and returns its date.
    pub(super) fn start_segment(&mut self, arrival_ms: u64) -> u64 {
        let played_ms = rescale(std::mem::take(&mut self.played_flicks), 2_000).div_ceil(2);
        let steady_ms = self.open_ms.map_or(arrival_ms, |open_ms| open_ms.saturating_add(played_ms));
        let (behind_ms, ahead_ms) = (arrival_ms.saturating_sub(steady_ms), steady_ms.saturating_sub(arrival_ms));
        let slew = |error_ms: u64| error_ms.saturating_sub(JITTER_MS).min(SLEW_MS_MAX).min(played_ms);
        let is_late = behind_ms > BEHIND_MS_MAX;
        let jumps = (is_late && !self.was_on_time) || ahead_ms > AHEAD_MS_MAX;
        self.was_on_time = jumps || !is_late;
        *self.open_ms.insert(if jumps { arrival_ms } else { steady_ms + slew(behind_ms) - slew(ahead_ms) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::FLICKS_PER_S;

    /// The dates of six-second segments that arrive at these times.
    fn dates(arrivals_ms: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let mut clock = SegmentClock::default();
        let date = |arrival_ms| (clock.start_segment(arrival_ms), clock.advance(6 * FLICKS_PER_S)).0;
        arrivals_ms.into_iter().map(date).collect()
    }

    #[test]
    fn dates_ignore_jitter_and_jump_after_missing_audio_or_a_clock_change() {
        assert_eq!(dates([0, 6_900, 11_200, 25_000, 25_001]), [0, 6_000, 12_000, 18_030, 24_030]);
        assert_eq!(dates([0, 16_000, 22_000, 28_000]), [0, 6_030, 22_000, 28_000]);
        assert_eq!(dates([3_600_000, 6_000, 12_000]), [3_600_000, 6_000, 12_000]);
    }

    #[test]
    fn dates_stay_with_the_wall_clock_for_a_day() {
        for interval_ms in [5_980, 6_020] {
            let dates = dates((0..14_400).map(|n| n * interval_ms));
            assert!(dates.windows(2).all(|pair| (pair[1] - pair[0]).abs_diff(6_000) <= SLEW_MS_MAX));
            assert!(dates[14_399].abs_diff(14_399 * interval_ms) <= JITTER_MS + SLEW_MS_MAX);
        }
    }
}
