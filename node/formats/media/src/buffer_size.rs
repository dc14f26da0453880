//! Sizes of buffers that hold a stream for a given time, whatever its bit rate.

/// Buffers are sized for this many bits per second: 20 Mbit/s, plus a quarter for the container and for peaks.
const PEAK_BITS_PER_S: u64 = 25_000_000;
/// No lossy audio codec reaches this bit rate.
const HIGH_BITS_PER_S: u64 = 700_000;

/// The size of `duration_us` of a stream at the highest supported bit rate.
///
/// A buffer adds this to its fixed byte limit for the play time that it holds. Frames without a duration add nothing,
/// so they stay within the fixed limit.
#[must_use]
pub const fn bytes_for(duration_us: u64) -> usize {
    let bytes = (duration_us / 1_000).saturating_mul(PEAK_BITS_PER_S / 8_000);
    if bytes > i32::MAX as u64 { i32::MAX as usize } else { bytes as usize }
}

/// Whether a stream needs larger buffers than lossy audio. That is true of most video and lossless audio.
#[must_use]
pub const fn is_high_rate(bits_per_s: u64) -> bool {
    bits_per_s >= HIGH_BITS_PER_S
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use bytes::Bytes;

    use crate::{
        Backlog, Cut, EpochStart, Frame, FrameKind, LogLimits, MountLog, NumberedItem, Position, StreamItem,
        playout::{PlayerBuffer, Regulator, SourceKind},
    };

    /// 100 ms at 20 Mbit/s.
    static DATA: [u8; 250_000] = [0; 250_000];

    fn log_of(duration_us: u32) -> MountLog {
        let mut log = MountLog::new(LogLimits::default());
        log.begin_epoch(EpochStart::new(1, "video/x-test", None)).unwrap();
        for seq in 0..500 {
            let (position, data) = (Position { epoch: 1, seq }, Bytes::from_static(&DATA));
            log.append(Frame { position, kind: FrameKind::Join, duration_us, data }).unwrap();
        }
        log
    }

    #[test]
    fn log_holds_48_s_at_the_highest_rate_until_it_is_shrunk() {
        let mut log = log_of(100_000);
        assert_eq!(log.frames().count(), 480);
        log.shrink(log.bytes() / 2, 10_000_000);
        assert_eq!(log.frames().count(), 240);
        log.shrink(0, 10_000_000);
        assert_eq!((log.frames().count(), log.newest().unwrap().seq), (100, 499));
    }

    #[test]
    fn log_without_durations_stays_within_the_fixed_limit() {
        assert!(log_of(0).bytes() <= 16 << 20);
    }

    #[test]
    fn backlog_and_source_queue_are_limited_by_time_at_the_highest_rate() {
        let item =
            StreamItem::Cut(Cut { kind: FrameKind::Join, duration_us: 100_000, data: Bytes::from_static(&DATA) });
        let (mut backlog, mut regulator) = (Backlog::new(0), Regulator::new(SourceKind::Live));
        let buffer = PlayerBuffer { min: Duration::ZERO, max: Duration::ZERO, frame: Duration::ZERO };
        for next in 1..=300 {
            backlog.push(item.clone());
            regulator.push(Duration::ZERO, NumberedItem { next, item: item.clone() }, buffer);
            assert_eq!((backlog.is_full(), regulator.is_full()), (next > 150, next >= 200));
        }
        assert_eq!(backlog.lost_us(), 0);
    }
}
