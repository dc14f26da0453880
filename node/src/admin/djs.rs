//! Who may send to a mount besides its own user, and cutting off who does.

use autoradio_cluster::{caller::Asker, password, raft::RaftHandle};
use autoradio_machine::{Dj, Mount, MountName, Takeover};
use autoradio_placement::ClusterView;
use autoradio_proto::admin::DjInfo;
use autoradio_text::shell;
use tonic::Status;

use super::{mounts, settings::check_username};

/// Adds somebody; gives what he is, the mount, and his password.
pub(super) async fn create(
    raft: &RaftHandle,
    asker: &Asker,
    name: &MountName,
    info: DjInfo,
) -> Result<(DjInfo, Mount, String), Status> {
    check_username(&info.name).map_err(Status::invalid_argument)?;
    let (password, password_hash) = password::make()?;
    let DjInfo { priority, from_ms, until_ms, .. } = info;
    let dj = Dj { password_hash, priority, from_ms, until_ms };
    dj.check().map_err(Status::invalid_argument)?;
    let mount = mounts::change(raft, asker, name, |mount| {
        if mount.username == info.name || mount.djs.contains_key(&info.name) {
            return Err(format!("{} may send to {name} already", info.name));
        }
        mount.djs.insert(info.name.clone(), dj.clone());
        mount.check_programme()
    });
    let mount = mount.await?;
    Ok((DjInfo { on_air: false, ..info }, mount, password))
}

/// All of a mount's.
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

/// Lets somebody send no more. Whichever node he is connected to cuts him off when it hears of it.
pub(super) async fn delete(raft: &RaftHandle, asker: &Asker, name: &MountName, dj: &str) -> Result<(), Status> {
    let deleted = mounts::change(raft, asker, name, |mount| {
        let there = mount.djs.remove(dj).is_some();
        there.then_some(()).ok_or_else(|| {
            format!("{name} has no dj {dj}; radioctl dj list {} shows those there are", shell::quote(name))
        })
    });
    deleted.await.map(drop)
}

/// Cuts off the source that is on air, wherever it is; says whose it was.
pub(super) async fn kick(raft: &RaftHandle, asker: &Asker, name: &MountName) -> Result<String, Status> {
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

/// Gives the mount to a dj or to its own user: at once where his source waits, else when it comes.
pub(super) async fn take_over(raft: &RaftHandle, asker: &Asker, name: &MountName, user: &str) -> Result<(), Status> {
    let now_ms = raft.peers().keyring().time().now_ms();
    let given = mounts::change(raft, asker, name, |mount| {
        let dj = match mount.djs.get(user) {
            Some(dj) if dj.may_send(now_ms) => user,
            None if user == mount.username => "",
            _ => {
                return Err(format!(
                    "{user} may not send to {name} now; radioctl dj list {} shows who may",
                    shell::quote(name)
                ));
            }
        };
        mount.takeover = Some(Takeover::after(mount.takeover.as_ref(), dj, now_ms));
        Ok(())
    });
    given.await.map(drop)
}
