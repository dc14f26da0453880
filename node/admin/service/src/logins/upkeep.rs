//! Removes expired sessions, links and API tokens from the store.

use std::time::Duration;

use autoradio_cluster::raft::RaftHandle;
use autoradio_machine::{
    Command,
    login::{LoginCommand, REMOVALS_MAX},
};
use autoradio_runtime::aligned;
use futures_util::future::BoxFuture;

/// Nodes reject an expired login at once. Its removal frees the space, and ends the event streams that it has open.
const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// While this node is the leader, removes expired logins. Never returns.
pub fn remove_expired_logins(raft: RaftHandle) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        loop {
            aligned::sleep(POLL_INTERVAL).await;
            if !raft.is_leader() {
                continue;
            }
            let expired: Vec<_> =
                raft.catalog().logins.expired(raft.clock().now_ms()).take(REMOVALS_MAX).cloned().collect();
            if !expired.is_empty()
                && let Err(error) = raft.propose(Command::Login(LoginCommand::Remove(expired))).await
            {
                tracing::info!(%error, "cannot remove the expired logins; will retry");
            }
        }
    })
}
