//! [`ClusterTime`]: the time that all nodes share, whatever their own clocks show.
//! It dates certificates, join tokens, epochs, DJ slots, recordings and plays. With the local clock, a brief clock error
//! could leave a certificate invalid for months.

use std::{sync::Arc, time::Duration};

use autoradio_placement::nodes::running_time::RunningTime;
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
    confirmations: u64,
    /// Whether a majority of the voters' clocks was within a day of each other when it was last known.
    is_agreed: bool,
}

impl Reading {
    /// Extrapolates the reading to `now`.
    fn time_at_ms(self, now: Moment) -> u64 {
        let passed_ms = u64::try_from(now.since(self.at).as_millis()).unwrap_or(u64::MAX);
        self.clock_ms.saturating_add(passed_ms)
    }
}

/// The latest reading of the cluster time, extrapolated to now. Clones share it.
///
/// An old reading stays accurate, because it advances with the monotonic clock and not the local wall clock.
#[derive(Clone, Debug)]
pub struct ClusterTime {
    reading: Arc<watch::Sender<Option<Reading>>>,
    started: Moment,
}

impl Default for ClusterTime {
    fn default() -> Self {
        Self { reading: Arc::default(), started: Clock::Machine.now() }
    }
}

impl ClusterTime {
    /// Records the current time. `is_agreed` tells whether a majority of the voters' clocks agrees to within a day, and
    /// is `None` if too few of them are known.
    pub fn set(&self, time: RunningTime, is_agreed: Option<bool>) {
        let is_agreed = is_agreed.unwrap_or_else(|| self.agreed_ms().is_some());
        let RunningTime { now_ms: clock_ms, confirmations, .. } = time;
        self.reading.send_replace(Some(Reading { clock_ms, at: Clock::Machine.now(), confirmations, is_agreed }));
    }

    /// The current time, with its weight.
    #[must_use]
    pub fn running(&self) -> RunningTime {
        let (reading, now) = (self.reading.value(), Clock::Machine.now());
        RunningTime {
            now_ms: reading.map_or_else(now_ms, |reading| reading.time_at_ms(now)),
            confirmations: reading.map_or(0, |reading| reading.confirmations),
            age_ms: u64::try_from(now.since(self.started).as_millis()).unwrap_or(u64::MAX),
        }
    }

    /// False while a node that has just started has only its own clock, and the other nodes may still correct it.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        let time = self.running();
        time.confirmations > 0 || Duration::from_millis(time.age_ms) >= READING_TIMEOUT
    }

    /// The cluster time in milliseconds since 1970, if it is certain enough to date a certificate.
    #[must_use]
    pub fn agreed_ms(&self) -> Option<u64> {
        self.reading.value().filter(|reading| reading.is_agreed).map(|reading| reading.time_at_ms(Clock::Machine.now()))
    }

    /// The cluster time in seconds since 1970. Waits briefly for it on a node that has just started.
    ///
    /// # Errors
    /// Fails if the cluster time is still unknown after the wait.
    pub async fn agreed_s(&self) -> Result<u64, ClusterTimeUnknown> {
        let mut readings = self.reading.subscribe();
        let received = timeout(READING_TIMEOUT, readings.until(|it| it.is_some_and(|it| it.is_agreed))).await;
        let reading = received.ok().and_then(Result::ok).flatten().ok_or(ClusterTimeUnknown)?;
        Ok(reading.time_at_ms(Clock::Machine.now()) / 1_000)
    }

    /// The cluster time in milliseconds since 1970. It keeps running while the voters' clocks disagree.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.running().now_ms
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
        let reading = Reading { clock_ms: 1_800_000_000_000, at: then, confirmations: 1, is_agreed: true };
        assert_eq!(reading.time_at_ms(then), 1_800_000_000_000);
        assert_eq!(reading.time_at_ms(then + Duration::from_secs(60)), 1_800_000_060_000);
    }

    #[tokio::test]
    async fn cluster_time_overrides_the_local_clock() {
        let time = ClusterTime::default();
        let own = now_ms();
        assert!(time.agreed_ms().is_none() && time.now_ms().abs_diff(own) < 60_000);
        time.set(RunningTime { now_ms: 1_000_000, confirmations: 1, age_ms: 0 }, Some(true));
        time.set(time.running(), None);
        assert_eq!(time.agreed_s().await, Ok(1_000));
        assert!((1_000_000..1_060_000).contains(&time.now_ms()));
        let [here, there] = time.times().map(|time| time.as_secs());
        assert!(here >= own / 1_000 && there < 1_060, "{here} {there}");
        time.set(time.running(), Some(false));
        assert!(time.agreed_ms().is_none() && time.now_ms() < 1_060_000, "the time keeps running");
    }
}
