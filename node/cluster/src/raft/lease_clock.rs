//! The time of leases, asked of whichever node leads.

use std::time::Duration;

use autoradio_machine::{LeaseId, LeaseInfo, Machine};
use autoradio_policy::leases::LeaseKeeper;
use autoradio_store::ConsensusError;

use super::{RaftError, RaftHandle, forward, handle::Attempt};
use futures_util::future::BoxFuture;

/// How long a majority may take to say that this node leads.
const VOUCH_LIMIT: Duration = Duration::from_secs(1);

impl RaftHandle {
    /// Gives a lease its full time anew; its time to live in seconds, 0 where there is no such lease.
    ///
    /// # Errors
    /// `NotLeader` where this node does not lead for sure.
    pub async fn keep_lease(&self, id: LeaseId) -> Result<i64, ConsensusError> {
        Ok(self.ask_keeper(id, LeaseKeeper::keep).await?.unwrap_or(0))
    }

    /// What is left of a lease's time, in milliseconds, by this node's clock; `None` where there is no such lease.
    ///
    /// # Errors
    /// `NotLeader` where this node does not lead for sure.
    pub async fn lease_left(&self, id: LeaseId) -> Result<Option<u64>, ConsensusError> {
        self.ask_keeper(id, LeaseKeeper::remaining_ms).await
    }

    /// Asks the keeper of a lease's time, as the leader of the moment.
    async fn ask_keeper<T>(
        &self,
        id: LeaseId,
        ask: impl Fn(&mut LeaseKeeper, u64, LeaseInfo) -> Option<T>,
    ) -> Result<Option<T>, ConsensusError> {
        let answer = || {
            // Who cannot lead at this moment, since its disk hangs, says nothing: that there is no such lease would be believed.
            let term = self.leading_term().ok_or(ConsensusError::NotLeader { leader: None })?;
            let Some(lease) = self.read(|machine| machine.lease(id)) else { return Ok(None) };
            let now_ms = self.now_ms();
            let mut keeper = self.leases();
            keeper.lead(Some(term));
            Ok(ask(&mut keeper, now_ms, lease))
        };
        self.consensus().vouch(self.peers().consensus_timeout(VOUCH_LIMIT), answer).await?
    }

    /// Whether this node leads, and a lease's time is up by its own count at this moment.
    pub(super) fn has_run_out(&self, id: LeaseId) -> bool {
        let (Some(term), Some(lease)) = (self.leading_term(), self.read(|machine| machine.lease(id))) else {
            return false;
        };
        let now_ms = self.now_ms();
        let mut keeper = self.leases();
        keeper.lead(Some(term));
        keeper.remaining_ms(now_ms, lease).is_none()
    }

    /// Brings the keeper up to date; the leases that have run out.
    pub(super) fn sync_leases(&self) -> Vec<LeaseId> {
        let (term, leases, now_ms) = (self.leading_term(), self.read(Machine::leases), self.now_ms());
        let mut keeper = self.leases();
        keeper.lead(term);
        keeper.sync(now_ms, &leases);
        keeper.expired(now_ms)
    }

    /// The term in which this node leads.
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

/// A lease's time can always be asked of the next leader.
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
