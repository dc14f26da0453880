//! Plans the bans and the listener accounts.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_cluster::password;
use autoradio_machine::{BANS_MAX, Ban, BanTarget, Catalog, ListenerAccount, USER_AGENT_BANS_MAX};
use autoradio_placement::mounts::aac_sibling::is_sibling;
use autoradio_proto::{
    admin::{BanInfo, MountChange, NewListener, WantedMount},
    failure,
};
use jiff::Timestamp;
use tonic::Status;

use super::{
    report::{Subject, changed, changed_password, check_unique},
    writes::{Write, Writes},
};
use crate::{
    listening::{accounts::imported_hash, bans},
    service::parse,
};

fn ban_subject(name: &str) -> Subject<'_> {
    Subject { mount: "", kind: "ban", name }
}

fn end_of(ban: Option<&Ban>) -> String {
    let end = ban.and_then(|ban| Timestamp::from_millisecond(ban.until_ms?.try_into().ok()?).ok());
    end.map(|end| end.to_string()).unwrap_or_default()
}

pub(super) fn plan_bans(
    catalog: &Catalog,
    wanted: &[BanInfo],
    prune: bool,
    now_ms: u64,
    writes: &mut Writes,
) -> Result<(), Status> {
    let mut listed = BTreeMap::new();
    for info in wanted.iter().filter(|info| info.until_ms.is_none_or(|until_ms| now_ms < until_ms)) {
        let name = [info.network.as_str(), &info.user_agent].concat();
        let (target, ban) = bans::parse(info.clone(), now_ms).map_err(|reason| ban_subject(&name).rejected(reason))?;
        if listed.insert(target, ban.clone()).is_some_and(|other| other != ban) {
            return Err(ban_subject(&name).rejected("it is listed twice, with different values"));
        }
    }
    let lifted =
        catalog.bans.iter().filter(|(target, ban)| prune && ban.is_active(now_ms) && !listed.contains_key(*target));
    let mut entries =
        Vec::from_iter(lifted.map(|(target, _)| ((target.clone(), None), ban_subject(&target.to_string()).deleted())));
    let kept = catalog.bans.iter().filter(|(_, ban)| !prune && ban.is_active(now_ms)).map(|(target, _)| target);
    let all = BTreeSet::from_iter(kept.chain(listed.keys()));
    let user_agents = all.iter().filter(|target| matches!(target, BanTarget::UserAgent(_))).count();
    if all.len() > BANS_MAX || user_agents > USER_AGENT_BANS_MAX {
        let limit = format!("{BANS_MAX} bans, and {USER_AGENT_BANS_MAX} of user agents");
        return Err(failure::invalid(format!("nothing was changed, because there may be at most {limit}")));
    }
    for (target, ban) in listed {
        if !bans::is_change(&catalog.bans, &target, &ban, true) {
            writes.unchanged += 1;
            continue;
        }
        let old = catalog.bans.get(&target).map(|old| &**old).filter(|old| old.is_active(now_ms));
        let reason = changed("reason", old.map(|old| old.reason.clone()).unwrap_or_default(), ban.reason.clone());
        let settings = changed("until", end_of(old), end_of(Some(&ban))).into_iter().chain(reason).collect();
        let change = ban_subject(&target.to_string()).saved(old.is_some(), settings);
        entries.push(((target, Some(ban)), change));
    }
    writes.push_list(entries, Write::Bans);
    Ok(())
}

pub(super) fn plan_accounts(
    catalog: &Catalog,
    wanted: &WantedMount,
    prune: bool,
    writes: &mut Writes,
) -> Result<(), Status> {
    let Some(listeners) = &wanted.listeners else { return Ok(()) };
    let mount = parse(&wanted.name)?;
    let subject = |name| Subject { mount: mount.as_str(), kind: "listener", name };
    if let Some(first) = listeners.items.first().filter(|_| catalog.mounts.get(&mount).is_some_and(|it| is_sibling(it)))
    {
        return Err(subject(&first.name).rejected("the AAC copy for HLS shares the accounts of its source"));
    }
    check_unique(listeners.items.iter().map(|it| subject(&it.name)), str::to_owned)?;
    let listed = BTreeSet::from_iter(listeners.items.iter().map(|it| &it.name));
    let stored = catalog.accounts.get(&mount).into_iter().flat_map(|accounts| accounts.keys());
    let unlisted = stored.filter(|name| prune && !listed.contains(name));
    let mut entries = Vec::from_iter(unlisted.map(|name| ((name.clone(), None), subject(name).deleted())));
    for NewListener { name, password_hash, .. } in &listeners.items {
        ListenerAccount::check_name(name).map_err(|reason| subject(name).rejected(reason))?;
        let given = Some(password_hash.as_str()).filter(|hash| !hash.is_empty()).map(imported_hash);
        let given = given.transpose().map_err(|reason| subject(name).rejected(reason))?;
        let before = catalog.account(&mount, name);
        if before.is_some_and(|before| given.as_ref().is_none_or(|hash| *hash == before.password_hash)) {
            writes.unchanged += 1;
            continue;
        }
        let (password, password_hash) = given.map_or_else(password::generate, |hash| Ok((String::new(), hash)))?;
        let change = subject(name).saved(before.is_some(), Vec::from_iter(before.map(|_| changed_password())));
        entries.push(((name.clone(), Some(ListenerAccount { password_hash })), MountChange { password, ..change }));
    }
    writes.push_list(entries, |accounts| Write::Accounts(mount.clone(), accounts));
    Ok(())
}
