//! DJ accounts of a mount, and the commands that disconnect or replace its source.

mod session;

use autoradio_cluster::caller::Requester;
use autoradio_machine::{Dj, Mount, MountName, Takeover};
use autoradio_proto::{
    admin::{DjInfo, DjSettings, EditDjRequest},
    failure,
};
use autoradio_settings::{ETag, Resource};
use autoradio_text::{Action, InvalidValue, advise, invalid};
use autoradio_timetable::{Access, DjTimes};
use jiff::tz::TimeZone;
pub use session::{DjSession, DjState};
use tonic::Status;

use super::{
    context::Context,
    if_match::IfMatch,
    logins::{Holder, new_password},
    mounts,
    settings::check_username,
    shows,
};

/// Adds a DJ. Returns the DJ, the updated mount and the generated password.
pub(super) async fn create(
    context: &Context,
    asker: &Requester,
    name: &MountName,
    info: DjInfo,
    given_password: String,
) -> Result<(DjInfo, Mount, String), Status> {
    check_username(&info.name).map_err(|reason| failure::invalid(InvalidValue::from(reason).in_field("name")))?;
    let (password, password_hash) = new_password(Holder::Person(&info.name), given_password).await?;
    let dj = changed(Dj { password_hash, ..Dj::default() }, &info.to_settings(), &[]).map_err(failure::invalid)?;
    let mount = mounts::try_change(context, asker, name, |mount| {
        if mount.username == info.name || mount.djs.contains_key(&info.name) {
            return Err(failure::exists(invalid!("{name} already has a user named {}", info.name).in_field("name")));
        }
        mount.djs.insert(info.name.clone(), dj.clone());
        mount.check_settings().map_err(failure::invalid)
    });
    let mount = mount.await?;
    Ok((describe(&mount, &info.name, &dj, false), mount, password))
}

/// Changes a DJ's settings. Returns the DJ and the updated mount.
pub(super) async fn edit(
    context: &Context,
    asker: &Requester,
    name: &MountName,
    edit: &EditDjRequest,
    expected: &IfMatch,
) -> Result<(DjInfo, Mount), Status> {
    let settings = edit.settings.clone().unwrap_or_default();
    let mount = mounts::try_change(context, asker, name, |mount| {
        let dj = mount.djs.get(&edit.name).ok_or_else(|| no_dj(name, &edit.name))?;
        expected.check(&ETag::of_dj(&describe(mount, &edit.name, dj, false)))?;
        let dj = mount.djs.get_mut(&edit.name).ok_or_else(|| no_dj(name, &edit.name))?;
        *dj = changed(dj.clone(), &settings, &edit.clear).map_err(failure::invalid)?;
        Ok(())
    });
    let mount = mount.await?;
    let dj = mount.djs.get(&edit.name).ok_or_else(|| no_dj(name, &edit.name))?;
    let is_on_air = context.raft.catalog().origins.get(name).is_some_and(|claim| claim.origin.dj == edit.name);
    Ok((describe(&mount, &edit.name, dj, is_on_air), mount))
}

/// The DJ with the given settings.
pub(crate) fn changed(mut dj: Dj, settings: &DjSettings, clear: &[String]) -> Result<Dj, InvalidValue> {
    autoradio_settings::change(&mut dj, settings, clear)?;
    dj.check().map(|()| dj)
}

fn describe(mount: &Mount, name: &str, dj: &Dj, on_air: bool) -> DjInfo {
    let shows = mount.shows.iter().filter(|show| show.has_dj(name)).map(|show| show.name.clone()).collect();
    let any_time = Some(!mount.has_times_for(name) && dj.any_time != Some(false));
    DjInfo { on_air, shows, ..DjInfo::new(name.to_owned(), DjSettings { any_time, ..dj.read() }) }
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
    context: &Context,
    asker: &Requester,
    name: &MountName,
    dj: &str,
    expected: &IfMatch,
) -> Result<(), Status> {
    let deleted = mounts::try_change(context, asker, name, |mount| {
        // Released versions report a missing DJ as an invalid argument, on which radioctl's exit code depends.
        let stored = mount.djs.get(dj).ok_or_else(|| failure::invalid(no_dj(name, dj).message()))?;
        expected.check(&ETag::of_dj(&describe(mount, dj, stored, false)))?;
        mount.djs.remove(dj);
        mount.shows.iter_mut().for_each(|show| show.djs.retain(|other| other != dj));
        Ok(())
    });
    deleted.await.map(drop)
}

/// Disconnects the current source, whichever node it is connected to. Returns a description of that source.
pub(super) async fn kick(context: &Context, asker: &Requester, name: &MountName) -> Result<String, Status> {
    context.raft.barrier().await.map_err(|error| super::error::from_raft(&error))?;
    let claim = context.raft.catalog().origins.get(name).cloned().filter(|claim| !claim.origin.is_stand_in());
    let claim = claim.ok_or_else(|| failure::conflict(format!("{name} has no source")))?;
    let kicked = mounts::change(context, asker, name, |mount| {
        mount.kicked_epoch = claim.epoch;
        Ok(())
    });
    kicked.await?;
    let who = if claim.origin.dj.is_empty() { String::new() } else { format!("{}, ", claim.origin.dj) };
    Ok(format!("{who}{} ({})", claim.origin.source, claim.origin.user_agent))
}

/// Puts a DJ or the mount's own user on air, either immediately or as soon as their source connects.
pub(super) async fn take_over(
    context: &Context,
    asker: &Requester,
    name: &MountName,
    user: &str,
) -> Result<(), Status> {
    let now_ms = context.raft.clock().now_ms();
    let stored = mounts::get(&context.raft, name).await?.0;
    let is_scheduled = DjTimes::of(&stored, user).is_some_and(|times| times.is_scheduled());
    let zone = if is_scheduled { shows::time_zone(&context.raft).await? } else { TimeZone::UTC };
    let given = mounts::change(context, asker, name, |mount| {
        let dj = match DjTimes::of(mount, user) {
            Some(times) if matches!(times.access(&zone, now_ms), Access::Open { .. }) => user,
            None if user == mount.username => "",
            _ => {
                return Err(invalid!("{user} may not send to {name} now").with_advice(Action::ListDjs.on(name)));
            }
        };
        mount.takeover = Some(Takeover::after(mount.takeover.as_ref(), dj, now_ms));
        Ok(())
    });
    given.await.map(drop)
}
