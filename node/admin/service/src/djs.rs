//! DJ accounts of a mount, and the commands that disconnect or replace its source.

mod session;

use autoradio_cluster::{caller::Requester, password, raft::RaftHandle};
use autoradio_machine::{Dj, Mount, MountName, Slot, Takeover};
use autoradio_proto::{
    admin::{DjInfo, EditDjRequest},
    failure,
};
use autoradio_settings::ETag;
use autoradio_text::{Action, InvalidValue, advise, invalid};
use autoradio_timetable::{Access, DjTimes};
use jiff::tz::TimeZone;
pub use session::{DjSession, DjState};
use tonic::Status;

use super::{context::Context, if_match::IfMatch, mounts, settings::check_username, shows};

/// Adds a DJ. Returns the DJ, the updated mount and the generated password.
pub(super) async fn create(
    raft: &RaftHandle,
    asker: &Requester,
    name: &MountName,
    info: DjInfo,
) -> Result<(DjInfo, Mount, String), Status> {
    check_username(&info.name).map_err(failure::invalid)?;
    let (password, password_hash) = password::generate()?;
    let DjInfo { priority, from_ms, until_ms, .. } = info;
    let dj = Dj { password_hash, priority, from_ms, until_ms, slots: parse_slots(&info.slots)? };
    dj.check().map_err(failure::invalid)?;
    let mount = mounts::change(raft, asker, name, |mount| {
        if mount.username == info.name || mount.djs.contains_key(&info.name) {
            return Err(invalid!("{name} already has a user named {}", info.name));
        }
        mount.djs.insert(info.name.clone(), dj.clone());
        mount.check_settings()
    });
    let mount = mount.await?;
    Ok((describe(&mount, &info.name, &dj, false), mount, password))
}

/// Changes a DJ's priority, dates or slots. Returns the DJ and the updated mount.
pub(super) async fn edit(
    raft: &RaftHandle,
    asker: &Requester,
    name: &MountName,
    edit: &EditDjRequest,
    expected: &IfMatch,
) -> Result<(DjInfo, Mount), Status> {
    let slots = parse_slots(&edit.slots)?;
    let mount = mounts::try_change(raft, asker, name, |mount| {
        let dj = mount.djs.get(&edit.name).ok_or_else(|| no_dj(name, &edit.name))?;
        expected.check(&ETag::of_dj(&describe(mount, &edit.name, dj, false)))?;
        let dj = mount.djs.get_mut(&edit.name).ok_or_else(|| no_dj(name, &edit.name))?;
        apply_edit(dj, edit, &slots).map_err(failure::invalid)
    });
    let mount = mount.await?;
    let dj = mount.djs.get(&edit.name).ok_or_else(|| no_dj(name, &edit.name))?;
    let is_on_air = raft.catalog().origins.get(name).is_some_and(|claim| claim.origin.dj == edit.name);
    Ok((describe(&mount, &edit.name, dj, is_on_air), mount))
}

fn apply_edit(dj: &mut Dj, edit: &EditDjRequest, slots: &[Slot]) -> Result<(), InvalidValue> {
    for field in &edit.clear {
        match field.as_str() {
            "slots" if slots.is_empty() => dj.slots.clear(),
            "from" if edit.from_ms.is_none() => dj.from_ms = None,
            "until" if edit.until_ms.is_none() => dj.until_ms = None,
            "slots" | "from" | "until" => return Err(invalid!("cannot both set and clear {field}")),
            _ => return Err(invalid!("cannot clear {field:?}; choose slots, from or until")),
        }
    }
    dj.priority = edit.priority.unwrap_or(dj.priority);
    (dj.from_ms, dj.until_ms) = (edit.from_ms.or(dj.from_ms), edit.until_ms.or(dj.until_ms));
    if !slots.is_empty() {
        dj.slots = slots.to_vec();
    }
    dj.check()
}

fn parse_slots(texts: &[String]) -> Result<Vec<Slot>, Status> {
    Slot::parse_all(texts).map_err(|error| failure::invalid(error.to_string()))
}

