//! Adds, lists and deletes bans.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{Ban, BanTarget, Bans, ListWrite};
use autoradio_proto::{
    admin::{AddBansReply, AddBansRequest, BanInfo},
    failure,
};
use autoradio_text::{InvalidValue, invalid};
use tonic::Status;

use super::{check_count, conflict, write};
use crate::mounts::{ATTEMPTS_MAX, current, latest};

pub(crate) fn target(info: &BanInfo) -> Result<BanTarget, InvalidValue> {
    match (info.network.as_str(), info.user_agent.as_str()) {
        (network, "") => BanTarget::network(network),
        ("", user_agent) => BanTarget::user_agent(user_agent),
        _ => Err("a ban has a network or a user agent, not both".into()),
    }
}

pub(crate) fn parse(info: BanInfo, now_ms: u64) -> Result<(BanTarget, Ban), InvalidValue> {
    let (target, ban) = (target(&info)?, Ban { added_ms: now_ms, until_ms: info.until_ms, reason: info.reason });
    if !ban.is_active(now_ms) {
        return Err(invalid!(
            "the end time for the ban of {target} is in the past; specify a later time, or omit the end time"
        ));
    }
    ban.check().map(|()| (target, ban))
}

pub(crate) fn info(target: &BanTarget, ban: &Ban) -> BanInfo {
    let (network, user_agent) = match target {
        BanTarget::Network(_) => (target.to_string(), String::new()),
        BanTarget::UserAgent(text) => (String::new(), text.to_string()),
    };
    BanInfo { network, user_agent, until_ms: ban.until_ms, reason: ban.reason.clone(), added_ms: ban.added_ms }
}

/// Whether adding `ban` changes anything. An expired ban counts as absent.
pub(crate) fn is_change(stored: &Bans, target: &BanTarget, ban: &Ban, replace: bool) -> bool {
    let active = stored.get(target).filter(|old| old.is_active(ban.added_ms));
    active.is_none_or(|old| replace && (old.until_ms, &old.reason) != (ban.until_ms, &ban.reason))
}

pub(crate) async fn add(
    raft: &RaftHandle,
    caller: &Requester,
    request: AddBansRequest,
) -> Result<AddBansReply, Status> {
    let (AddBansRequest { bans, replace }, now_ms) = (request, raft.clock().now_ms());
    let count = bans.len();
    check_count("bans", count, ListWrite::ENTRIES_MAX)?;
    let wanted: Result<BTreeMap<_, _>, _> = bans.into_iter().map(|info| parse(info, now_ms)).collect();
    let wanted = wanted.map_err(failure::invalid)?;
    for _ in 0..ATTEMPTS_MAX {
        let catalog = current(raft).await?;
        let changes: Vec<_> =
            wanted.iter().filter(|(target, ban)| is_change(&catalog.bans, target, ban, replace)).collect();
        let puts = ListWrite::bans(catalog.revision, changes.iter().map(|(target, ban)| (*target, Some(*ban))));
        if changes.is_empty() || write(raft, caller, puts).await? {
            let added = changes.iter().map(|(target, ban)| info(target, ban)).collect();
            return Ok(AddBansReply { added, existing: u32::try_from(count - changes.len()).unwrap_or(u32::MAX) });
        }
    }
    Err(conflict("bans"))
}

/// Lists the active bans. Without a majority, the node lists them from its local state.
pub(crate) async fn list(raft: &RaftHandle) -> Vec<BanInfo> {
    let catalog = latest(raft).await;
    let now_ms = raft.clock().now_ms();
    catalog.bans.iter().filter(|(_, ban)| ban.is_active(now_ms)).map(|(target, ban)| info(target, ban)).collect()
}

/// Deletes the given bans, and returns the bans that existed.
pub(crate) async fn delete(raft: &RaftHandle, caller: &Requester, bans: &[BanInfo]) -> Result<Vec<BanInfo>, Status> {
    check_count("bans", bans.len(), ListWrite::ENTRIES_MAX)?;
    let targets = bans.iter().map(target).collect::<Result<BTreeSet<_>, _>>().map_err(failure::invalid)?;
    for _ in 0..ATTEMPTS_MAX {
        let catalog = current(raft).await?;
        let found: Vec<_> = targets.iter().filter_map(|target| catalog.bans.get_key_value(target)).collect();
        let deletes = ListWrite::bans(catalog.revision, found.iter().map(|(target, _)| (*target, None)));
        if found.is_empty() || write(raft, caller, deletes).await? {
            return Ok(found.iter().map(|(target, ban)| info(target, ban)).collect());
        }
    }
    Err(conflict("bans"))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn only_a_new_expired_or_replaced_ban_is_written() {
        let target = BanTarget::network("203.0.113.9").unwrap();
        let ban = |added_ms, until_ms| Ban { added_ms, until_ms, reason: String::new() };
        let stored = Bans::unit(target.clone(), Arc::new(ban(1, Some(100))));
        assert!(is_change(&Bans::new(), &target, &ban(50, None), false));
        assert!(!is_change(&stored, &target, &ban(50, None), false));
        assert!(is_change(&stored, &target, &ban(50, None), true));
        assert!(!is_change(&stored, &target, &ban(50, Some(100)), true));
        assert!(is_change(&stored, &target, &ban(100, None), false));
    }

    #[test]
    fn invalid_bans_are_rejected() {
        let valid = BanInfo { network: "203.0.113.9".into(), ..BanInfo::default() };
        assert!(parse(valid.clone(), 5).is_ok());
        for invalid in [
            BanInfo::default(),
            BanInfo { user_agent: "curl".into(), ..valid.clone() },
            BanInfo { until_ms: Some(5), ..valid.clone() },
            BanInfo { reason: "a\nb".into(), ..valid },
        ] {
            assert!(parse(invalid.clone(), 5).is_err(), "{invalid:?}");
        }
    }
}
