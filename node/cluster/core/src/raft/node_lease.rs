//! The node's own lease. The node's claims on mounts are attached to this lease, so they are deleted when the node
//! dies.

use std::time::Duration;

use autoradio_machine::{Command, LeaseId, Response};
use autoradio_runtime::backoff::Backoff;
use futures_util::future::BoxFuture;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{RaftError, RaftHandle, forward};

/// TTL of a node's lease. It is long enough to outlast an election or a slow disk. It does not delay failover, because
/// a node can take over a dead node's mounts without waiting for the lease to expire.
const TTL_S: i64 = 10;

/// How often the node renews its lease. Four renewals can fail before the lease expires.
const RENEW_INTERVAL: Duration = Duration::from_secs(2);

/// Delay before retrying a failed renewal.
const RENEW_RETRY_DELAY: Duration = Duration::from_millis(500);

const RENEW_TIMEOUT: Duration = Duration::from_millis(1_500);

/// How long shutdown waits for the lease to be revoked. After that, the lease is left to expire.
const REVOKE_TIMEOUT: Duration = Duration::from_secs(1);

/// Obtains a lease for this node and renews it until `stop`. A lost lease is replaced.
pub fn hold_node_lease(raft: RaftHandle, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(2));
        loop {
            let Some(granted) = stop.run_until_cancelled(grant(&raft)).await else { return };
            match granted {
                Ok(id) => {
                    backoff.reset();
                    raft.set_node_lease(Some(id));
                    let lost = stop.run_until_cancelled(renew_until_lost(&raft, id)).await;
                    let is_abandoned = raft.node_lease().is_none();
                    raft.set_node_lease(None);
                    if lost.is_none() {
                        if !is_abandoned {
                            revoke(&raft, id).await;
                        }
                        return;
                    }
                    tracing::warn!(lease = id, "this node lost its lease; requesting a new one");
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot obtain a lease for this node yet");
                    if stop.run_until_cancelled(tokio::time::sleep(backoff.next_delay())).await.is_none() {
                        return;
                    }
                }
            }
        }
    })
}

impl RaftHandle {
    /// Leaves this node's lease to expire at shutdown instead of revoking it. The node's mounts then stay on air until
    /// its next process has claimed them.
    pub fn abandon_node_lease(&self) {
        self.set_node_lease(None);
    }
}

async fn grant(raft: &RaftHandle) -> Result<LeaseId, RaftError> {
    let proposed = raft.propose(Command::NodeLease { ttl_s: TTL_S }).await?;
    match proposed.response {
        Response::Lease { id, .. } => Ok(id),
        other => Err(RaftError::Forward {
            leader: raft.status().leader.unwrap_or(0),
            reason: format!("unexpected response to a lease grant: {other:?}"),
        }),
    }
}

/// Renews the lease until a leader reports that it no longer exists.
///
/// Errors do not end the loop. Only a leader revokes leases, and a new leader restarts every timer, so the claims on
/// this lease stay valid while there is no leader.
/// If the lease is revoked while this node is partitioned, the node finds out when it next reaches a leader.
async fn renew_until_lost(raft: &RaftHandle, id: LeaseId) {
    let mut leaders = raft.watch_leader();
    loop {
        leaders.mark_unchanged();
        let next = match renew(raft, id).await {
            Ok(ttl_s) if ttl_s > 0 => RENEW_INTERVAL,
            Ok(_) => return,
            Err(error) => {
                tracing::debug!(lease = id, %error, "cannot renew this node's lease");
                RENEW_RETRY_DELAY
            }
        };
        // Renew at once when the leader changes.
        if let Ok(Err(_)) = timeout(next, leaders.changed()).await {
            sleep(next).await;
        }
    }
}

async fn renew(raft: &RaftHandle, id: LeaseId) -> Result<i64, RaftError> {
    match raft.status().leader {
        None => Err(RaftError::NoLeader),
        Some(leader) if leader == raft.node_id() => Ok(raft.renew_lease(id).await?),
        Some(leader) => {
            forward::keep_alive(raft.peers(), leader, id, raft.peers().consensus_timeout(RENEW_TIMEOUT)).await
        }
    }
}

async fn revoke(raft: &RaftHandle, id: LeaseId) {
    match timeout(raft.peers().consensus_timeout(REVOKE_TIMEOUT), raft.propose(Command::LeaseRevoke { id })).await {
        Ok(Ok(_)) => {}
        Ok(Err(error)) => tracing::info!(lease = id, %error, "cannot revoke this node's lease; leaving it to expire"),
        Err(_) => tracing::info!(lease = id, "revoking this node's lease timed out; leaving it to expire"),
    }
}
