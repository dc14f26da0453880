//! The periodic task that seals new frames into chunks for listeners, and removes unused mount logs.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use autoradio_machine::MountName;
use autoradio_media::Position;
use autoradio_placement::fallback;
use autoradio_runtime::aligned;
use imbl::ordmap::DiffItem;
use tokio_util::sync::CancellationToken;

use crate::context::Context;

/// Interval between writes to listeners. Players with the default burst tolerate it (`docs/benchmarks.md`).
const SEAL_EVERY: Duration = Duration::from_secs(1);
/// Mounts are sealed on different ticks, so that a node does not write to all its listeners at once.
pub(super) const TICK: Duration = Duration::from_millis(125);
/// How long an unused log is kept after the mount's hold time has passed.
const IDLE_MAX: Duration = Duration::from_secs(60);

/// When a mount is next due to be sealed.
struct Due {
    at: Instant,
    /// The newest frame at the last seal.
    newest: Option<Position>,
    /// Whether that seal had no new frame. Listeners' buffers are draining then, so the next frame is sealed at once.
    is_starved: bool,
}

/// Seals chunks and removes unused logs until `stop` is cancelled.
pub(crate) async fn keep_time(ctx: &Context, stop: CancellationToken) {
    let mut due: BTreeMap<MountName, Due> = BTreeMap::new();
    let mut tick = aligned::interval(TICK);
    let (mut catalogs, mut created) = (ctx.raft.watch_catalog(), ctx.raft.catalog().created);
    loop {
        tokio::select! {
            _ = tick.tick() => turn(ctx, &mut due),
            // Do not wait for a tick: a mount that was deleted and created again must not start with the old mount's
            // audio.
            Ok(()) = catalogs.changed() => {
                let before = std::mem::replace(&mut created, ctx.raft.catalog().created);
                if before.diff(&created).any(|change| !matches!(change, DiffItem::Add(..))) {
                    let catalog = ctx.raft.catalog();
                    ctx.on_air.all().iter().filter(|live| !live.is_in(&catalog)).for_each(|live| {
                        due.remove(live.name());
                    });
                    turn(ctx, &mut due);
                }
            }
            () = stop.cancelled() => return,
        }
    }
}

fn turn(ctx: &Context, due: &mut BTreeMap<MountName, Due>) {
    // The awake clock must be read regularly, or it counts the interval as a pause.
    let _awake = ctx.on_air.clock().now();
    // The view's catalog lags. With it, a new mount that already has a source or listener would look deleted.
    let (now, catalog) = (Instant::now(), ctx.raft.catalog());
    let settings = ctx.view.now().settings.clone();
    let mut is_news = false;
    for live in ctx.on_air.all() {
        let name = live.name();
        // Most ticks stop here, before the catalog lookups.
        if due.get(name).is_some_and(|next| now < next.at && !next.is_starved) && !live.awaits_backlog() {
            continue;
        }
        let known = live.is_in(&catalog);
        let hold = || {
            catalog.mounts.get(name).map_or(settings.hold, |mount| fallback::hold_of(mount, &catalog.mounts, &settings))
        };
        let idle = live.listeners() == 0
            && live.source().is_none()
            && live.silent_for().is_none_or(|silent| silent > hold() + IDLE_MAX)
            // Keep the log while this node is the mount's origin.
            && catalog.origins.get(name).is_none_or(|claim| claim.origin.node != ctx.raft.node_id());
        if !known {
            live.end();
            is_news = true;
            ctx.on_air.remove(&live);
        }
        if !known || (idle && ctx.on_air.remove_unused(&live)) {
            due.remove(name);
            continue;
        }
        if live.awaits_backlog() {
            live.skip_backlog(catalog.mounts.get(name).map(AsRef::as_ref));
            continue;
        }
        // Keep a fixed rate: a late tick does not delay the next seal.
        let next = due.entry(name.clone()).or_insert(Due { at: now, newest: None, is_starved: false });
        if next.at <= now || (next.is_starved && live.listeners() > 0 && live.newest() != next.newest) {
            let newest = live.newest();
            live.seal();
            is_news |= live.listeners() > 0;
            let at = (next.at.min(now) + SEAL_EVERY).max(now + SEAL_EVERY / 2);
            *next = Due { at, newest, is_starved: newest == next.newest };
        }
    }
    if is_news {
        ctx.on_air.tell_sealed();
    }
}

//~ SEAL_EVERY>SEAL_INTERVAL IDLE_MAX>IDLE_TIMEOUT Due>SealSchedule keep_time>run turn>on_tick is_news>should_notify known>exists
