//! Predicts when recordings will fill the disk.

use std::time::Duration;

/// The status warns if the disk will be full within this time.
const WARNING_TIME: Duration = Duration::from_secs(7 * 86_400);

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
    fn warning_comes_a_week_ahead_unless_expiry_ends_the_growth() {
        let mount = |days: u64, stored_bytes| [Growth { bytes_per_s: 16_000, keep_s: days * 86_400, stored_bytes }];
        assert_eq!(full_within(20 * GB, &mount(42, 0)), None, "14 days are left");
        assert_eq!(full_within(7 * GB, &mount(42, 0)), Some(Duration::from_secs(122 * 3_600)));
        assert_eq!(full_within(7 * GB, &mount(42, 55 * GB)), None);
        assert_eq!(full_within(7 * GB, &mount(2, 0)), None);
    }
}
