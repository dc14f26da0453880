//! Rate limits for join requests. Any host can send a join request, and each costs signature checks and log entries.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use autoradio_runtime::connection_limits::NetworkPrefix;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Status;

/// Maximum number of concurrent joins. Each one appends a log entry.
const IN_FLIGHT_MAX: usize = 4;

/// Failed attempts allowed per IPv4 address or IPv6 /64 before further attempts are rejected.
const FAILURES_MAX: u32 = 5;

/// How long the failures of an address are counted.
const FAILURE_WINDOW: Duration = Duration::from_secs(60);

/// Maximum number of tracked addresses. The one with the oldest failure is evicted first.
const ADDRESSES_MAX: usize = 1_024;

/// Counts joins in flight, and failed attempts per address. Clones share the counts.
#[derive(Clone, Debug)]
pub(crate) struct JoinLimits {
    in_flight: Arc<Semaphore>,
    failures: Arc<Mutex<BTreeMap<NetworkPrefix, (Instant, u32)>>>,
}

impl Default for JoinLimits {
    fn default() -> Self {
        Self { in_flight: Arc::new(Semaphore::new(IN_FLIGHT_MAX)), failures: Arc::default() }
    }
}

impl JoinLimits {
    /// Admits a request unless a limit is reached. The request is in flight until the permit is dropped.
    pub(crate) fn acquire(&self, from: IpAddr, now: Instant) -> Result<OwnedSemaphorePermit, Status> {
        let failed = {
            let failures = self.failures.lock().expect("the lock is not poisoned");
            failures
                .get(&NetworkPrefix::home(from))
                .filter(|(since, _)| now - *since < FAILURE_WINDOW)
                .map_or(0, |(_, count)| *count)
        };
        if failed >= FAILURES_MAX {
            let text = format!("too many failed attempts to join from {from}; wait for {FAILURE_WINDOW:?}");
            return Err(Status::resource_exhausted(text));
        }
        let busy = || Status::unavailable(format!("{IN_FLIGHT_MAX} nodes are already joining; try again in a moment"));
        self.in_flight.clone().try_acquire_owned().map_err(|_| busy())
    }

    /// Records a request that was rejected because of its token.
    pub(crate) fn record_failure(&self, from: IpAddr, now: Instant) {
        let mut failures = self.failures.lock().expect("the lock is not poisoned");
        failures.retain(|_, (since, _)| now - *since < FAILURE_WINDOW);
        if failures.len() >= ADDRESSES_MAX
            && let Some(first) = failures.iter().min_by_key(|(_, (since, _))| *since).map(|(addr, _)| *addr)
        {
            failures.remove(&first);
        }
        failures.entry(NetworkPrefix::home(from)).or_insert((now, 0)).1 += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_failures_block_only_that_address() {
        let (limits, now) = (JoinLimits::default(), Instant::now());
        let addr = |n: u8| IpAddr::from([10, 0, 0, n]);
        for _ in 0..FAILURES_MAX {
            assert!(limits.acquire(addr(1), now).is_ok());
            limits.record_failure(addr(1), now);
        }
        assert_eq!(limits.acquire(addr(1), now).unwrap_err().code(), tonic::Code::ResourceExhausted);
        assert!(limits.acquire(addr(2), now).is_ok());
        assert!(limits.acquire(addr(1), now + FAILURE_WINDOW).is_ok());
        // Failures are counted per /64, because one IPv6 client controls a whole /64.
        let six = |text: &str| text.parse::<IpAddr>().unwrap();
        (0..FAILURES_MAX).for_each(|_| limits.record_failure(six("2001:db8::1"), now));
        assert!(limits.acquire(six("2001:db8::2"), now).is_err());
        assert!(limits.acquire(six("2001:db8:0:1::1"), now).is_ok());
    }

    #[test]
    fn concurrent_joins_are_limited() {
        let (limits, now) = (JoinLimits::default(), Instant::now());
        let addr = IpAddr::from([10, 0, 0, 1]);
        let permits: Vec<_> = (0..IN_FLIGHT_MAX).map(|_| limits.acquire(addr, now).unwrap()).collect();
        assert_eq!(limits.acquire(addr, now).unwrap_err().code(), tonic::Code::Unavailable);
        drop(permits);
        assert!(limits.acquire(addr, now).is_ok());
    }
}
