//! Follows an HLS listener's position in a mount's past. This module does no IO and reads no clock.

use super::Way;

/// Consecutive fetches are at most this far apart in the programme, unless the listener seeks. It allows for long video
/// segments, and for fetches that different nodes report out of order.
const STEP_MS_MAX: u64 = 30_000;
/// How far a player may fetch ahead of its delay, or fall behind it.
const DRIFT_MS_MAX: u64 = 60_000;

/// The position of a listener. The default is that of a live listener.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Playhead {
    delay_ms: u32,
    /// When the last fetched segment was on air.
    aired_ms: Option<u64>,
}

impl Playhead {
    /// The position of a listener who starts at `now_ms` with the segment that was on air at `aired_ms`.
    pub(crate) fn at(aired_ms: u64, now_ms: u64) -> Self {
        Self { delay_ms: now_ms.saturating_sub(aired_ms).try_into().unwrap_or(u32::MAX), aired_ms: Some(aired_ms) }
    }

    pub(crate) fn way(self) -> Way {
        Way::DelayedHls { delay_ms: self.delay_ms }
    }

    /// Notes a fetch. Returns whether it has changed the delay, so that the listener needs a new part.
    pub(crate) fn advance(&mut self, aired_ms: u64, now_ms: u64) -> bool {
        let has_jumped =
            self.aired_ms.replace(aired_ms).is_some_and(|last_ms| last_ms.abs_diff(aired_ms) > STEP_MS_MAX)
                || now_ms.saturating_sub(aired_ms).abs_diff(self.delay_ms.into()) > DRIFT_MS_MAX;
        if has_jumped {
            *self = Self::at(aired_ms, now_ms);
        }
        has_jumped
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delay_changes_with_a_seek_but_not_with_buffering() {
        let mut playhead = Playhead::at(100_000, 500_000);
        for (aired_ms, now_ms) in [(106_000, 500_100), (112_000, 500_200), (118_000, 506_000)] {
            assert!(!playhead.advance(aired_ms, now_ms));
        }
        assert_eq!(playhead.way(), Way::DelayedHls { delay_ms: 400_000 });
        assert!(playhead.advance(80_000, 510_000));
        assert_eq!(playhead.way(), Way::DelayedHls { delay_ms: 430_000 });
    }

    #[test]
    fn delay_follows_a_player_that_fetches_far_ahead() {
        let mut playhead = Playhead::at(100_000, 500_000);
        let first_jump = (1..20).find(|segment| playhead.advance(100_000 + segment * 6_000, 500_000));
        assert_eq!((first_jump, playhead.way()), (Some(11), Way::DelayedHls { delay_ms: 334_000 }));
    }
}
