//! Looks for mounts without a source whose fallback this node has to see to.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use autoradio_machine::{Catalog, Mount, MountName, SharedMap};
use autoradio_policy::{ClusterView, fallback, fitness::is_alive};
use tokio::{
    task::JoinHandle,
    time::{MissedTickBehavior, interval},
};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::stand_in::{has_stalled, stand_in};
use crate::{context::Context, origin::Claims};

/// How often it is looked.
const EVERY: Duration = Duration::from_millis(100);
/// The second node waits so much longer than the first, the third twice as much: one claim is enough.
const APART: Duration = Duration::from_millis(400);

/// A node that stands in for a source.
struct StandIn {
    task: JoinHandle<()>,
    _stop: DropGuard,
}

/// Keeps looking until `stop`.
pub(super) async fn reconcile(claims: &Claims, stop: CancellationToken) {
    let ctx = claims.context();
    let mut catalogs = ctx.raft.watch_catalog();
    let mut tick = interval(EVERY);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut mounts, mut with_fallback) = (SharedMap::default(), Vec::new());
    let (mut vacant_since, mut running) = (BTreeMap::new(), BTreeMap::new());
    loop {
        tokio::select! {
            _ = tick.tick(), if !with_fallback.is_empty() => {}
            changed = catalogs.changed() => if changed.is_err() { return },
            () = stop.cancelled() => return,
        }
        let (view, catalog) = (ctx.view.now(), ctx.raft.catalog());
        if !catalog.mounts.ptr_eq(&mounts) {
            mounts = catalog.mounts.clone();
            let has_one = |(_, mount): &(&MountName, &Arc<Mount>)| !mount.fallback.is_empty();
            with_fallback = mounts.iter().filter(has_one).map(|(name, mount)| (name.clone(), mount.clone())).collect();
            vacant_since.retain(|name, _| mounts.contains_key(name));
        }
        running.retain(|name, stand_in: &mut StandIn| {
            !stand_in.task.is_finished() && with_fallback.iter().any(|(other, _)| other == name)
        });
        for (name, mount) in &with_fallback {
            if running.contains_key(name) {
                // When it gives way, who asked for the place is given time to take it: another stand-in would be there first.
                vacant_since.remove(name);
                continue;
            }
            let now = ctx.on_air.clock().now();
            let vacant = match vacancy(ctx, &view, &catalog, name) {
                Vacancy::None => {
                    vacant_since.remove(name);
                    continue;
                }
                Vacancy::For(time) => time,
                Vacancy::Seen => now.saturating_sub(*vacant_since.entry(name.clone()).or_insert(now)),
            };
            let Some(turn) = fallback::turn(&view, name) else { continue };
            if vacant >= fallback::after(mount) + APART * turn {
                let (claims, name, stop) = (claims.clone(), name.clone(), stop.child_token());
                let own = (name.clone(), stop.clone());
                let task = ctx.tasks.spawn(async move { stand_in(&claims, &own.0, own.1).await });
                running.insert(name, StandIn { task, _stop: stop.drop_guard() });
            }
        }
    }
}

/// Whether somebody sends to a mount.
enum Vacancy {
    /// Somebody does.
    None,
    /// Nothing came for so long.
    For(Duration),
    /// Nobody does, for as long as that is seen.
    Seen,
}

fn vacancy(ctx: &Context, view: &ClusterView, catalog: &Catalog, name: &MountName) -> Vacancy {
    let Some(claim) = catalog.origins.get(name) else { return Vacancy::Seen };
    let live = ctx.on_air.get(name);
    if claim.origin.node != view.me {
        if is_alive(view, claim.origin.node) || fallback::is_heard(view, name, claim.epoch) {
            return Vacancy::None;
        }
        return live.and_then(|live| live.silent_for()).map_or(Vacancy::Seen, Vacancy::For);
    }
    // Its own source counts by what comes from it, and a claim that was left behind by nothing.
    match live.and_then(|live| Some((live.source()?, live))) {
        Some((source, live)) if !has_stalled(&live, source) => Vacancy::None,
        // That was waited for long enough, and no other node knows of it.
        Some((source, _)) if source.is_dead_air => Vacancy::For(Duration::MAX),
        Some((source, _)) => Vacancy::For(source.idle),
        None => Vacancy::Seen,
    }
}
