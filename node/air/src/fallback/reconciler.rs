//! Looks for mounts without a source whose fallback this node has to see to.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use autoradio_machine::{Mount, MountName, SharedMap};
use autoradio_policy::fallback;
use tokio::{
    task::JoinHandle,
    time::{MissedTickBehavior, interval},
};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{
    stand_in::stand_in,
    vacancy::{Vacancy, VacancyClock},
};
use crate::origin::Claims;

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
    let (mut clocks, mut running) = (BTreeMap::<_, VacancyClock>::new(), BTreeMap::new());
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
            clocks.retain(|name, _| mounts.get(name).is_some_and(|mount| !mount.fallback.is_empty()));
        }
        running.retain(|name, stand_in: &mut StandIn| {
            !stand_in.task.is_finished() && with_fallback.iter().any(|(other, _)| other == name)
        });
        for (name, mount) in &with_fallback {
            let (clock, now) = (clocks.entry(name.clone()).or_default(), ctx.on_air.clock().now());
            if running.contains_key(name) {
                clock.stands_in(fallback::after(mount), now);
                continue;
            }
            let Some(vacant) = clock.look(Vacancy::of(ctx, &view, &catalog, name), now) else { continue };
            let Some(turn) = fallback::turn(&view, name) else { continue };
            if vacant >= fallback::after(mount) + APART * turn {
                clock.stands_in(fallback::after(mount), now);
                let (claims, name, stop) = (claims.clone(), name.clone(), stop.child_token());
                let own = (name.clone(), stop.clone());
                let task = ctx.tasks.spawn(async move { stand_in(&claims, &own.0, own.1).await });
                running.insert(name, StandIn { task, _stop: stop.drop_guard() });
            }
        }
    }
}
