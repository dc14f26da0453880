//! Runs on the leader. Creates the link secret when a mount first needs it, and removes expired bans.

use std::time::Duration;

use autoradio_cluster::raft::{CatalogPoll, RaftHandle};
use autoradio_machine::{Bans, Catalog, Command, ListWrite};
use futures_util::future::BoxFuture;

use super::links;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long an expired ban stays stored, so that many removals can share one write. Nodes do not enforce an expired
/// ban.
const EXPIRED_BAN_GRACE_MS: u64 = 5_000;

/// While this node is the leader, creates the link secret when it is needed and removes expired bans. Never returns.
pub fn maintain_listener_access(raft: RaftHandle) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        // The catalog is searched only after a change, because it may hold 100,000 bans.
        let (mut seen, mut has_rules, mut first_end_ms) = (Catalog::default(), false, None);
        let (mut poll, mut has_work) = (CatalogPoll::new(&raft, POLL_INTERVAL), true);
        loop {
            poll.next(has_work).await;
            let catalog = raft.catalog();
            if !catalog.mounts.ptr_eq(&seen.mounts) {
                has_rules = catalog.mounts.values().any(|mount| mount.has_listener_rules());
            }
            if !catalog.bans.ptr_eq(&seen.bans) {
                first_end_ms = first_end(&catalog.bans);
            }
            seen = catalog.clone();
            let lacks_secret = has_rules && catalog.link_key.is_none();
            has_work = lacks_secret || first_end_ms.is_some();
            if !raft.is_leader() {
                continue;
            }
            if lacks_secret && let Err(status) = links::ensure_secret(&raft).await {
                tracing::info!(error = status.message(), "cannot create the link secret; will retry");
            }
            let now_ms = raft.clock().now_ms();
            if first_end_ms.is_some_and(|end_ms| end_ms.saturating_add(EXPIRED_BAN_GRACE_MS) <= now_ms)
                && let Err(error) = raft.propose(Command::List(delete_expired(&catalog, now_ms))).await
            {
                tracing::info!(%error, "cannot remove the expired bans; will retry");
            }
        }
    })
}

fn first_end(bans: &Bans) -> Option<u64> {
    bans.values().filter_map(|ban| ban.until_ms).min()
}

/// Builds the command that deletes the expired bans. The command fails if one of them was renewed meanwhile, and the
/// next pass then deletes the others.
fn delete_expired(catalog: &Catalog, now_ms: u64) -> ListWrite {
    let expired = catalog.bans.iter().filter(|(_, ban)| !ban.is_active(now_ms));
    ListWrite::bans(catalog.revision, expired.take(ListWrite::ENTRIES_MAX).map(|(target, _)| (target, None)))
}
