//! The leader's task that revokes expired leases.

use std::time::Duration;

use autoradio_machine::{Command, Refusal};
use autoradio_runtime::aligned;
use autoradio_store::ConsensusError;
use futures_util::future::BoxFuture;
use tokio_util::sync::CancellationToken;

use super::{RaftError, RaftHandle};

/// How often the leader checks for expired leases. A lease outlives its TTL by at most this interval plus one proposal.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Limits revocations per tick, so that a thousand leases that expire together do not starve other proposals.
const REVOKES_PER_TICK: usize = 64;

/// Revokes expired leases while this node is the leader, until `stop`.
pub fn expire_leases(raft: RaftHandle, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut tick = aligned::interval(POLL_INTERVAL);
        while stop.run_until_cancelled(tick.tick()).await.is_some() {
            for id in raft.sync_leases().into_iter().take(REVOKES_PER_TICK) {
                // Check again, because the earlier revocations took time. Never forward a revocation: a new leader
                // restarts all timers.
                if !raft.is_lease_expired(id) {
                    continue;
                }
                let revoke = raft.propose_as_leader(Command::LeaseRevoke { id });
                match stop.run_until_cancelled(revoke).await {
                    None => return,
                    Some(Ok(_)) => tracing::info!(lease = id, "lease expired"),
                    Some(Err(RaftError::Consensus(ConsensusError::NotLeader { .. }))) => break,
                    // A missing lease is not an error: its owner revoked it concurrently.
                    Some(Err(error)) if matches!(error.refusal(), Some(Refusal::LeaseNotFound)) => {}
                    Some(Err(error)) => {
                        tracing::warn!(lease = id, %error, "cannot revoke an expired lease; retrying");
                        break;
                    }
                }
            }
        }
    })
}
