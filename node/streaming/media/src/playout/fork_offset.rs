//! Keeps listeners' buffers at the length of the initial burst when their node switches to another version of the
//! mount's log after a network partition.
//!
//! During a partition, each group of nodes may write its own version of a mount's log. This is called a *fork*.

use std::time::Duration;

use super::{PlayerBuffer, PlayoutClock, TOLERANCE_US, duration, micros};

/// The largest offset that is kept after switching between two versions of a log, in microseconds. A larger offset
/// means that the old version was out of date and its listeners have already left.
const OFFSET_US_MAX: i64 = 3 * TOLERANCE_US;

/// How much more audio this node's listeners have received than its playout clock shows, in microseconds.
///
/// A node copies its lead (how far the log is ahead of the clock) from its upstream node. If the two nodes' logs have
/// forked, the listeners' actual lead differs from the copied value. Without this offset, the errors from several forks
/// would add up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ForkOffset(i64);

impl ForkOffset {
    /// The playout lead of this node's listeners (audio received minus time elapsed), in microseconds. The node sends
    /// this value when it subscribes to a mount.
    #[must_use]
    pub fn lead_us(self, clock: PlayoutClock, now: Duration) -> Option<i64> {
        clock.lead_us(now).map(|lead| lead.saturating_add(self.0))
    }

    /// Returns how much filler audio to insert before a batch of frames that does not continue the log. `start_lead_us`
    /// is the batch's lead minus its play time.
    #[must_use]
    pub fn shortfall(
        self,
        clock: PlayoutClock,
        now: Duration,
        start_lead_us: i64,
        buffer: PlayerBuffer,
    ) -> Option<Duration> {
        let lead_us = self.lead_us(clock, now)?.max(-micros(buffer.max));
        Some(start_lead_us.saturating_sub(lead_us)).filter(|gap_us| *gap_us > TOLERANCE_US).map(duration)
    }

    /// Sets the clock's lead to `lead_us`, and stores the difference from the listeners' previous lead. Call this after
    /// appending a batch that did not follow on from the log's last frame.
    pub fn adopt(&mut self, clock: &mut PlayoutClock, now: Duration, lead_us: i64) {
        let offset_us = self.lead_us(*clock, now).map_or(0, |own| own.saturating_sub(lead_us));
        self.0 = if (-OFFSET_US_MAX..=OFFSET_US_MAX).contains(&offset_us) { offset_us } else { 0 };
        clock.set_lead(now, lead_us);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::playout::missing_after_fork;

    const NOW: Duration = Duration::from_secs(100);
    const BUFFER: PlayerBuffer =
        PlayerBuffer { min: Duration::from_secs(5), max: Duration::from_secs(5), frame: Duration::ZERO };

    /// Simulates a node whose lead was `lead_us` at each of two forks, while the log that it switched to had a lead of
    /// zero.
    fn at_second_fork(lead_us: i64) -> (ForkOffset, PlayoutClock) {
        let (mut offset, mut clock) = (ForkOffset::default(), PlayoutClock::default());
        clock.set_lead(NOW, lead_us);
        assert_eq!((offset.shortfall(clock, NOW, 0, BUFFER), missing_after_fork(25_000, 0, lead_us)), (None, None));
        offset.adopt(&mut clock, NOW, 0);
        clock.set_lead(NOW, lead_us);
        (offset, clock)
    }

    #[test]
    fn small_losses_are_filled_when_they_add_up() {
        let (offset, clock) = at_second_fork(-400_000);
        assert_eq!(offset.shortfall(clock, NOW, 0, BUFFER), Some(Duration::from_millis(800)));
    }

    #[test]
    fn small_gains_are_skipped_when_they_add_up() {
        let (offset, clock) = at_second_fork(400_000);
        assert_eq!(missing_after_fork(25_000, 0, offset.lead_us(clock, NOW).unwrap()), Some(Duration::ZERO));
    }

    #[test]
    fn outdated_log_is_filled_by_one_burst_at_most_and_leaves_no_offset() {
        let (mut offset, mut clock) = (ForkOffset::default(), PlayoutClock::default());
        clock.set_lead(NOW, -90_000_000);
        assert_eq!(offset.shortfall(clock, NOW, 0, BUFFER), Some(BUFFER.max));
        assert_eq!(offset.shortfall(clock, NOW, -40_000_000, BUFFER), None);
        offset.adopt(&mut clock, NOW, 0);
        assert_eq!(offset.lead_us(clock, NOW), Some(0));
    }
}
