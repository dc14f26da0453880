//! Renews leases and reports their remaining time. Only the leader keeps lease timers.

use std::time::Duration;

use autoradio_machine::{LeaseId, LeaseInfo, Machine};
use autoradio_placement::leases::LeaseKeeper;
use autoradio_store::ConsensusError;
use futures_util::future::BoxFuture;

use super::{RaftError, RaftHandle, forward, handle::Attempt};

/// Timeout for a majority to confirm this node's leadership.
const VOUCH_LIMIT: Duration = Duration::from_secs(1);

impl RaftHandle {
    /// Resets a lease's timer. Returns its TTL in seconds, or 0 if the lease does not exist.
    ///
    /// # Errors
    /// `NotLeader` unless this node's leadership is confirmed.
    pub async fn keep_lease(&self, id: LeaseId) -> Result<i64, ConsensusError> {
        Ok(self.ask_keeper(id, LeaseKeeper::keep).await?.unwrap_or(0))
    }

    /// A lease's remaining time in milliseconds, by this node's clock. `None` if the lease does not exist.
    ///
    /// # Errors
    /// `NotLeader` unless this node's leadership is confirmed.
    pub async fn lease_left(&self, id: LeaseId) -> Result<Option<u64>, ConsensusError> {
        self.ask_keeper(id, LeaseKeeper::remaining_ms).await
    }

    /// Runs `query` on the lease timers, provided that a majority confirms this node's leadership.
    async fn ask_keeper<T>(
        &self,
        id: LeaseId,
        ask: impl Fn(&mut LeaseKeeper, u64, LeaseInfo) -> Option<T>,
    ) -> Result<Option<T>, ConsensusError> {
        let answer = || {
            // A leader that cannot act, for example because its disk hangs, must return an error. The client would
            // trust a "lease not found".
            let term = self.leading_term().ok_or(ConsensusError::NotLeader { leader: None })?;
            let Some(lease) = self.read(|machine| machine.lease(id)) else { return Ok(None) };
            let now_ms = self.now_ms();
            let mut keeper = self.leases();
            keeper.lead(Some(term));
            Ok(ask(&mut keeper, now_ms, lease))
        };
        self.consensus().vouch(self.peers().consensus_timeout(VOUCH_LIMIT), answer).await?
    }

    /// Whether this node is the leader and the lease's timer has expired.
    pub(super) fn has_run_out(&self, id: LeaseId) -> bool {
        let (Some(term), Some(lease)) = (self.leading_term(), self.read(|machine| machine.lease(id))) else {
            return false;
        };
        let now_ms = self.now_ms();
        let mut keeper = self.leases();
        keeper.lead(Some(term));
        keeper.remaining_ms(now_ms, lease).is_none()
    }

    /// Synchronises the timers with the stored leases, and returns the expired leases.
    pub(super) fn sync_leases(&self) -> Vec<LeaseId> {
        let (term, leases, now_ms) = (self.leading_term(), self.read(Machine::leases), self.now_ms());
        let mut keeper = self.leases();
        keeper.lead(term);
        keeper.sync(now_ms, &leases);
        keeper.expired(now_ms)
    }

    /// The current term, if this node is the leader.
    fn leading_term(&self) -> Option<u64> {
        self.leads().then(|| self.term())
    }

    /// [`RaftHandle::keep_lease`], from any node.
    ///
    /// # Errors
    /// [`RaftError`].
    pub fn keep_lease_anywhere(&self, id: LeaseId) -> BoxFuture<'_, Result<i64, RaftError>> {
        Box::pin(async move {
            self.with_leader(again, |leader, left| async move {
                if leader != self.node_id() {
                    return forward::keep_alive_once(self.peers(), leader, id, left).await;
                }
                here(self.keep_lease(id).await)
            })
            .await
        })
    }

    /// [`RaftHandle::lease_left`], from any node.
    ///
    /// # Errors
    /// [`RaftError`].
    pub fn lease_left_anywhere(&self, id: LeaseId) -> BoxFuture<'_, Result<Option<u64>, RaftError>> {
        Box::pin(async move {
            self.with_leader(again, |leader, left| async move {
                if leader != self.node_id() {
                    return forward::lease_left(self.peers(), leader, id, left).await;
                }
                here(self.lease_left(id).await)
            })
            .await
        })
    }
}

/// Lease requests are always safe to retry with the next leader.
fn again<T>() -> Result<Attempt<T>, RaftError> {
    Ok(Attempt::Again)
}

fn here<T>(answer: Result<T, ConsensusError>) -> Result<Attempt<T>, RaftError> {
    match answer {
        Ok(done) => Ok(Attempt::Done(done)),
        Err(ConsensusError::NotLeader { .. } | ConsensusError::NoQuorum | ConsensusError::Timeout(_)) => {
            Ok(Attempt::Again)
        }
        Err(error) => Err(error.into()),
    }
}

//~ VOUCH_LIMIT>CONFIRM_TIMEOUT keep_lease>renew_lease keep_lease_anywhere>renew_lease_via_leader lease_left>lease_remaining_ms lease_left_anywhere>lease_remaining_ms_via_leader ask_keeper>query_timers ask>query has_run_out>is_lease_expired again>retry here>local_attempt answer#0>respond answer#2>result left>remaining
