//! Clients that take locks on short leases, and record the period in which they certainly held each lock.

use std::time::Duration;

use autoradio_check::{Hold, TimeUs};
use autoradio_machine::{
    Command, Compare, CompareResult, CompareTarget, LeaseId, Op as TxnOp, PutRequest, Response, TxnRequest,
};
use bytes::Bytes;
use tokio::time::{sleep, timeout};

use crate::{
    client::{Crowd, Guess},
    dice::Dice,
    net::UNPOISONED,
    wire::{Failure, Place, Reply, Request},
};

const LOCKS: u32 = 2;
const TTL_S: i64 = 2;
/// Slightly less than the TTL, because the leader's clock may run fast.
const SURE_FOR_US: TimeUs = 1_900_000;
/// Long enough to receive the late responses of a node that was paused.
const PATIENCE: Duration = Duration::from_secs(6);
const KEPT_MS: std::ops::RangeInclusive<u64> = 0..=6_000;

/// One client that wants a lock.
struct Holder {
    crowd: Crowd,
    guess: Guess,
    dice: Dice,
    lease: LeaseId,
    sure_until_us: TimeUs,
}

impl Crowd {
    /// Takes a lock repeatedly until the clients are stopped.
    pub(crate) async fn holder(self, number: u32, mut dice: Dice) {
        let lock = format!("lock/{}", number % LOCKS);
        let guess = Guess { place: self.anybody(&mut dice) };
        let mut holder = Holder { crowd: self.clone(), guess, dice, lease: 0, sure_until_us: 0 };
        while !self.stopped() {
            if let Some((from_us, until_us)) = holder.hold(&lock).await {
                let hold = Hold { client: number, lock: lock.clone(), from_us, until_us };
                self.net.note(&hold.to_string(), &[]);
                self.holds.lock().expect(UNPOISONED).push(hold);
            }
            sleep(Duration::from_millis(holder.dice.within(10..=100))).await;
        }
        self.at_work.fetch_sub(1, std::sync::atomic::Ordering::Relaxed);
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
                self.crowd.guess_again(&mut self.guess, &failure, &mut self.dice);
                Err(failure)
            }
        }
    }

    /// Takes the lock, holds it for a while, then releases it or lets the lease expire. Returns the period in which the
    /// lock was certainly held.
    async fn hold(&mut self, lock: &str) -> Option<(TimeUs, TimeUs)> {
        let asked_us = self.now_us();
        let Ok(Response::Lease { id, .. }) = self.propose(Command::LeaseGrant { id: 0, ttl_s: TTL_S }).await else {
            return None;
        };
        (self.lease, self.sure_until_us) = (id, asked_us + SURE_FOR_US);
        loop {
            match self.propose(take(lock, id)).await {
                Ok(Response::Txn { succeeded: true, .. }) => break,
                Err(Failure::Unknown) => return None,
                _ if self.now_us() >= self.sure_until_us || self.crowd.stopped() => return None,
                _ => sleep(Duration::from_millis(self.dice.within(5..=40))).await,
            }
        }
        let from_us = self.now_us();
        let end_us = from_us + 1_000 * self.dice.within(KEPT_MS);
        while self.now_us() < end_us && !self.crowd.stopped() && self.keep_alive().await {}
        let until_us = self.now_us().min(self.sure_until_us);
        if self.dice.chance(500) {
            // The hold ends here, whether or not the revocation succeeds.
            let _gone = self.propose(Command::LeaseRevoke { id }).await;
            return Some((from_us, until_us));
        }
        Some((from_us, self.sure_until_us))
    }

    /// Renews the lease after a random delay that may exceed the TTL. Returns whether the lease is still alive.
    async fn keep_alive(&mut self) -> bool {
        sleep(Duration::from_millis(self.dice.within(100..=2_200))).await;
        let asked_us = self.now_us();
        let asking = self.crowd.net.call(Place::Clients, self.guess.place, Request::KeepAlive { lease: self.lease });
        match timeout(PATIENCE, asking).await {
            Ok(Ok(Reply::Alive(ttl_s))) => {
                if ttl_s > 0 {
                    self.sure_until_us = self.sure_until_us.max(asked_us + SURE_FOR_US);
                }
                ttl_s > 0
            }
            answer => {
                let failure = if let Ok(Ok(Reply::Failed(failure))) = answer { failure } else { Failure::Unknown };
                self.crowd.guess_again(&mut self.guess, &failure, &mut self.dice);
                self.now_us() < self.sure_until_us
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

//~ PATIENCE>KEEP_ALIVE_TIMEOUT KEPT_MS>HOLD_MS SURE_FOR_US>VALID_FOR_US sure_until_us>valid_until_us asked_us>requested_us dice>rng
