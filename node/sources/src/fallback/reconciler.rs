//! Starts the fallback of each mount that has no source, when it is this node's turn.

use std::{collections::BTreeMap, time::Duration};

use autoradio_machine::{Catalog, Claim, Fallback, Mount, MountName};
use autoradio_placement::{
    ClusterView,
    deadline::{CHECK_INTERVAL, REVIEW_INTERVAL, request_time},
    failover::fallback,
};
use autoradio_runtime::aligned;
use autoradio_stream::origin::Claims;
use tokio::{task::JoinHandle, time::Instant};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{
    candidates::Candidates,
    mount_reader::resume_timeout,
    playback::{Outage, play_fallbacks},
    vacancy::{Vacancy, VacancyClock},
};
use crate::Context;
use crate::relay::rules as relay;

/// Each node waits this much longer than the one ranked before it, so that usually only one node claims the mount.
const TURN_DELAY: Duration = Duration::from_millis(400);

/// If this much time passes between two polls, this process may have been paused. No fallback then starts for the same
/// amount of time, so that sources and peers can deliver their backlog. The time before any mount has a fallback counts
/// too, because there are no polls then.
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// The state of one mount that has a fallback.
#[derive(Default)]
struct MountState {
    clock: VacancyClock,
    /// When and why the mount lost its source. This value is copied from the claim of the most recent fallback, even if
    /// another node played that fallback.
    outage: Outage,
    not_before: Duration,
}

/// The task that plays a mount's fallback on this node.
struct FallbackTask {
    task: JoinHandle<()>,
    _stop: DropGuard,
}

#[derive(Default)]
struct Reconciler {
    candidates: Candidates,
    mounts: BTreeMap<MountName, MountState>,
    /// The time of the last poll. `woke` is when the last pause of this process ended.
    polled: Duration,
    woke: Duration,
    running: BTreeMap<MountName, FallbackTask>,
}

/// Runs until `stop` is cancelled.
pub(super) async fn reconcile(ctx: &Context, claims: &Claims, stop: CancellationToken) {
    let mut catalogs = ctx.raft.watch_catalog();
    catalogs.mark_changed();
    let (mut reconciler, mut searched_revision, mut next_search) = (Reconciler::default(), 0, Instant::now());
    loop {
        tokio::select! {
            () = aligned::sleep(CHECK_INTERVAL), if reconciler.candidates.has_fallbacks() => {}
            changed = catalogs.changed() => if changed.is_err() { return },
            () = stop.cancelled() => return,
        }
        let catalog = ctx.raft.catalog();
        reconciler.poll(ctx, claims, &catalog, &stop);
        // Searches are spaced out, because each visits every mount that has a file.
        if catalog.revision != searched_revision && Instant::now() >= next_search {
            searched_revision = ctx.raft.read(|machine| {
                reconciler.candidates.find_renditions(|file, mount| machine.rendition(file, mount).is_some());
                machine.revision().min(catalog.revision)
            });
            next_search = Instant::now() + REVIEW_INTERVAL;
        }
    }
}

impl Reconciler {
    fn poll(&mut self, ctx: &Context, claims: &Claims, catalog: &Catalog, stop: &CancellationToken) {
        let (view, logs, now) = (ctx.view.now(), ctx.logs.all(), ctx.logs.clock().total());
        if now >= std::mem::replace(&mut self.polled, now) + PAUSE_MIN {
            self.woke = now;
        }
        self.running.retain(|_, stand_in| !stand_in.task.is_finished());
        for name in self.candidates.poll(catalog, logs.iter().map(|live| live.name())) {
            let mount = catalog.mounts.get(&name).filter(|mount| mount.stand_ins().next().is_some());
            let Some(mount) = mount else {
                self.mounts.remove(&name);
                self.running.remove(&name);
                ctx.file_positions.forget(&name);
                continue;
            };
            if let Some(live) = self.candidates.has_rendition(&name).then(|| ctx.logs.get(&name)).flatten() {
                live.with_log(|log| ctx.file_positions.observe(&name, log));
            }
            let state = self.mounts.entry(name.clone()).or_default();
            if let Some(Claim { origin, .. }) = catalog.origins.get(&name).filter(|claim| claim.origin.is_stand_in()) {
                state.outage = Outage { since_ms: origin.since_ms, reason: origin.reason.clone() };
            }
            if self.running.contains_key(&name) {
                // When this fallback ends or fails to start, a source gets the time to claim the mount.
                (state.clock, state.not_before) =
                    (VacancyClock::default(), now + request_time(ctx.peers.longest_round_trip()));
                continue;
            }
            let vacancy = Vacancy::of(ctx, &view, catalog, (&name, mount));
            let Some((overdue, Vacancy { cause, .. })) = state.clock.overdue(vacancy, now).zip(vacancy) else {
                continue;
            };
            if now < state.not_before.max(self.woke + PAUSE_MIN)
                || !(self.candidates.has_rendition(&name) || has_stream_to_play(ctx, &view, catalog, &name, mount))
            {
                state.clock.restart_turns();
            } else if cause.is_local()
                || relay::turn(&view, &name, cause.suspect()).is_some_and(|turn| overdue >= TURN_DELAY * turn)
            {
                let since_ms = Some(ctx.clock.now_ms());
                let outage = cause
                    .reason()
                    .map_or_else(|| state.outage.clone(), |reason| Outage { since_ms, reason: reason.into() });
                let (owned, claims, stop) = (ctx.clone(), claims.clone(), stop.child_token());
                let own = (name.clone(), stop.clone());
                let task = ctx
                    .tasks
                    .spawn(async move { play_fallbacks(&owned, &claims, &own.0, (cause, outage), own.1).await });
                self.running.insert(name, FallbackTask { task, _stop: stop.drop_guard() });
            }
        }
    }
}

/// Whether the mount's playlists, one of its fallback mounts, or its `silence` fallback, may have audio. Silence can be generated only
/// if the mount's log shows which format to use.
fn has_stream_to_play(ctx: &Context, view: &ClusterView, catalog: &Catalog, name: &MountName, mount: &Mount) -> bool {
    mount.stand_ins().any(|fallback| match fallback {
        Fallback::Playout => ctx.playout.has_audio(name),
        Fallback::Mount(other) => {
            fallback::has_audio_for(view, catalog, other, name)
                || ctx.logs.get(name).is_some_and(|live| resume_timeout(ctx, &live, other).is_some())
        }
        Fallback::Silence => ctx.logs.get(name).is_some_and(|live| live.newest().is_some()),
        Fallback::File(_) => false,
    })
}
