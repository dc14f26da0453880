//! Detects queued audio that only adds delay: the surplus of a fast encoder clock, or a backlog that came too late.

use std::time::Duration;

use super::arrivals::PAUSE;

/// The period over which the queue is measured. Only a surplus that lasts this long is dropped.
const WINDOW: Duration = Duration::from_secs(10);
/// The smallest surplus that is dropped, in microseconds. A drift of 200 ppm reaches it once in 83 minutes.
const SURPLUS_US_MIN: i64 = 1_000_000;

/// Tells the reserve that a source keeps queued on purpose from a surplus. All amounts are microseconds of audio.
#[derive(Debug, Default)]
pub(super) struct Drift {
    /// The start of the current window, and the shortest and the longest queue in it.
    window: Option<(Duration, i64, i64)>,
    /// `None` until the first window has measured it.
    reserve_us: Option<i64>,
    /// The part of the first window's queue that is no reserve, because the source had to wait or started late.
    waited_us: i64,
    /// Whether the source stalled before it first went on air.
    has_started_late: bool,
}

impl Drift {
    /// Starts measuring again, with a known or an unknown reserve.
    pub(super) fn restart(&mut self, reserve_us: Option<i64>) {
        (self.window, self.reserve_us) = (None, reserve_us);
    }

    pub(super) fn add_wait(&mut self, waited_us: i64) {
        self.waited_us += waited_us;
    }

    pub(super) fn add_late_start(&mut self, stall_us: i64) {
        self.add_wait(stall_us);
        self.has_started_late = true;
    }

    pub(super) fn has_started_late(&self) -> bool {
        self.has_started_late
    }

    /// Whether the first window will find a surplus if the source has no reserve.
    pub(super) fn has_pending_wait(&self) -> bool {
        !self.knows_reserve() && self.waited_us >= SURPLUS_US_MIN
    }

    pub(super) fn knows_reserve(&self) -> bool {
        self.reserve_us.is_some()
    }

    /// Records the queue's length, and returns the surplus if one is due to be dropped. Only an HLS relay has a
    /// `fixed_reserve_us` other than zero.
    pub(super) fn record(&mut self, now: Duration, queued_us: i64, fixed_reserve_us: i64) -> Option<i64> {
        let is_segmented = fixed_reserve_us > 0;
        let (start, shortest_us, longest_us) = self.window.get_or_insert((now, queued_us, queued_us));
        (*shortest_us, *longest_us) = (queued_us.min(*shortest_us), queued_us.max(*longest_us));
        match self.reserve_us.map(|reserve_us| reserve_us + SURPLUS_US_MIN) {
            _ if is_segmented => {}
            // A surplus is timed from its arrival. It would otherwise last for up to two windows.
            Some(limit_us) if queued_us >= limit_us && *shortest_us < limit_us => {
                (*start, *shortest_us) = (now, queued_us);
            }
            // The queue is short at first if a backlog arrives in several reads.
            _ if now < *start + PAUSE => *shortest_us = queued_us,
            _ => {}
        }
        let (_, shortest_us, longest_us) = self.window.take_if(|(start, ..)| now >= *start + WINDOW)?;
        // A stall shortens the queue only briefly, and must not lower the reserve. A fixed reserve absorbs stalls.
        let level_us = if is_segmented { shortest_us } else { longest_us };
        let reserve_us = self.reserve_us.map_or(level_us - self.waited_us, |reserve_us| reserve_us.min(level_us));
        let surplus_us = shortest_us - *self.reserve_us.insert(reserve_us.max(fixed_reserve_us));
        (surplus_us >= SURPLUS_US_MIN).then_some(surplus_us)
    }
}
