//! The periodic task that groups new frames into chunks for listeners, and removes unused mount logs.

use std::{collections::BTreeMap, time::Duration};

use autoradio_machine::MountName;
use autoradio_media::Position;
use autoradio_placement::failover::fallback;
use autoradio_runtime::aligned;
use imbl::ordmap::DiffItem;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::{context::Context, logs::LatencyProfile};

/// The period of the timer that turns new frames into chunks, and the shortest write interval. Mounts are spread over
/// different ticks, so that a node does not write to all its listeners at once.
const TICK: Duration = Duration::from_millis(250);
/// How long an unused log is kept after the mount's hold time has passed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// When a mount's new frames are next due to be grouped into a chunk for listeners.
struct SealSchedule {
    at: Instant,
    /// The position of the newest frame when a chunk was last sealed for sending to listeners.
    newest: Option<Position>,
    /// Whether there was no new frame when the last chunk was due. Listeners' buffers are then draining, so the next
    /// frame is sealed into a chunk as soon as it arrives.
    is_starved: bool,
}

/// Completes the chunks of audio that are sent to listeners, and removes unused logs. Runs until `stop` is cancelled.
pub(crate) async fn run(ctx: &Context, stop: CancellationToken) {
    let mut due: BTreeMap<MountName, SealSchedule> = BTreeMap::new();
    let mut next_tick = Instant::now();
    let (mut catalogs, mut created) = (ctx.raft.watch_catalog(), ctx.raft.catalog().created);
    loop {
        tokio::select! {
            () = sleep_until(next_tick) => {
                let is_awaited = on_tick(ctx, &mut due, next_tick);
                next_tick = aligned::next(if is_awaited { TICK / 2 } else { TICK });
            }
            // Do not wait for a tick: a mount that was deleted and created again must not start with the old mount's
            // audio.
            Ok(()) = catalogs.changed() => {
                let before = std::mem::replace(&mut created, ctx.raft.catalog().created);
                if before.diff(&created).any(|change| !matches!(change, DiffItem::Add(..))) {
                    let catalog = ctx.raft.catalog();
                    due.retain(|name, _| ctx.logs.get(name).is_some_and(|live| live.is_in(&catalog)));
                    on_tick(ctx, &mut due, Instant::now());
                }
            }
            () = stop.cancelled() => return,
        }
    }
}

/// Seals the mounts that are due at `now`. Returns whether listeners are waiting for a starved mount.
fn on_tick(ctx: &Context, due: &mut BTreeMap<MountName, SealSchedule>, now: Instant) -> bool {
    // Read the awake clock on every tick. That clock treats a long interval between readings as a pause of the process.
    let _awake = ctx.logs.clock().now();
    // Use the store's catalog, because the view's catalog lags. In the view, a new mount that already has a source or
    // listener would look deleted.
    let catalog = ctx.raft.catalog();
    let settings = ctx.view.now().settings.clone();
    let (mut should_notify, mut is_awaited) = (false, false);
    for live in ctx.logs.all() {
        let name = live.name();
        // Skip mounts that are not due. On most ticks, this avoids the catalog lookups below.
        if due.get(name).is_some_and(|next| now < next.at && !next.is_starved) {
            continue;
        }
        let exists = live.is_in(&catalog);
        let hold = || {
            catalog.mounts.get(name).map_or(settings.hold, |mount| fallback::hold_of(mount, &catalog.mounts, &settings))
        };
        let idle = live.feeds().listeners() == 0
            && live.slot().source().is_none()
            && live.idle_for().is_none_or(|silent| silent > hold() + IDLE_TIMEOUT)
            // Keep the log while this node is the mount's origin.
            && catalog.origins.get(name).is_none_or(|claim| claim.origin.node != ctx.raft.node_id());
        if !exists {
            ctx.logs.discard(&live);
        }
        if !exists || (idle && ctx.logs.remove_unused(&live)) {
            due.remove(name);
            continue;
        }
        let (mount, has_listeners) = (catalog.mounts.get(name).map(AsRef::as_ref), live.feeds().listeners() > 0);
        live.track_listeners(mount);
        if !live.skip_surplus() {
            is_awaited = true;
            continue;
        }
        // Keep a fixed rate: a late tick does not delay the next seal.
        let next = due.entry(name.clone()).or_insert(SealSchedule { at: now, newest: None, is_starved: false });
        if next.at <= now || (next.is_starved && has_listeners && live.newest() != next.newest) {
            let (newest, interval) = (live.newest(), LatencyProfile::of(mount).write_interval);
            live.feeds().seal(interval);
            live.playout().with_listener_clock(|listeners, log, now| listeners.note_sent(log, now));
            should_notify |= live.feeds().listeners() > 0;
            // The first frames after an outage may not last for a whole interval, and the rest follows within a round trip.
            let is_refilling =
                next.is_starved && newest != next.newest && live.playout().deficit() > Some(2 * interval);
            let at = if is_refilling { now } else { next.at.min(now) + interval }.max(now + interval / 2);
            *next = SealSchedule { at, newest, is_starved: newest == next.newest };
        }
        is_awaited |= next.is_starved && has_listeners;
    }
    if should_notify {
        ctx.logs.notify_sealed();
    }
    is_awaited
}
