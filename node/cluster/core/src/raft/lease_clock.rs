//! Renews leases and reports their remaining time. Only the leader keeps lease timers.

use std::time::Duration;

use autoradio_machine::{LeaseId, LeaseInfo, Machine};
use autoradio_placement::nodes::leases::LeaseTracker;
use autoradio_store::ConsensusError;
use futures_util::future::BoxFuture;

use super::{RaftError, RaftHandle, forward, handle::Attempt};

/// Timeout for a majority to confirm this node's leadership.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);

impl RaftHandle {
    /// Resets a lease's timer. Returns its TTL in seconds, or 0 if the lease does not exist.
    ///
    /// # Errors
    /// `NotLeader` unless this node's leadership is confirmed.
    pub async fn renew_lease(&self, id: LeaseId) -> Result<i64, ConsensusError> {
        Ok(self.query_timers(id, LeaseTracker::renew).await?.unwrap_or(0))
    }

    /// A lease's remaining time in milliseconds, by this node's clock. `None` if the lease does not exist.
    ///
    /// # Errors
    /// `NotLeader` unless this node's leadership is confirmed.
    pub async fn lease_remaining_ms(&self, id: LeaseId) -> Result<Option<u64>, ConsensusError> {
        self.query_timers(id, LeaseTracker::remaining_ms).await
    }

    /// Runs `query` on the lease timers, provided that a majority confirms this node's leadership.
    async fn query_timers<T>(
        &self,
        id: LeaseId,
        query: impl Fn(&mut LeaseTracker, u64, LeaseInfo) -> Option<T>,
    ) -> Result<Option<T>, ConsensusError> {
        let respond = || {
            // A leader that cannot act, for example because its disk hangs, must return an error here. A "lease not
            // found" from its stale state would mislead the client.
            let term = self.leading_term().ok_or(ConsensusError::NotLeader { leader: None })?;
            let Some(lease) = self.read(|machine| machine.lease(id)) else { return Ok(None) };
            let now_ms = self.now_ms();
            let mut keeper = self.leases();
            keeper.set_leader_term(Some(term));
            Ok(query(&mut keeper, now_ms, lease))
        };
        self.consensus().vouch(self.peers().consensus_timeout(CONFIRM_TIMEOUT), respond).await?
    }

    /// Whether this node is the leader and the lease's timer has expired.
    pub(super) fn is_lease_expired(&self, id: LeaseId) -> bool {
        let (Some(term), Some(lease)) = (self.leading_term(), self.read(|machine| machine.lease(id))) else {
            return false;
        };
        let now_ms = self.now_ms();
        let mut keeper = self.leases();
        keeper.set_leader_term(Some(term));
        keeper.remaining_ms(now_ms, lease).is_none()
    }

    /// Synchronises the timers with the stored leases, and returns the expired leases.
    pub(super) fn sync_leases(&self) -> Vec<LeaseId> {
        let (term, leases, now_ms) = (self.leading_term(), self.read(Machine::leases), self.now_ms());
        let mut keeper = self.leases();
        keeper.set_leader_term(term);
        keeper.sync(now_ms, &leases);
        keeper.expired(now_ms)
    }

    /// The current term, if this node is the leader.
    fn leading_term(&self) -> Option<u64> {
        self.is_leader().then(|| self.term())
    }

    /// Renews a lease from any node, by running [`RaftHandle::renew_lease`] on the leader.
    pub fn renew_lease_via_leader(&self, id: LeaseId) -> BoxFuture<'_, Result<i64, RaftError>> {
        Box::pin(async move {
            self.with_leader(retry, |leader, remaining| async move {
                if leader != self.node_id() {
                    return forward::keep_alive_once(self.peers(), leader, id, remaining).await;
                }
                local_attempt(self.renew_lease(id).await)
            })
            .await
        })
    }

    /// Reads a lease's remaining time from any node, by running [`RaftHandle::lease_remaining_ms`] on the leader.
    pub fn lease_remaining_ms_via_leader(&self, id: LeaseId) -> BoxFuture<'_, Result<Option<u64>, RaftError>> {
        Box::pin(async move {
            self.with_leader(retry, |leader, remaining| async move {
                if leader != self.node_id() {
                    return forward::lease_left(self.peers(), leader, id, remaining).await;
                }
                local_attempt(self.lease_remaining_ms(id).await)
            })
            .await
        })
    }
}

/// Lease requests are always safe to retry with the next leader.
fn retry<T>() -> Result<Attempt<T>, RaftError> {
    Ok(Attempt::Retry)
}

fn local_attempt<T>(result: Result<T, ConsensusError>) -> Result<Attempt<T>, RaftError> {
    match result {
        Ok(done) => Ok(Attempt::Done(done)),
        Err(ConsensusError::NotLeader { .. } | ConsensusError::NoQuorum | ConsensusError::Timeout(_)) => {
            Ok(Attempt::Retry)
        }
        Err(error) => Err(error.into()),
    }
}
