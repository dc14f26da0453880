//! [`ClusterTime`]: the time on which a majority of voters agree.
//! Certificates and join tokens are dated by the cluster time. With the local clock, a brief clock error could leave a
//! certificate invalid for months.

use std::{sync::Arc, time::Duration};

use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use autoradio_store::{Clock, Moment};
use rustls_pki_types::UnixTime;
use tokio::{sync::watch, time::timeout};

use super::now_ms;

/// How long to wait for the other nodes' clock readings, which arrive once a second.
const READING_TIMEOUT: Duration = Duration::from_secs(2);

/// A majority of voters has not agreed on the time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the cluster time is unknown: most voters have not reported their clocks yet, or the clocks differ by more \
     than a day. Synchronize the clocks (timedatectl set-ntp true); radioctl status shows which clock is wrong"
)]
pub struct ClusterTimeUnknown;

/// The cluster time at a moment on the monotonic clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Reading {
    clock_ms: u64,
    at: Moment,
}

impl Reading {
    /// Extrapolates the reading to `now`.
    fn time_at_ms(self, now: Moment) -> u64 {
        let passed_ms = u64::try_from(now.since(self.at).as_millis()).unwrap_or(u64::MAX);
        self.clock_ms.saturating_add(passed_ms)
    }
}

/// The time on which a majority of voters last agreed, extrapolated to now. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct ClusterTime {
    agreed: Arc<watch::Sender<Option<Reading>>>,
}

impl ClusterTime {
    /// Records the time on which a majority agrees now, or `None` if the clocks disagree.
    pub fn set(&self, agreed_ms: Option<u64>) {
        let reading = agreed_ms.map(|clock_ms| Reading { clock_ms, at: Clock::Machine.now() });
        self.agreed.send_replace(reading);
    }

    /// The cluster time in milliseconds since 1970. An old reading stays accurate, because it advances with the
    /// monotonic clock and not the local wall clock.
    #[must_use]
    pub fn agreed_ms(&self) -> Option<u64> {
        self.agreed.value().map(|reading| reading.time_at_ms(Clock::Machine.now()))
    }

    /// The cluster time in seconds since 1970. Waits briefly for it on a node that has just started.
    ///
    /// # Errors
    /// Fails if the cluster time is still unknown after the wait.
    pub async fn agreed_s(&self) -> Result<u64, ClusterTimeUnknown> {
        let mut agreed = self.agreed.subscribe();
        let received = timeout(READING_TIMEOUT, agreed.until(Option::is_some)).await;
        let reading = received.ok().and_then(Result::ok).flatten().ok_or(ClusterTimeUnknown)?;
        Ok(reading.time_at_ms(Clock::Machine.now()) / 1_000)
    }

    /// The cluster time if known, and the local clock otherwise, in milliseconds since 1970.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.agreed_ms().unwrap_or_else(now_ms)
    }

    /// The local time and the cluster time. A peer's certificate is accepted if it is valid at either time, because
    /// either clock may be wrong.
    pub(super) fn times(&self) -> [UnixTime; 2] {
        [now_ms(), self.now_ms()].map(|ms| UnixTime::since_unix_epoch(Duration::from_millis(ms)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reading_advances_with_the_monotonic_clock() {
        let then = Moment::default() + Duration::from_secs(5);
        let reading = Reading { clock_ms: 1_800_000_000_000, at: then };
        assert_eq!(reading.time_at_ms(then), 1_800_000_000_000);
        assert_eq!(reading.time_at_ms(then + Duration::from_secs(60)), 1_800_000_060_000);
    }

    #[tokio::test]
    async fn cluster_time_overrides_the_local_clock() {
        let time = ClusterTime::default();
        let own = now_ms();
        assert!(time.agreed_ms().is_none() && time.now_ms().abs_diff(own) < 60_000);
        time.set(Some(1_000_000));
        assert_eq!(time.agreed_s().await, Ok(1_000));
        assert!((1_000_000..1_060_000).contains(&time.now_ms()));
        let [here, there] = time.times().map(|time| time.as_secs());
        assert!(here >= own / 1_000 && there < 1_060, "{here} {there}");
    }
}
