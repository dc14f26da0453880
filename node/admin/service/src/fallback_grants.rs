//! A mount that becomes private stops playing as the fallback of public mounts, until an owner sets that again.

use autoradio_cluster::caller::Requester;
use autoradio_machine::{Audio, AudioCaller, AudioRefusal, Catalog, Mount, MountName};
use autoradio_proto::{consent::Consent, failure};
use tonic::Status;

use crate::{Context, error::from_refusal, mounts};

fn is_withheld(catalog: &Catalog, player: &MountName, fallback: &MountName) -> bool {
    matches!(
        catalog.permit_audio(AudioCaller::Fallback(player), Audio::Live(fallback)),
        Err(AudioRefusal::Protected(_))
    )
}

/// Allows those of the `named` fallbacks that are withheld, if the caller is an owner. The store decides on a fallback when it is
/// added, so those are removed and added again.
pub(crate) async fn renew(
    context: &Context,
    asker: &Requester,
    name: &MountName,
    mount: &Mount,
    named: &[String],
) -> Result<(), Status> {
    let (raft, asker) = (&context.raft, &asker.with_consent(Consent::Yes));
    let catalog = raft.catalog();
    let withheld = mount.fallback_mounts().filter(|it| is_withheld(&catalog, name, it)).map(ToString::to_string);
    let withheld = Vec::from_iter(withheld.filter(|fallback| named.iter().any(|it| it.trim() == fallback)));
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
        let changed = mounts::change(context, asker, name, set).await;
        changed.map_err(|status| failure::after(&format!("{name} is saved without some of its fallbacks"), &status))?;
    }
    Ok(())
}
