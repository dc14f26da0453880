//! A mount that becomes private stops playing as the fallback of public mounts, until an owner sets that again.

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{Audio, AudioCaller, AudioRefusal, Catalog, Mount, MountName};
use autoradio_proto::failure;
use tonic::Status;

use crate::{error::from_refusal, mounts, visibility::VisibleMounts};

fn is_withheld(catalog: &Catalog, player: &MountName, fallback: &MountName) -> bool {
    matches!(
        catalog.permit_audio(AudioCaller::Fallback(player), Audio::Live(fallback)),
        Err(AudioRefusal::Protected(_))
    )
}

/// Allows the withheld fallbacks of a mount, if the caller is an owner. The store decides on a fallback when it is
/// added, so those are removed and added again.
pub(crate) async fn renew(raft: &RaftHandle, asker: &Requester, name: &MountName, mount: &Mount) -> Result<(), Status> {
    let catalog = raft.catalog();
    let withheld =
        Vec::from_iter(mount.fallback_mounts().filter(|it| is_withheld(&catalog, name, it)).map(ToString::to_string));
    if withheld.is_empty()
        || !raft.read_as(asker, |it, who| Ok(it.is_owner(who))).await.map_err(|it| from_refusal(&it))?
    {
        return Ok(());
    }
    let others = Vec::from_iter(mount.fallback.iter().filter(|it| !withheld.contains(&it.to_string())).cloned());
    for fallback in [&others, &mount.fallback] {
        let set = |stored: &mut Mount| {
            stored.fallback.clone_from(fallback);
            Ok(())
        };
        let changed = mounts::change(raft, asker, name, set).await;
        changed.map_err(|status| failure::after(&format!("{name} is saved without some of its fallbacks"), &status))?;
    }
    Ok(())
}

/// One sentence for each mount that the caller sees, and that has lost a fallback since `before`.
pub(crate) async fn withdrawn(raft: &RaftHandle, asker: &Requester, before: &Catalog) -> Vec<String> {
    let (catalog, mut sentences) = (raft.catalog(), Vec::new());
    for (name, mount) in &catalog.mounts {
        let lost =
            mount.fallback_mounts().filter(|it| is_withheld(&catalog, name, it) && !is_withheld(before, name, it));
        sentences.extend(
            lost.map(|it| (name, format!("{name} no longer plays its fallback {it}, until an owner sets that again"))),
        );
    }
    let visible = if sentences.is_empty() { None } else { VisibleMounts::of(raft, asker).await.ok() };
    sentences.retain(|(name, _)| visible.as_ref().is_some_and(|visible| visible.includes(name.as_str())));
    sentences.into_iter().map(|(_, sentence)| sentence).collect()
}
