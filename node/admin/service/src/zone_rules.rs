//! Stores the rules of the station's time zone in the cluster, from the node with the newest tzdata.

use std::time::Duration;

use autoradio_cluster::raft::{RaftError, RaftHandle};
use autoradio_machine::{Command, ZoneRules};
use autoradio_runtime::aligned;
use futures_util::future::BoxFuture;
use tokio::{task::spawn_blocking, time::timeout};

const POLL_INTERVAL: Duration = Duration::from_secs(10);
const DISK_TIMEOUT: Duration = Duration::from_secs(10);

/// What happens to the rules that another node has stored from the same release of the tzdata.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tie {
    /// They stay, so that two nodes do not replace each other's rules for ever.
    Keep,
    /// An operator has just set the zone on this node.
    Replace,
}

fn replaces(own: &ZoneRules, stored: &ZoneRules, tie: Tie) -> bool {
    // A distribution may change the rules and keep the release's name.
    let wins_tie = tie == Tie::Replace || own.node == stored.node;
    own.name != stored.name
        || own.version > stored.version
        || (own.version == stored.version && wins_tie && own.tzif != stored.tzif)
}

/// Stores this node's rules, if they are newer than the cluster's.
pub(crate) async fn offer(raft: &RaftHandle, tie: Tie) -> Result<(), RaftError> {
    let name = raft.settings().timezone.clone();
    if name == "UTC" {
        return Ok(());
    }
    let read = timeout(DISK_TIMEOUT, spawn_blocking(move || autoradio_timetable::local_rules(&name))).await;
    // Another node may have the zone.
    let Ok(Ok(Some(own))) = read else { return Ok(()) };
    let own = ZoneRules { node: raft.node_id(), ..own };
    let is_due = |stored: Option<&ZoneRules>| stored.is_none_or(|stored| replaces(&own, stored, tie));
    if !is_due(raft.catalog().zone_rules.as_deref()) {
        return Ok(());
    }
    raft.barrier().await?;
    let stored = raft.catalog().zone_rules;
    if is_due(stored.as_deref()) && own.name == raft.settings().timezone {
        tracing::info!(zone = own.name, tzdata = own.version, "storing the rules of the time zone for all nodes");
        raft.propose(Command::Txn(own.replace(stored.as_deref()))).await?;
    }
    Ok(())
}

/// Offers this node's rules whenever they are newer. Never returns.
pub fn share_zone_rules(raft: RaftHandle) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        loop {
            aligned::sleep(POLL_INTERVAL).await;
            if let Err(error) = offer(&raft, Tie::Keep).await {
                tracing::debug!(%error, "cannot store the rules of the time zone; will retry");
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_newer_release_replaces_the_stored_rules() {
        let rules = |zone, version: &str| ZoneRules {
            name: "America/Vancouver".into(),
            version: version.into(),
            ..autoradio_timetable::local_rules(zone).unwrap()
        };
        let stored = ZoneRules { node: 2, ..rules("America/Vancouver", "2026b") };
        let results = |tie| ["", "2025b", "2026b", "2026f"].map(|it| replaces(&rules("Asia/Tokyo", it), &stored, tie));
        assert_eq!(results(Tie::Keep), [false, false, false, true]);
        assert_eq!(results(Tie::Replace), [false, false, true, true]);
        assert!(replaces(&ZoneRules { node: 2, ..rules("Asia/Tokyo", "2026b") }, &stored, Tie::Keep));
        assert!(replaces(&ZoneRules { name: "Asia/Tokyo".into(), ..rules("Asia/Tokyo", "") }, &stored, Tie::Keep));
    }
}
