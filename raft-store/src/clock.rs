//! A monotonic clock that keeps running while the process is stopped or the machine is suspended.

use std::time::Duration;

use nix::time::ClockId;
use tokio::time::Instant;

/// A reading of a [`Clock`], relative to that clock's own origin.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment(Duration);

impl Moment {
    /// The time elapsed since `earlier`, or zero if `earlier` is later.
    #[must_use]
    pub fn since(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }

    /// Whole milliseconds since the clock's origin.
    #[must_use]
    pub fn as_millis(self) -> u64 {
        u64::try_from(self.0.as_millis()).unwrap_or(u64::MAX)
    }
}

impl std::ops::Add<Duration> for Moment {
    type Output = Self;

    fn add(self, later: Duration) -> Self {
        Self(self.0.saturating_add(later))
    }
}

/// The clock that measures leases. It is never adjusted, and never pauses while other nodes' clocks advance.
#[derive(Clone, Copy, Debug)]
pub enum Clock {
    /// Time since the machine booted (`CLOCK_BOOTTIME`).
    Machine,
    /// tokio's time since this instant, for simulations that control tokio's clock.
    Tokio(Instant),
}

impl Clock {
    /// Reads the clock.
    #[must_use]
    pub fn now(self) -> Moment {
        match self {
            // Read through the C library, where the simulator replaces the clocks.
            Self::Machine => Moment(ClockId::CLOCK_BOOTTIME.now().expect("Linux has this clock").into()),
            Self::Tokio(origin) => Moment(Instant::now().saturating_duration_since(origin)),
        }
    }
}
