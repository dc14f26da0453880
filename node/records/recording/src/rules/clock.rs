//! Assigns wall-clock times to frames, which carry only durations.

use autoradio_machine::MountName;
use autoradio_placement::seeded_hash::{hash, mix};

/// The range of a file's length. Shorter files would make listings longer, and longer files would reach the archive
/// later. Within the range, the length is a tenth of the retention time, because a file expires as a whole.
const FILE_MS: (u64, u64) = (10_000, 600_000);
/// An interruption of at least this length is a gap. A shorter one is within the jitter of sources and replication, and
/// listeners' buffers cover it.
pub(crate) const GAP_MS: u64 = 3_000;
/// The recorded time is corrected if it differs from the arrival time by more than this.
const DRIFT_MAX_US: u64 = 1_000_000;
/// The correction per file. It is enough for an encoder clock that is 400 ppm off.
const DRIFT_STEP_US: u64 = 250_000;

/// How newly arrived frames relate to the end of the recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Timing {
    /// The frames start where the recording ends.
    Continuous,
    /// The source paused, or the clock was set forward.
    Late,
    /// The clock was set back, or the source ran ahead.
    Early,
}

/// Compares the start of new frames, as estimated from their arrival, with the end of the recording. The estimate can
/// be off by the duration of the longest frame.
pub(crate) fn timing(end_us: u64, estimated_start_us: u64, frame_us: u64) -> Timing {
    if end_us.abs_diff(estimated_start_us) < GAP_MS * 1_000 + frame_us {
        Timing::Continuous
    } else if estimated_start_us > end_us {
        Timing::Late
    } else {
        Timing::Early
    }
}

/// The start time of a file that continues the recording. Small corrections keep a drifting encoder clock from adding
/// up to a gap.
pub(crate) fn correct_drift(end_us: u64, estimated_start_us: u64) -> u64 {
    if end_us.abs_diff(estimated_start_us) <= DRIFT_MAX_US {
        return end_us;
    }
    estimated_start_us.clamp(end_us.saturating_sub(DRIFT_STEP_US), end_us.saturating_add(DRIFT_STEP_US))
}

/// Numbers the periods that each get a file. Each mount has its own boundaries, so that a node does not sync all its
/// files in the same second.
pub(crate) fn file_period(mount: &MountName, keep_s: u64, time_ms: u64) -> u64 {
    let length_ms = keep_s.saturating_mul(100).clamp(FILE_MS.0, FILE_MS.1);
    time_ms.saturating_add(mix(hash(mount.as_str())) % length_ms) / length_ms
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: u64 = 1_000_000;

    #[test]
    fn jitter_is_continuous_but_pauses_and_clock_jumps_are_not() {
        assert_eq!(timing(100 * S, 102 * S, 0), Timing::Continuous);
        assert_eq!(timing(100 * S, 104 * S, 0), Timing::Late);
        assert_eq!(timing(100 * S, 104 * S, 2 * S), Timing::Continuous, "long Ogg pages arrive unevenly");
        assert_eq!(timing(100 * S, 40 * S, 0), Timing::Early);
    }

    #[test]
    fn files_last_ten_minutes_unless_the_retention_time_is_short() {
        let mount = MountName::parse("/live").unwrap();
        let files_per_hour = |keep_s| file_period(&mount, keep_s, 3_600_000) - file_period(&mount, keep_s, 0);
        assert_eq!([42 * 86_400, 600, 60].map(files_per_hour), [6, 60, 360]);
    }

    #[test]
    fn slow_encoder_clock_never_causes_a_gap() {
        let (mut end_us, mut wall_us) = (0, 0);
        for _ in 0..6 * 24 * 42 {
            (end_us, wall_us) = (correct_drift(end_us, wall_us) + 600 * S, wall_us + 600 * S + 120_000);
            assert_eq!(timing(end_us, wall_us, 0), Timing::Continuous);
        }
    }
}
