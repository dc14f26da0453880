//! Whether a listener is let in here, or sent elsewhere.

use autoradio_machine::{Mount, MountName};
use autoradio_policy::{fitness::is_alive, forwarded::Client, response_heads::Refuse};
use autoradio_process::connection_limits::{NoPlace, Share};

use super::{connection::Front, playlist};
use crate::context::Context;

/// Whether a listener is let in.
pub(super) enum Admission {
    /// With a place that it keeps.
    In(Option<Share>),
    Refused(Refuse),
    Elsewhere(String),
}

/// Decides, by the bounds and by whether the node is in service.
pub(super) fn admission(
    front: &Front,
    client: &Client,
    settings: &Mount,
    mount: &MountName,
    passthrough: bool,
) -> Admission {
    let ctx = front.context();
    let view = ctx.view.now();
    if let Err(refuse) = check_audio(ctx, mount) {
        let other = (!passthrough).then(|| playlist::other_node(front, mount, client.is_secure)).flatten();
        return other.map_or(Admission::Refused(refuse), Admission::Elsewhere);
    }
    if let Err(refuse) = check_mount(ctx, settings, mount) {
        return Admission::Refused(refuse);
    }
    let drained = view.catalog.members.get(&view.me).is_some_and(|me| me.drained);
    let place = match front.listeners().take(client.address.ip()) {
        Ok(place) if !drained => return Admission::In(Some(place)),
        place => place,
    };
    let other = (!passthrough).then(|| playlist::other_node(front, mount, client.is_secure)).flatten();
    match (other, place) {
        (Some(url), _) => Admission::Elsewhere(url),
        // Drained, and nobody else is there: better here than nowhere.
        (None, Ok(place)) => Admission::In(Some(place)),
        (None, Err(no_place)) => Admission::Refused(refusal_for(no_place)),
    }
}

/// What a listener is told who gets no place here.
pub(super) fn refusal_for(no_place: NoPlace) -> Refuse {
    Refuse::Busy(match no_place {
        NoPlace::Full => "this node has as many listeners as it may have".into(),
        NoPlace::TooMany => {
            "many listen here from this address, and the last places are for others; try again later".into()
        }
    })
}

/// Rejects the listeners of a mount that is starved here.
pub(super) fn check_audio(ctx: &Context, mount: &MountName) -> Result<(), Refuse> {
    if ctx.on_air.isolation().is_starved(mount) {
        return Err(Refuse::Busy(format!("this node has no majority, and no audio for {mount}; try another node")));
    }
    Ok(())
}

/// Rejects a listener if the mount is starved here, or has reached its limit of listeners in the whole cluster.
pub(super) fn check_mount(ctx: &Context, settings: &Mount, mount: &MountName) -> Result<(), Refuse> {
    check_audio(ctx, mount)?;
    let Some(most) = settings.max_listeners else { return Ok(()) };
    let view = ctx.view.now();
    let elsewhere = view.loads.iter().filter(|(id, _)| **id != view.me && is_alive(&view, **id));
    let elsewhere = elsewhere.filter_map(|(_, heard)| heard.load.mounts.get(mount)).map(|log| log.listeners);
    let here = [ctx.on_air.get(mount).map_or(0, |live| live.people()), ctx.on_air.heard_beside(mount)];
    if elsewhere.chain(here).fold(0, u32::saturating_add) >= most {
        return Err(Refuse::Busy(format!("{mount} has as many listeners as it may have ({most})")));
    }
    Ok(())
}

/// Whether somebody holds the mount.
pub(super) fn has_source(ctx: &Context, mount: &MountName) -> bool {
    ctx.raft.with_catalog(|catalog| catalog.origins.contains_key(mount))
}
