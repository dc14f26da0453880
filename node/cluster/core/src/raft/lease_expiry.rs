//! The leader's task that revokes expired leases.

use std::time::Duration;

use autoradio_machine::{Command, Refusal};
use autoradio_runtime::{aligned, watched::WatchExt};
use autoradio_store::{ConsensusError, RaftStatus, Role};
use futures_util::future::BoxFuture;
use tokio::{sync::watch, time::timeout};
use tokio_util::sync::CancellationToken;

use super::{RaftError, RaftHandle};

/// The shortest time between two checks. A lease outlives its TTL by at most this interval plus one proposal.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Limits revocations per tick, so that a thousand leases that expire together do not starve other proposals.
const REVOKES_PER_TICK: usize = 64;

/// Waits until a lease may have expired, or an entry or an election may have started a timer.
async fn next_check(raft: &RaftHandle, status: &mut watch::Receiver<RaftStatus>) {
    let wait_ms = raft.leases().until_first_expiry_ms(raft.now_ms());
    // A leader has no timers before a majority has responded to it, and the status does not announce that response.
    let is_unconfirmed = wait_ms.is_none() && status.with_value(|status| status.role == Role::Leader);
    if !is_unconfirmed {
        let _timed_out = timeout(wait_ms.map_or(Duration::MAX, Duration::from_millis), status.changed()).await;
    }
    aligned::sleep(POLL_INTERVAL).await;
    status.mark_unchanged();
}

/// Revokes expired leases while this node is the leader, until `stop`.
pub fn expire_leases(raft: RaftHandle, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut status = raft.watch_status();
        while stop.run_until_cancelled(next_check(&raft, &mut status)).await.is_some() {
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
