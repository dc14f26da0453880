//! DJ accounts of a mount, and the commands that disconnect or replace its source.

use autoradio_cluster::{caller::Requester, password, raft::RaftHandle};
use autoradio_machine::{Dj, Mount, MountName, Takeover};
use autoradio_placement::ClusterView;
use autoradio_proto::admin::DjInfo;
use autoradio_text::shell;
use tonic::Status;

use super::{mounts, settings::check_username};

/// Adds a DJ. Returns the DJ, the updated mount and the generated password.
pub(super) async fn create(
    raft: &RaftHandle,
    asker: &Requester,
    name: &MountName,
    info: DjInfo,
) -> Result<(DjInfo, Mount, String), Status> {
    check_username(&info.name).map_err(Status::invalid_argument)?;
    let (password, password_hash) = password::generate()?;
    let DjInfo { priority, from_ms, until_ms, .. } = info;
    let dj = Dj { password_hash, priority, from_ms, until_ms };
    dj.check().map_err(Status::invalid_argument)?;
    let mount = mounts::change(raft, asker, name, |mount| {
        if mount.username == info.name || mount.djs.contains_key(&info.name) {
            return Err(format!("{name} already has a user named {}", info.name));
        }
        mount.djs.insert(info.name.clone(), dj.clone());
        mount.check_settings()
    });
    let mount = mount.await?;
    Ok((DjInfo { on_air: false, ..info }, mount, password))
}

/// Lists the mount's DJs and marks the one who is on air.
pub(super) fn list(view: &ClusterView, name: &MountName, mount: &Mount) -> Vec<DjInfo> {
    let on_air = view.catalog.origins.get(name).map(|claim| claim.origin.dj.as_str()).unwrap_or_default();
    let info = |(name, dj): (&String, &Dj)| DjInfo {
        name: name.clone(),
        priority: dj.priority,
        from_ms: dj.from_ms,
        until_ms: dj.until_ms,
        on_air: name == on_air,
    };
    mount.djs.iter().map(info).collect()
}

/// Deletes a DJ. The node that the DJ is connected to closes the connection when it applies the change.
pub(super) async fn delete(raft: &RaftHandle, asker: &Requester, name: &MountName, dj: &str) -> Result<(), Status> {
    let deleted = mounts::change(raft, asker, name, |mount| {
        let there = mount.djs.remove(dj).is_some();
        there
            .then_some(())
            .ok_or_else(|| format!("{name} has no dj {dj}; list them with: radioctl dj list {}", shell::quote(name)))
    });
    deleted.await.map(drop)
}

/// Disconnects the current source, whichever node it is connected to. Returns a description of that source.
pub(super) async fn kick(raft: &RaftHandle, asker: &Requester, name: &MountName) -> Result<String, Status> {
    raft.barrier().await.map_err(|error| super::error::from_raft(&error))?;
    let claim = raft.catalog().origins.get(name).cloned().filter(|claim| !claim.origin.is_fallback());
    let claim = claim.ok_or_else(|| Status::failed_precondition(format!("{name} has no source")))?;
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
    let now_ms = raft.peers().keyring().time().now_ms();
    let given = mounts::change(raft, asker, name, |mount| {
        let dj = match mount.djs.get(user) {
            Some(dj) if dj.may_send(now_ms) => user,
            None if user == mount.username => "",
            _ => {
                return Err(format!(
                    "{user} may not send to {name} now; list the DJs and their time slots with: radioctl dj list {}",
                    shell::quote(name)
                ));
            }
        };
        mount.takeover = Some(Takeover::after(mount.takeover.as_ref(), dj, now_ms));
        Ok(())
    });
    given.await.map(drop)
}
