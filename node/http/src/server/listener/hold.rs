//! Whether a mount is on air for who comes, and how long those who listen wait for a source.

use std::time::Duration;

use autoradio_machine::{Mount, MountName};
use autoradio_placement::fallback;
use autoradio_stream::{logs::LiveMount, origin::source_timeout};
use tokio::time::{Instant, timeout};

use crate::{
    context::Context,
    server::{connection::Front, listener_admission::has_source},
};

/// For so long after a source has left, new listeners are let in to wait with the others: it may be on its way to another node.
pub(crate) const RETURN_LIMIT: Duration = Duration::from_secs(3);
/// Icecast's time for a source that sends nothing.
const HANGS_AFTER: Duration = Duration::from_secs(10);
/// How long a log without new frames is doubted whose source is elsewhere: by then the other nodes have said how far they are.
const DOUBT_LIMIT: Duration = Duration::from_secs(2);
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Whether there is something to be heard, or will be in a moment.
pub(crate) async fn is_heard(front: &Front, mount: &MountName, settings: &Mount, hold: Duration) -> bool {
    let ctx = front.context();
    let there = || {
        (has_source(ctx, mount) && !hangs(ctx, mount, settings))
            || !settings.fallback.is_empty()
            // It is fetched when somebody comes, or about to be.
            || settings.relay.is_some()
            || ctx.on_air.get(mount).and_then(|live| live.silent_for()).is_some_and(|silent| silent < hold)
    };
    // A claim of this node's without a source is one of its former life, in a catalog that may be as old.
    let is_ours =
        ctx.raft.with_catalog(|catalog| Some(catalog.origins.get(mount)?.origin.node)) == Some(ctx.raft.node_id());
    if !there() || (is_ours && ctx.on_air.get(mount).is_none_or(|live| live.source().is_none())) {
        front.catch_up().await;
        return there();
    }
    true
}

/// Whether the source's node says that nothing comes, and none came here for long: who joined would hear old sound, then nothing,
/// and not try his next URL. Lossless silence looks so too.
fn hangs(ctx: &Context, mount: &MountName, settings: &Mount) -> bool {
    let (view, catalog) = (ctx.view.now(), ctx.raft.catalog());
    let at_origin = catalog.origins.get(mount).and_then(|claim| {
        view.loads.get(&claim.origin.node)?.load.mounts.get(mount).filter(|log| log.epoch == claim.epoch)
    });
    settings.source_timeout_ms.is_none()
        && at_origin.is_some_and(|log| !log.live && !log.codec.contains("flac"))
        && ctx.on_air.get(mount).and_then(|live| live.silent_for()).is_some_and(|silent| silent >= HANGS_AFTER)
}

/// Waits until the log is what is on air now, however long that takes: the caller has the limit.
pub(crate) async fn until_current(ctx: &Context, live: &LiveMount) {
    let (began, mut appends) = (Instant::now(), live.appends());
    while !is_current(ctx, live, began.elapsed()) {
        // The view changes too.
        let _nothing_came = timeout(LOOK_EVERY, appends.changed()).await;
    }
}

/// Whether who has waited so long may start in this log: never in one that is known to be behind or of a show that ended long
/// ago, and after a moment in one that only may be behind, since its source may be silent.
pub(crate) fn is_current(ctx: &Context, live: &LiveMount, waited: Duration) -> bool {
    if live.is_behind(&ctx.view.now()) {
        return false;
    }
    if live.live() {
        return true;
    }
    let claimed = ctx.raft.with_catalog(|catalog| catalog.origins.get(live.name()).map(|claim| claim.epoch));
    match claimed {
        Some(epoch) if live.newest().is_some_and(|newest| newest.epoch >= epoch) => {
            live.source().is_some() || waited >= DOUBT_LIMIT
        }
        // A source, a relay or a fallback is about to begin.
        Some(_) => !live.is_past() && waited >= DOUBT_LIMIT,
        None => !live.is_past(),
    }
}

/// Whether a show has ended, and the mount's fallback is yet to begin: who comes meanwhile waits for it with the others.
pub(crate) fn awaits_fallback(ctx: &Context, settings: &Mount, live: &LiveMount) -> bool {
    !settings.fallback.is_empty()
        && !ctx.on_air.isolation().is_starved(live.name())
        && live.is_past()
        && live.silent_for() < Some(hold_of(ctx, live.name()))
}

/// Whether the mount has a source still that was silent for so long. Not for ever, since a node that is cut off hears of no end.
fn has_silent_source(ctx: &Context, mount: &MountName, silent: Duration) -> bool {
    has_source(ctx, mount) && ctx.raft.catalog().mounts.get(mount).is_some_and(|mount| silent < source_timeout(mount))
}

/// Whether listeners stay that have heard nothing for so long.
pub(crate) fn is_held(ctx: &Context, mount: &MountName, silent: Duration) -> bool {
    !ctx.on_air.isolation().is_starved(mount) && (silent < hold_of(ctx, mount) || has_silent_source(ctx, mount, silent))
}

/// How long listeners of this mount are held now.
pub(crate) fn hold_of(ctx: &Context, mount: &MountName) -> Duration {
    // A mount that was made a moment ago may not be in the view yet.
    let view = ctx.view.now();
    fallback::hold(&view, mount).unwrap_or(view.settings.hold)
}
