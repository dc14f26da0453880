//! Clients that take locks on short leases, and record the period in which they certainly held each lock.

use std::time::Duration;

use autoradio_check::{LockHold, TimeUs};
use autoradio_machine::{
    Command, Compare, CompareResult, CompareTarget, LeaseId, Op as TxnOp, PutRequest, Response, TxnRequest,
};
use bytes::Bytes;
use tokio::time::{sleep, timeout};

use crate::{
    client::{Clients, LeaderGuess},
    net::UNPOISONED,
    rng::Rng,
    wire::{Address, Failure, Reply, Request},
};

const LOCKS: u32 = 2;
const TTL_S: i64 = 2;
/// How long a client relies on its lease. This is slightly less than the TTL, because the leader's clock may run fast.
const VALID_FOR_US: TimeUs = 1_900_000;
/// The timeout of a lease renewal. It is long enough to receive the late response of a node that was paused.
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(6);
const HOLD_MS: std::ops::RangeInclusive<u64> = 0..=6_000;

/// One client that wants a lock.
struct Holder {
    crowd: Clients,
    guess: LeaderGuess,
    rng: Rng,
    lease: LeaseId,
    valid_until_us: TimeUs,
}

impl Clients {
    /// Takes a lock repeatedly until the clients are stopped.
    pub(crate) async fn holder(self, number: u32, mut rng: Rng) {
        let lock = format!("lock/{}", number % LOCKS);
        let guess = LeaderGuess { place: self.random_node(&mut rng) };
        let mut holder = Holder { crowd: self.clone(), guess, rng, lease: 0, valid_until_us: 0 };
        while !self.stopped() {
            if let Some((from_us, until_us)) = holder.hold(&lock).await {
                let hold = LockHold { client: number, lock: lock.clone(), from_us, until_us };
                self.net.note(&hold.to_string(), &[]);
                self.holds.lock().expect(UNPOISONED).push(hold);
            }
            sleep(Duration::from_millis(holder.rng.within(10..=100))).await;
        }
        self.running.fetch_sub(1, std::sync::atomic::Ordering::Relaxed);
    }
}

impl Holder {
    fn now_us(&self) -> TimeUs {
        self.crowd.net.now_ms() * 1_000
    }

    async fn propose(&mut self, command: Command) -> Result<Response, Failure> {
        let answer = self.crowd.ask(self.guess.place, Request::Propose(Box::new(command))).await;
        match answer {
            Ok(Reply::Proposed { response, .. }) => Ok(response),
            Ok(_) => Err(Failure::Unknown),
            Err(failure) => {
                self.crowd.guess_again(&mut self.guess, &failure, &mut self.rng);
                Err(failure)
            }
        }
    }

    /// Takes the lock, holds it for a while, then releases it or lets the lease expire. Returns the period in which the
    /// lock was certainly held.
    async fn hold(&mut self, lock: &str) -> Option<(TimeUs, TimeUs)> {
        let requested_us = self.now_us();
        let Ok(Response::Lease { id, .. }) = self.propose(Command::LeaseGrant { id: 0, ttl_s: TTL_S }).await else {
            return None;
        };
        (self.lease, self.valid_until_us) = (id, requested_us + VALID_FOR_US);
        loop {
            match self.propose(take(lock, id)).await {
                Ok(Response::Txn { succeeded: true, .. }) => break,
                Err(Failure::Unknown) => return None,
                _ if self.now_us() >= self.valid_until_us || self.crowd.stopped() => return None,
                _ => sleep(Duration::from_millis(self.rng.within(5..=40))).await,
            }
        }
        let from_us = self.now_us();
        let end_us = from_us + 1_000 * self.rng.within(HOLD_MS);
        while self.now_us() < end_us && !self.crowd.stopped() && self.keep_alive().await {}
        let until_us = self.now_us().min(self.valid_until_us);
        if self.rng.chance(500) {
            // The hold ends here, whether or not the revocation succeeds.
            let _gone = self.propose(Command::LeaseRevoke { id }).await;
            return Some((from_us, until_us));
        }
        Some((from_us, self.valid_until_us))
    }

    /// Renews the lease after a random delay that may exceed the TTL. Returns whether the lease is still alive.
    async fn keep_alive(&mut self) -> bool {
        sleep(Duration::from_millis(self.rng.within(100..=2_200))).await;
        let requested_us = self.now_us();
        let asking = self.crowd.net.call(Address::Clients, self.guess.place, Request::KeepAlive { lease: self.lease });
        match timeout(KEEP_ALIVE_TIMEOUT, asking).await {
            Ok(Ok(Reply::Alive(ttl_s))) => {
                if ttl_s > 0 {
                    self.valid_until_us = self.valid_until_us.max(requested_us + VALID_FOR_US);
                }
                ttl_s > 0
            }
            answer => {
                let failure = if let Ok(Ok(Reply::Failed(failure))) = answer { failure } else { Failure::Unknown };
                self.crowd.guess_again(&mut self.guess, &failure, &mut self.rng);
                self.now_us() < self.valid_until_us
            }
        }
    }
}

/// A transaction that takes the lock if it is free.
fn take(lock: &str, lease: LeaseId) -> Command {
    let key = Bytes::from(lock.to_owned());
    let free = Compare {
        key: key.clone(),
        range_end: Bytes::new(),
        result: CompareResult::Equal,
        target: CompareTarget::Create(0),
    };
    let put = PutRequest { key, lease, ..PutRequest::default() };
    Command::Txn(TxnRequest { compare: vec![free], success: vec![TxnOp::Put(put)], failure: Vec::new() })
}
