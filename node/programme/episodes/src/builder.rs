//! The task that decides which episodes this node builds, and when it tries again.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use autoradio_files::{Notice, rules::copies::nodes_before};
use autoradio_machine::library::BroadcastKey;
use autoradio_placement::nodes::eligibility::is_alive;
use autoradio_recording::makes_episodes;
use autoradio_runtime::{aligned, problems::Scope};

use crate::{
    Context,
    assemble::build,
    rules::pending::{Pending, pending},
};

const INTERVAL: Duration = Duration::from_secs(3);
/// A node leaves this much time to each live node before it in the mount's order, which may lack ffmpeg or disk space.
/// It is also the longest wait for the data of unreachable nodes.
const TURN: Duration = Duration::from_secs(600);
const RETRY_DELAY_MIN: Duration = Duration::from_secs(5);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(1_800);

/// This node's progress with one broadcast.
struct Progress {
    first_seen: Instant,
    first_attempt: Option<Instant>,
    /// `None` once the build has succeeded. The broadcast stays pending if nothing was recorded.
    next_attempt: Option<Instant>,
    notice: Notice,
}

pub(crate) async fn run(context: &Context) {
    let (ctx, mut known) = (context.library.context(), BTreeMap::<BroadcastKey, Progress>::new());
    loop {
        aligned::sleep(INTERVAL).await;
        let all = find_pending(context).await;
        known.retain(|key, _| all.iter().any(|pending| pending.key == *key));
        for pending in all {
            let now = Instant::now();
            let new = || Progress {
                first_seen: now,
                first_attempt: None,
                next_attempt: Some(now),
                notice: Notice::default(),
            };
            let progress = known.entry(pending.key).or_insert_with(new);
            let (view, waited) = (ctx.view.now(), progress.first_seen.elapsed());
            let before = nodes_before(&pending.mount, view.catalog.members.keys().copied(), view.me);
            let turn: Duration = before.into_iter().filter(|node| is_alive(&view, *node)).map(|_| TURN).sum();
            if waited < turn || progress.next_attempt.is_none_or(|at| at > now) {
                continue;
            }
            // Without a majority, the episode could not be stored.
            if ctx.raft.barrier().await.is_err() {
                break;
            }
            let Pending { mount, show, key, .. } = &pending;
            if ctx.raft.with_catalog(|catalog| catalog.episode(mount, show.id, key.regular_start).is_some()) {
                continue;
            }
            let tried = progress.first_attempt.get_or_insert(now).elapsed();
            let failure = build(context, &pending, tried >= TURN).await.err();
            let delay = tried.clamp(RETRY_DELAY_MIN, RETRY_DELAY_MAX);
            progress.next_attempt = failure.as_ref().map(|_| Instant::now() + delay);
            let text = |error| {
                let start = key.regular_start.strftime("%Y-%m-%d %H:%M");
                format!("cannot build the episode of {:?} from {start} on {mount} yet: {error}", show.name)
            };
            progress.notice.set_scoped(&ctx.problems, failure.map(|error| (Scope::Mount(mount.clone()), text(error))));
        }
    }
}

async fn find_pending(context: &Context) -> Vec<Pending> {
    let ctx = context.library.context();
    let catalog = ctx.raft.catalog();
    if !ctx.clock.is_settled() || !catalog.mounts.values().any(|mount| makes_episodes(mount)) {
        return Vec::new();
    }
    match autoradio_timetable::time_zone(&ctx.raft.settings().zone()).await {
        Ok(zone) => {
            let now_ms = ctx.guard.time().now_ms;
            tokio::task::spawn_blocking(move || pending(&catalog, &zone, now_ms)).await.unwrap_or_else(|error| {
                tracing::error!(%error, "cannot find the broadcasts that need an episode; this is a bug");
                Vec::new()
            })
        }
        Err(error) => {
            tracing::debug!(%error, "leaving the episodes to another node");
            Vec::new()
        }
    }
}
