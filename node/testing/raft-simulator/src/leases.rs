//! Lease expiry, tracked as the product's leader does it.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use autoradio_machine::{Command, LeaseId, Machine};
use autoradio_placement::nodes::leases::LeaseTracker;
use autoradio_store::ConsensusError;
use tokio::time::sleep;

use crate::{
    net::UNPOISONED,
    server::{REQUEST_TIMEOUT, Server, failed},
    wire::{Failure, Reply},
};

/// The interval between checks for expired leases.
const TICK: Duration = Duration::from_millis(250);

/// The lease state of one node process.
#[derive(Default)]
pub(crate) struct Leases {
    keeper: Mutex<LeaseTracker>,
    /// The term in which this node was the leader at the last check.
    led: Mutex<Option<u64>>,
}

impl Server {
    fn leading_term(&self) -> Option<u64> {
        self.consensus.leads().then(|| self.consensus.leadership().1)
    }

    /// Renews a lease to its full TTL.
    pub(crate) async fn keep_alive(&self, id: LeaseId) -> Reply {
        if self.planted.stale_keep_alive {
            let lease = self.consensus.read(|machine| machine.lease(id));
            return match *self.leases.led.lock().expect(UNPOISONED) {
                Some(_) => Reply::Alive(lease.map_or(0, |lease| lease.ttl_s)),
                None => Reply::Failed(Failure::NotLeader(None)),
            };
        }
        let answer = || {
            let term = self.leading_term().ok_or(ConsensusError::NotLeader { leader: None })?;
            let Some(lease) = self.consensus.read(|machine| machine.lease(id)) else { return Ok(0) };
            let now_ms = self.consensus.now_ms();
            let mut keeper = self.leases.keeper.lock().expect(UNPOISONED);
            keeper.set_leader_term(Some(term));
            Ok(keeper.renew(now_ms, lease).unwrap_or(0))
        };
        let answer = self.consensus.vouch(REQUEST_TIMEOUT, answer).await.and_then(|answer| answer);
        answer.map_or_else(failed, Reply::Alive)
    }

    fn expired(&self) -> Vec<LeaseId> {
        let (term, leases, now_ms) =
            (self.leading_term(), self.consensus.read(Machine::leases), self.consensus.now_ms());
        *self.leases.led.lock().expect(UNPOISONED) = term;
        let mut keeper = self.leases.keeper.lock().expect(UNPOISONED);
        keeper.set_leader_term(term);
        keeper.sync(now_ms, &leases);
        keeper.expired(now_ms)
    }
}

/// Revokes expired leases whenever this node is the leader.
pub(crate) async fn keep_leases(server: Arc<Server>) {
    loop {
        sleep(TICK).await;
        for id in server.expired() {
            // A failed revocation is retried at the next tick.
            if server.consensus.propose(&Command::LeaseRevoke { id }, REQUEST_TIMEOUT).await.is_err() {
                break;
            }
        }
    }
}
