//! Estimates how fast this node encodes, and whether a run will finish in time.

use std::time::Duration;

/// The length of the first segment after a skip or a fresh start.
pub(super) const FIRST_SEGMENT: Duration = Duration::from_secs(15);
/// Starting a run's processes costs about as much as encoding this much audio.
const START_COST: Duration = Duration::from_secs(10);
/// The range of [`Pace::margin`]. The minimum covers a short segment on an idle node, and the other nodes' next poll.
const MARGIN: (Duration, Duration) = (Duration::from_secs(3), Duration::from_secs(90));
/// A segment is at most this many times as long as the audio that is prepared before it.
const GROWTH_MAX: f64 = 4.0;
/// A slower run has been paused, and says nothing about the next one.
const COST_MAX: f64 = 2.0;
/// A run is not judged before it has lasted this long, and counts as stalled after this long without progress.
const STALL: Duration = Duration::from_secs(5);
/// The time that another node needs to notice a late run, to encode a segment, and to send it.
const HANDOVER: Duration = Duration::from_secs(10);

/// The time that this node takes per second of audio.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Pace(f64);

impl Default for Pace {
    /// The cost of MP3 on an idle core.
    fn default() -> Self {
        Self(0.04)
    }
}

impl Pace {
    /// Adds a measurement. A slow run counts in full, and a fast one only by half.
    pub(crate) fn after_run(self, audio: Duration, elapsed: Duration) -> Self {
        let cost = elapsed.div_duration_f64(audio + START_COST).min(COST_MAX);
        Self(cost.max(f64::midpoint(self.0, cost)))
    }

    /// How far ahead of the position a change can take effect.
    pub(crate) fn margin(self) -> Duration {
        ((FIRST_SEGMENT + START_COST).mul_f64(1.5 * self.0) + Duration::from_secs(1)).clamp(MARGIN.0, MARGIN.1)
    }

    /// The longest segment that is ready with time to spare if `lead` of audio precedes it. Encoding that audio takes
    /// a part of the lead too.
    pub(super) fn length_after(self, lead: Duration) -> Duration {
        lead.mul_f64(((1.0 / self.0 - 1.0) / 2.0).clamp(0.0, GROWTH_MAX))
    }
}

/// The step that a run has reached.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Stage {
    Copying,
    Queued,
    Encoding {
        elapsed: Duration,
        /// The time since the last progress.
        idle: Duration,
        /// The share of the audio that the encoder has received, from 0 to 1.
        done: f64,
    },
}

impl Stage {
    /// Why a run that began `age` ago may not finish within `time_left`, with the fix.
    pub(crate) fn delay(self, age: Duration, time_left: Duration) -> Option<&'static str> {
        let spare = time_left.saturating_sub(HANDOVER);
        match self {
            _ if age < STALL => None,
            Self::Copying if spare.is_zero() => {
                Some("a track is still being copied to this server; check the network and the archive")
            }
            Self::Queued if spare.is_zero() => Some("ffmpeg is busy with other mounts; check this server's CPU load"),
            Self::Encoding { idle, .. } if idle >= STALL => {
                Some("ffmpeg does not respond; check this server's CPU load")
            }
            Self::Encoding { elapsed, done, .. }
                if elapsed >= STALL && elapsed.as_secs_f64() * (1.0 - done) > spare.as_secs_f64() * done =>
            {
                Some("ffmpeg is too slow; check this server's CPU load")
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seconds(count: u64) -> Duration {
        Duration::from_secs(count)
    }

    #[test]
    fn slow_node_plans_further_ahead_with_shorter_segments_until_it_recovers() {
        let (fast, slow) = (Pace::default(), Pace::default().after_run(seconds(90), seconds(50)));
        assert_eq!((fast.margin(), fast.length_after(seconds(60))), (seconds(3), seconds(240)));
        assert_eq!((slow.margin().as_secs(), slow.length_after(seconds(60))), (19, seconds(30)));
        let recovered = (0..8).fold(slow, |pace, _| pace.after_run(seconds(90), Duration::ZERO));
        assert_eq!((recovered.margin(), recovered.length_after(seconds(60))), (seconds(3), seconds(240)));
    }

    #[test]
    fn run_is_late_if_it_stalls_or_leaves_another_node_no_time() {
        let encoding = |idle_s, done| Stage::Encoding { elapsed: seconds(20), idle: seconds(idle_s), done };
        let is_late = |stage: Stage, left_s| stage.delay(seconds(20), seconds(left_s)).is_some();
        assert!(!is_late(encoding(0, 0.5), 31) && is_late(encoding(0, 0.5), 29));
        assert!(is_late(encoding(5, 0.9), 600));
        assert!(!is_late(Stage::Queued, 11) && is_late(Stage::Copying, 10));
        assert_eq!(Stage::Queued.delay(seconds(4), Duration::ZERO), None);
    }
}
