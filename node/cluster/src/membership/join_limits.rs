//! Rate limits for join requests. Anyone can send one, and each costs signature checks and log entries.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use autoradio_runtime::connection_limits::Block;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Status;

/// Maximum number of concurrent joins. Each one appends a log entry.
const UNDER_WAY_MAX: usize = 4;

/// Failed attempts allowed per IPv4 address or IPv6 /64 before further attempts are rejected.
const FAILURES_MAX: u32 = 5;

/// How long the failures of an address are counted.
const FORGET_AFTER: Duration = Duration::from_secs(60);

/// Maximum number of tracked addresses. The one with the oldest failure is evicted first.
const ADDRESSES_MAX: usize = 1_024;

/// Counts joins in flight, and failed attempts per address. Clones share the counts.
#[derive(Clone, Debug)]
pub(crate) struct JoinLimits {
    under_way: Arc<Semaphore>,
    failures: Arc<Mutex<BTreeMap<Block, (Instant, u32)>>>,
}

impl Default for JoinLimits {
    fn default() -> Self {
        Self { under_way: Arc::new(Semaphore::new(UNDER_WAY_MAX)), failures: Arc::default() }
    }
}

impl JoinLimits {
    /// Admits a request unless a limit is reached. The request is in flight until the permit is dropped.
    pub(crate) fn enter(&self, from: IpAddr, now: Instant) -> Result<OwnedSemaphorePermit, Status> {
        let failed = {
            let failures = self.failures.lock().expect("the lock is not poisoned");
            failures
                .get(&Block::home(from))
                .filter(|(since, _)| now - *since < FORGET_AFTER)
                .map_or(0, |(_, count)| *count)
        };
        if failed >= FAILURES_MAX {
            let text = format!("too many failed attempts to join from {from}; wait for {FORGET_AFTER:?}");
            return Err(Status::resource_exhausted(text));
        }
        let busy = || Status::unavailable(format!("{UNDER_WAY_MAX} nodes are joining at this moment; try again"));
        self.under_way.clone().try_acquire_owned().map_err(|_| busy())
    }

    /// Records a request that was rejected because of its token.
    pub(crate) fn failed(&self, from: IpAddr, now: Instant) {
        let mut failures = self.failures.lock().expect("the lock is not poisoned");
        failures.retain(|_, (since, _)| now - *since < FORGET_AFTER);
        if failures.len() >= ADDRESSES_MAX
            && let Some(first) = failures.iter().min_by_key(|(_, (since, _))| *since).map(|(addr, _)| *addr)
        {
            failures.remove(&first);
        }
        failures.entry(Block::home(from)).or_insert((now, 0)).1 += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_fails_too_often_waits_and_others_do_not() {
        let (gate, now) = (JoinLimits::default(), Instant::now());
        let addr = |n: u8| IpAddr::from([10, 0, 0, n]);
        for _ in 0..FAILURES_MAX {
            assert!(gate.enter(addr(1), now).is_ok());
            gate.failed(addr(1), now);
        }
        assert_eq!(gate.enter(addr(1), now).unwrap_err().code(), tonic::Code::ResourceExhausted);
        assert!(gate.enter(addr(2), now).is_ok());
        assert!(gate.enter(addr(1), now + FORGET_AFTER).is_ok());
        // An IPv6 client controls a whole /64.
        let six = |text: &str| text.parse::<IpAddr>().unwrap();
        (0..FAILURES_MAX).for_each(|_| gate.failed(six("2001:db8::1"), now));
        assert!(gate.enter(six("2001:db8::2"), now).is_err());
        assert!(gate.enter(six("2001:db8:0:1::1"), now).is_ok());
    }

    #[test]
    fn only_a_few_join_at_a_time() {
        let (gate, now) = (JoinLimits::default(), Instant::now());
        let addr = IpAddr::from([10, 0, 0, 1]);
        let permits: Vec<_> = (0..UNDER_WAY_MAX).map(|_| gate.enter(addr, now).unwrap()).collect();
        assert_eq!(gate.enter(addr, now).unwrap_err().code(), tonic::Code::Unavailable);
        drop(permits);
        assert!(gate.enter(addr, now).is_ok());
    }
}

//~ UNDER_WAY_MAX>IN_FLIGHT_MAX under_way>in_flight FORGET_AFTER>FAILURE_WINDOW failed#2>record_failure enter>acquire gate>limits who_fails_too_often_waits_and_others_do_not>repeated_failures_block_only_that_address only_a_few_join_at_a_time>concurrent_joins_are_limited
