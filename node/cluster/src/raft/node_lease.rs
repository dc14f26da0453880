//! The node's own lease: what its origins hang on, so that they go when it does.

use std::time::Duration;

use autoradio_machine::{Command, LeaseId, Response};
use autoradio_process::backoff::Backoff;
use futures_util::future::BoxFuture;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{RaftError, RaftHandle, forward};

/// Time to live of a node's lease, in seconds: long enough for an election and a slow disk; takers need not wait for
/// it, as a dead holder is overtaken at once.
const TTL_S: i64 = 10;

/// How often the lease is kept alive: four tries may fail before it runs out.
const KEEP_EVERY: Duration = Duration::from_secs(2);

/// The same after a try that failed.
const KEEP_AGAIN: Duration = Duration::from_millis(500);

/// How long one try may take.
const KEEP_TIMEOUT: Duration = Duration::from_millis(1_500);

/// How long stopping waits for the lease's revocation; it runs out by itself otherwise.
const REVOKE_TIMEOUT: Duration = Duration::from_secs(1);

/// Holds a lease for this node until `stop`: grants it, keeps it alive, grants another when it was lost.
pub fn hold_node_lease(raft: RaftHandle, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(2));
        loop {
            let Some(granted) = stop.run_until_cancelled(grant(&raft)).await else { return };
            match granted {
                Ok(id) => {
                    backoff.reset();
                    raft.set_node_lease(Some(id));
                    let lost = stop.run_until_cancelled(keep(&raft, id)).await;
                    let is_abandoned = raft.node_lease().is_none();
                    raft.set_node_lease(None);
                    if lost.is_none() {
                        if !is_abandoned {
                            revoke(&raft, id).await;
                        }
                        return;
                    }
                    tracing::warn!(lease = id, "this node's lease is lost; asking for another");
                }
                Err(error) => {
                    tracing::debug!(%error, "no lease for this node yet");
                    if stop.run_until_cancelled(tokio::time::sleep(backoff.step())).await.is_none() {
                        return;
                    }
                }
            }
        }
    })
}

impl RaftHandle {
    /// Lets this node's lease run out when the node stops, instead of revoking it: its mounts stay on air until its next process
    /// has claimed them.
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
            reason: format!("it answered a lease grant with {other:?}"),
        }),
    }
}

/// Keeps the lease alive; returns when a leader says that there is none any more.
///
/// Nothing else ends it. Leases are revoked by who leads, and a new leader gives each its full time: what hangs on this one stands
/// while nobody leads, or while this node hears nobody. If it is revoked meanwhile, that is learned with the next leader.
async fn keep(raft: &RaftHandle, id: LeaseId) {
    let mut leaders = raft.watch_leader();
    loop {
        leaders.mark_unchanged();
        let next = match keep_once(raft, id).await {
            Ok(ttl_s) if ttl_s > 0 => KEEP_EVERY,
            Ok(_) => return,
            Err(error) => {
                tracing::debug!(lease = id, %error, "this node's lease could not be kept alive");
                KEEP_AGAIN
            }
        };
        // Who leads anew is asked at once.
        if let Ok(Err(_)) = timeout(next, leaders.changed()).await {
            sleep(next).await;
        }
    }
}

async fn keep_once(raft: &RaftHandle, id: LeaseId) -> Result<i64, RaftError> {
    match raft.status().leader {
        None => Err(RaftError::NoLeader),
        Some(leader) if leader == raft.node_id() => Ok(raft.keep_lease(id).await?),
        Some(leader) => {
            forward::keep_alive(raft.peers(), leader, id, raft.peers().consensus_timeout(KEEP_TIMEOUT)).await
        }
    }
}

async fn revoke(raft: &RaftHandle, id: LeaseId) {
    match timeout(raft.peers().consensus_timeout(REVOKE_TIMEOUT), raft.propose(Command::LeaseRevoke { id })).await {
        Ok(Ok(_)) => {}
        Ok(Err(error)) => tracing::info!(lease = id, %error, "this node's lease was left to run out"),
        Err(_) => tracing::info!(lease = id, "this node's lease was left to run out: no answer in time"),
    }
}
