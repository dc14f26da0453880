//! Detects when a source has fallen behind real time and is not going to catch up.

use std::time::Duration;

use super::{TOLERANCE_US, duration};

/// The length of one measurement window. It exceeds the jitter of a healthy connection.
const WINDOW: Duration = Duration::from_millis(1_500);
/// The playout lead counts as steady if it changes by less than this many microseconds between two windows. The lead
/// changes faster while a connection is catching up.
const STEADY_US: u64 = 150_000;
/// The smallest lag behind real time that is reported, in microseconds. Smaller lags are ignored, so that a slow
/// encoder clock does not cause frequent corrections.
pub const DEFICIT_MIN_US: i64 = TOLERANCE_US * 3 / 2;

/// Tracks how far the log is ahead of real time: the highest lead in each of the last two time windows in which audio
/// was played.
#[derive(Clone, Copy, Debug, Default)]
pub struct LeadTrend {
    /// The start time of the current window, and the highest playout lead in that window, in microseconds.
    current: Option<(Duration, i64)>,
    previous_us: Option<i64>,
}

impl LeadTrend {
    /// Records how far the audio is ahead of real time after an append. If the audio has been behind by a steady amount
    /// for two measurement windows, returns that deficit.
    pub fn record(&mut self, now: Duration, lead_us: i64) -> Option<Duration> {
        let (start, highest) = self.current.get_or_insert((now, lead_us));
        *highest = lead_us.max(*highest);
        if now < *start + WINDOW {
            return None;
        }
        let highest = *highest;
        self.current = None;
        let previous = self.previous_us.replace(highest)?;
        let deficit_us = -highest.max(previous);
        if deficit_us < DEFICIT_MIN_US || highest.abs_diff(previous) > STEADY_US {
            return None;
        }
        self.previous_us = None;
        Some(duration(deficit_us))
    }
}
