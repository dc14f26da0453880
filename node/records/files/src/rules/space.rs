//! Decides when the disk is too full for more files.

/// The range of the space that files leave free in addition to what the Raft store needs. Within the range, the
/// reserve is 5 % of the disk. The listener history and the system's logs need it.
const RESERVE_BYTES: (u64, u64) = (128 << 20, 2 << 30);
/// Writing resumes when this much room is free again, so that it does not flap.
const RESUME_BYTES: u64 = 32 << 20;

/// The space that files may still use.
pub(crate) fn room_bytes(available_bytes: u64, disk_bytes: u64, store_needs_bytes: u64) -> u64 {
    let reserve = (disk_bytes / 20).clamp(RESERVE_BYTES.0, RESERVE_BYTES.1);
    available_bytes.saturating_sub(reserve).saturating_sub(store_needs_bytes)
}

pub(crate) fn is_full(room_bytes: u64, was_full: bool) -> bool {
    room_bytes <= if was_full { RESUME_BYTES } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writing_stops_before_the_store_does_and_resumes_with_a_margin() {
        assert_eq!(room_bytes(3 << 30, 100 << 30, 64 << 20), 960 << 20);
        assert_eq!(room_bytes(190 << 20, 1 << 30, 64 << 20), 0);
        assert!(is_full(0, false) && is_full(1 << 20, true) && !is_full(1 << 20, false) && !is_full(1 << 30, true));
    }
}
