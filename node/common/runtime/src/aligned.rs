//! Timers for periodic tasks, aligned so that all timers in the process expire at the same instants.
//!
//! Waking an idle process costs more than most periodic tasks do. Timers whose periods divide each other expire together here, so
//! one wake-up serves them all. Use them for polling, not for timeouts: a wait may be much shorter than its period.

use std::{sync::LazyLock, time::Duration};

use tokio::time::{Instant, Interval, MissedTickBehavior, Sleep, interval_at, sleep_until};

/// The instant from which all periods are counted.
static BASE: LazyLock<Instant> = LazyLock::new(Instant::now);

/// The first instant after `now` that is a whole number of periods from `base`. If the clock is paused, `now` may be
/// earlier than `base`.
fn next_after(base: Instant, now: Instant, period: Duration) -> Instant {
    let remainder = |time: Duration| {
        let nanos = time.as_nanos().checked_rem(period.as_nanos()).unwrap_or(0);
        Duration::from_nanos(u64::try_from(nanos).unwrap_or(0))
    };
    let since_last = match now.checked_duration_since(base) {
        Some(elapsed) => remainder(elapsed),
        None => remainder(period - remainder(base - now)),
    };
    now + (period - since_last)
}

/// Returns the next aligned instant: the next multiple of `period`, counted from a process-wide base. It is at most one
/// period away.
#[must_use]
pub fn next(period: Duration) -> Instant {
    next_after(*BASE, Instant::now(), period)
}

/// Waits until the next multiple of `period`, counted from a process-wide base.
pub fn sleep(period: Duration) -> Sleep {
    sleep_until(next(period))
}

/// Returns an interval that ticks immediately, and then at each multiple of `period` from a process-wide base. Missed
/// ticks are skipped.
///
/// # Panics
/// If the period is zero.
#[must_use]
pub fn interval(period: Duration) -> Interval {
    let next = next(period);
    let mut ticks = interval_at(next.checked_sub(period).unwrap_or(next), period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    ticks
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn periods_that_divide_each_other_expire_together() {
        let base = Instant::now();
        for period_ms in [125, 250, 500, 1_000] {
            assert_eq!(next_after(base, base + MS * 2_900, MS * period_ms), base + MS * 3_000);
        }
    }

    #[test]
    fn timer_that_has_just_expired_waits_a_whole_period() {
        let base = Instant::now();
        assert_eq!(next_after(base, base, MS * 250), base + MS * 250);
        assert_eq!(next_after(base, base + MS * 500, MS * 250), base + MS * 750);
    }

    #[test]
    fn clock_behind_the_base_keeps_the_period() {
        let now = Instant::now();
        assert_eq!(next_after(now + MS * 600, now, MS * 250), now + MS * 100);
        assert_eq!(next_after(now + MS * 500, now, MS * 250), now + MS * 250);
    }
}