fn describe(mount: &Mount, name: &str, dj: &Dj, on_air: bool) -> DjInfo {
    let Dj { priority, from_ms, until_ms, .. } = *dj;
    let slots = dj.slots.iter().map(Slot::to_string).collect();
    let shows = mount.shows.iter().filter(|show| show.has_dj(name)).map(|show| show.name.clone()).collect();
    DjInfo { name: name.to_owned(), priority, from_ms, until_ms, on_air, slots, shows, may_send: false }
}

pub(super) fn no_dj(mount: &MountName, dj: &str) -> Status {
    failure::not_found(advise!(Action::ListDjs.on(mount), "{mount} has no dj {dj}"))
}

/// Lists the mount's DJs, and marks the one who is on air and those who may be.
pub(super) async fn list(context: &Context, name: &MountName, mount: &Mount) -> Vec<DjInfo> {
    let (catalog, now_ms) = (context.raft.catalog(), context.clock.now_ms());
    // A node that does not know the time zone rejects every DJ who has slots or shows.
    let zone = shows::time_zone(&context.raft).await.ok();
    let may_send = |times: DjTimes<'_>| {
        let zone = if times.is_scheduled() { zone.clone() } else { Some(TimeZone::UTC) };
        zone.is_some_and(|zone| matches!(times.access(&zone, now_ms), Access::Open { .. }))
    };
    let on_air = catalog.origins.get(name).map(|claim| claim.origin.dj.as_str()).unwrap_or_default();
    let info = |(name, dj): (&String, &Dj)| DjInfo {
        may_send: DjTimes::of(mount, name).is_some_and(may_send),
        ..describe(mount, name, dj, name == on_air)
    };
    mount.djs.iter().map(info).collect()
}

/// Deletes a DJ, also from their shows. The node that the DJ is connected to closes the connection when it applies the
/// change.
pub(super) async fn delete(
    raft: &RaftHandle,
    asker: &Requester,
    name: &MountName,
    dj: &str,
    expected: &IfMatch,
) -> Result<(), Status> {
    let deleted = mounts::try_change(raft, asker, name, |mount| {
        // Released versions report a missing DJ as an invalid argument, on which radioctl's exit code depends.
        let removed = mount.djs.remove(dj).ok_or_else(|| failure::invalid(no_dj(name, dj).message()))?;
        mount.shows.iter_mut().for_each(|show| show.djs.retain(|other| other != dj));
        expected.check(&ETag::of_dj(&describe(mount, dj, &removed, false)))
    });
    deleted.await.map(drop)
}

/// Disconnects the current source, whichever node it is connected to. Returns a description of that source.
pub(super) async fn kick(raft: &RaftHandle, asker: &Requester, name: &MountName) -> Result<String, Status> {
    raft.barrier().await.map_err(|error| super::error::from_raft(&error))?;
    let claim = raft.catalog().origins.get(name).cloned().filter(|claim| !claim.origin.is_stand_in());
    let claim = claim.ok_or_else(|| failure::conflict(format!("{name} has no source")))?;
    let kicked = mounts::change(raft, asker, name, |mount| {
        mount.kicked_epoch = claim.epoch;
        Ok(())
    });
    kicked.await?;
    let who = if claim.origin.dj.is_empty() { String::new() } else { format!("{}, ", claim.origin.dj) };
    Ok(format!("{who}{} ({})", claim.origin.source, claim.origin.user_agent))
}

/// Puts a DJ or the mount's own user on air, either immediately or as soon as their source connects.
pub(super) async fn take_over(
    raft: &RaftHandle,
    asker: &Requester,
    name: &MountName,
    user: &str,
) -> Result<(), Status> {
    let now_ms = raft.clock().now_ms();
    let stored = mounts::get(raft, name).await?.0;
    let is_scheduled = DjTimes::of(&stored, user).is_some_and(|times| times.is_scheduled());
    let zone = if is_scheduled { shows::time_zone(raft).await? } else { TimeZone::UTC };
    let given = mounts::change(raft, asker, name, |mount| {
        let dj = match DjTimes::of(mount, user) {
            Some(times) if matches!(times.access(&zone, now_ms), Access::Open { .. }) => user,
            None if user == mount.username => "",
            _ => {
                return Err(invalid!("{user} may not send to {name} now{}", Action::ListDjs.on(name)));
            }
        };
        mount.takeover = Some(Takeover::after(mount.takeover.as_ref(), dj, now_ms));
        Ok(())
    });
    given.await.map(drop)
}
