//! Decides whether a mount is on air for a new listener, and how long connected listeners wait for a source.

use std::time::Duration;

use autoradio_icy::response_heads::RefusalReason;
use autoradio_machine::{Mount, MountName};
use autoradio_placement::failover::fallback;
use autoradio_stream::{logs::LiveMount, origin::source_timeout};
use tokio::time::{Instant, timeout};

use crate::context::Context;

/// New listeners are still admitted for this long after a source has left, because the source may be reconnecting to
/// another node.
pub(crate) const RECONNECT_GRACE: Duration = Duration::from_secs(3);
/// A source counts as stalled after sending nothing for this long. The value is Icecast's source timeout.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a new listener waits before playback starts, if this node is receiving no frames from the mount's origin on
/// another node. Within this time, the other nodes report their log positions, which show whether this node's log lags.
const LAG_CHECK_DELAY: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Rejects a listener if this node is isolated and receives no audio for the mount.
pub(crate) fn check_audio(ctx: &Context, mount: &MountName) -> Result<(), RefusalReason> {
    if ctx.logs.isolation().is_starved(mount) {
        return Err(RefusalReason::Busy(format!(
            "this node has no majority, and no audio for {mount}; try another node"
        )));
    }
    Ok(())
}

/// Whether a source has claimed the mount.
fn has_source(ctx: &Context, mount: &MountName) -> bool {
    ctx.raft.with_catalog(|catalog| catalog.origins.contains_key(mount))
}

/// Whether the mount has audio, or will have audio shortly.
pub(crate) async fn is_on_air(ctx: &Context, mount: &MountName, settings: &Mount, hold: Duration) -> bool {
    let has_audio = || {
        (has_source(ctx, mount) && !is_stalled(ctx, mount, settings))
            || !(settings.playlist.is_empty() && settings.fallback.is_empty())
            // A relay counts as on air, because it starts on demand or is about to start.
            || settings.relay.is_some()
            || ctx.logs.get(mount).and_then(|live| live.idle_for()).is_some_and(|silent| silent < hold)
    };
    // Check whether the claim names this node. Without a local source, such a claim dates from before a restart, so the
    // catalog may be stale too.
    let is_ours =
        ctx.raft.with_catalog(|catalog| Some(catalog.origins.get(mount)?.origin.node)) == Some(ctx.raft.node_id());
    if !has_audio() || (is_ours && ctx.logs.get(mount).is_none_or(|live| live.slot().source().is_none())) {
        ctx.claims.context().catch_up().await;
        return has_audio();
    }
    true
}

/// Whether the origin reports a stalled source and this node has received no frame for a long time. A new listener
/// would then hear old audio followed by nothing, and its player would not move on to the next URL. FLAC never counts
/// as stalled, because a silent FLAC stream also sends no frames.
fn is_stalled(ctx: &Context, mount: &MountName, settings: &Mount) -> bool {
    let (view, catalog) = (ctx.view.now(), ctx.raft.catalog());
    let at_origin = catalog.origins.get(mount).and_then(|claim| {
        view.loads.get(&claim.origin.node)?.load.mounts.get(mount).filter(|log| log.epoch == claim.epoch)
    });
    settings.source_timeout_ms.is_none()
        && at_origin.is_some_and(|log| !log.live && !log.codec.is_quiet_when_silent())
        && ctx.logs.get(mount).and_then(|live| live.idle_for()).is_some_and(|silent| silent >= STALL_TIMEOUT)
}

/// Waits until the log has reached the live position. The caller must apply a timeout.
pub(crate) async fn until_current(ctx: &Context, live: &LiveMount) {
    let (began, mut appends) = (Instant::now(), live.appends());
    while !is_current(ctx, live, began.elapsed()) {
        // Poll as well, because a change of the view can also end the wait.
        let _timed_out = timeout(POLL_INTERVAL, appends.changed()).await;
    }
}

/// Whether this log is recent enough to start a listener that has waited for `waited`. Returns false if the log is
/// known to lag, or if its last source left long ago. If it is unclear whether the log lags, the log is accepted after
/// a short wait, because the source may just be idle.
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
            live.slot().source().is_some() || waited >= LAG_CHECK_DELAY
        }
        // A source, a relay or a fallback is about to begin.
        Some(_) => !live.is_stale() && waited >= LAG_CHECK_DELAY,
        None => !live.is_stale(),
    }
}

/// Whether the mount's source has left and its fallback has not started yet. New listeners then wait for the fallback.
pub(crate) fn awaits_fallback(ctx: &Context, settings: &Mount, live: &LiveMount) -> bool {
    settings.has_stand_in()
        && !ctx.logs.isolation().is_starved(live.name())
        && live.is_stale()
        && live.idle_for() < Some(hold_of(ctx, live.name()))
}

/// Whether the mount still has a source, although no frame has arrived for the duration `silent`. Returns false once
/// `silent` reaches the source timeout, because an isolated node never learns that a source has left.
fn has_silent_source(ctx: &Context, mount: &MountName, silent: Duration) -> bool {
    has_source(ctx, mount) && ctx.raft.catalog().mounts.get(mount).is_some_and(|mount| silent < source_timeout(mount))
}

/// Whether listeners stay connected when the mount has had no audio for the duration `silent`.
pub(crate) fn is_held(ctx: &Context, mount: &MountName, silent: Duration) -> bool {
    !ctx.logs.isolation().is_starved(mount) && (silent < hold_of(ctx, mount) || has_silent_source(ctx, mount, silent))
}

/// How long this mount's listeners currently wait for a source.
pub(crate) fn hold_of(ctx: &Context, mount: &MountName) -> Duration {
    // A newly created mount may not be in the view yet.
    let view = ctx.view.now();
    fallback::hold(&view, mount).unwrap_or(view.settings.hold)
}
