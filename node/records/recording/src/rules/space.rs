//! Decides when the disk is too full for recordings, and predicts when that will happen.

use std::time::Duration;

/// The range of the space that recordings leave free in addition to what the Raft store needs. Within the range, the
/// reserve is 5 % of the disk. The listener history and the system's logs need it.
const RESERVE_BYTES: (u64, u64) = (128 << 20, 2 << 30);
/// Stopped recording resumes when this much room is free again, so that it does not flap.
const RESUME_BYTES: u64 = 32 << 20;
/// The status warns if the disk will be full within this time.
const WARNING_TIME: Duration = Duration::from_secs(7 * 86_400);

/// The space that recordings may still use.
pub(crate) fn room_bytes(available_bytes: u64, disk_bytes: u64, store_needs_bytes: u64) -> u64 {
    let reserve = (disk_bytes / 20).clamp(RESERVE_BYTES.0, RESERVE_BYTES.1);
    available_bytes.saturating_sub(reserve).saturating_sub(store_needs_bytes)
}

pub(crate) fn is_full(room_bytes: u64, was_full: bool) -> bool {
    room_bytes <= if was_full { RESUME_BYTES } else { 0 }
}

/// A mount that this node records.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Growth {
    pub bytes_per_s: u64,
    /// How long files stay on this node.
    pub keep_s: u64,
    pub stored_bytes: u64,
}

/// The time until recordings have used up `room_bytes`, if that is soon enough for a warning. A mount stops growing
/// when its oldest files begin to expire.
pub(crate) fn full_within(room_bytes: u64, mounts: &[Growth]) -> Option<Duration> {
    let growth_in = |seconds: u64| {
        let of = |mount: &Growth| {
            let limit = mount.bytes_per_s.saturating_mul(mount.keep_s).saturating_sub(mount.stored_bytes);
            limit.min(mount.bytes_per_s.saturating_mul(seconds))
        };
        mounts.iter().map(of).fold(0, u64::saturating_add)
    };
    let hours = (1..=WARNING_TIME.as_secs() / 3_600).find(|hours| growth_in(hours * 3_600) > room_bytes)?;
    Some(Duration::from_secs(hours * 3_600))
}

#[cfg(test)]
mod tests {
    use super::*;

    const GB: u64 = 1_000_000_000;

    #[test]
    fn recording_stops_before_the_store_does_and_resumes_with_a_margin() {
        assert_eq!(room_bytes(3 << 30, 100 << 30, 64 << 20), 960 << 20);
        assert_eq!(room_bytes(190 << 20, 1 << 30, 64 << 20), 0);
        assert!(is_full(0, false) && is_full(1 << 20, true) && !is_full(1 << 20, false) && !is_full(1 << 30, true));
    }

    #[test]
    fn warning_comes_a_week_ahead_unless_expiry_ends_the_growth() {
        let mount = |days: u64, stored_bytes| [Growth { bytes_per_s: 16_000, keep_s: days * 86_400, stored_bytes }];
        assert_eq!(full_within(20 * GB, &mount(42, 0)), None, "14 days are left");
        assert_eq!(full_within(7 * GB, &mount(42, 0)), Some(Duration::from_secs(122 * 3_600)));
        assert_eq!(full_within(7 * GB, &mount(42, 55 * GB)), None);
        assert_eq!(full_within(7 * GB, &mount(2, 0)), None);
    }
}
