//! Keeps a [`Follower`] for each log that this node must copy.

use std::{
    cell::OnceCell,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use autoradio_machine::{MountName, NodeId};
use autoradio_placement::{
    deadline::{CHECK_INTERVAL, POLL_INTERVAL, millis},
    replication::followers::FollowedMounts,
};
use autoradio_runtime::{
    aligned,
    problems::{Problem, Scope},
};
use futures_util::FutureExt;
use tokio::{
    sync::Semaphore,
    task::JoinError,
    time::{Instant, sleep_until},
};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

use super::{
    follower::{Follower, Pass, Subscriptions},
    history,
    video_pause::{Lags, VideoPause},
};
use crate::context::Context;

/// How often each replicated mount log is checked against the distribution tree and against the other nodes' copies.
const TREE_REVIEW_INTERVAL: Duration = Duration::from_secs(2);
/// Replication continues for this long after a log was last needed, so that child nodes can find another parent.
const LINGER: Duration = Duration::from_secs(10);
/// The smallest replication lag that is reported. Load reports are not precise enough to measure a smaller lag.
const LAG_MS_MIN: u32 = 500;

/// The tasks that fetch older frames for the mounts whose source is on this node.
type HistoryFetches = BTreeMap<MountName, AbortOnDropHandle<()>>;

/// Runs until `stop` is cancelled.
pub(crate) async fn run(ctx: &Context, stop: CancellationToken) {
    let (mut followers, mut followed) = (BTreeMap::<MountName, Follower>::new(), FollowedMounts::default());
    let (mut views, mut logs, mut subscriptions) = (ctx.view.watch(), ctx.logs.watch_logs(), Subscriptions::default());
    let (began, mut reviews, mut poll_at) = (Instant::now(), aligned::interval(TREE_REVIEW_INTERVAL), None);
    let mut fetches = HistoryFetches::new();
    views.mark_changed();
    let mut claims = ctx.view.now().catalog.origins.clone();
    let (mut video, history_permits) = (VideoState::default(), Arc::new(Semaphore::new(history::CONCURRENT_MAX)));
    loop {
        let mut is_review = false;
        tokio::select! {
            changed = views.changed() => match changed {
                Ok(()) => reconcile(ctx, &mut followed, &mut followers, &mut fetches, &history_permits),
                Err(_) => return,
            },
            _ = logs.changed() => reconcile(ctx, &mut followed, &mut followers, &mut fetches, &history_permits),
            Some(first) = subscriptions.join_next_with_id() => {
                // Handle all ended subscriptions in one pass, because many end together when an upstream node dies.
                let joined = std::iter::successors(Some(first), |_| subscriptions.try_join_next_with_id());
                let ended: Vec<_> = joined.filter_map(unless_aborted).collect();
                if ended.is_empty() {
                    continue;
                }
                for (task, (mount, status)) in ended {
                    if let Some(follower) = followers.get_mut(&mount) {
                        follower.on_ended(task, &status, millis(began.elapsed()));
                    }
                }
            }
            _ = reviews.tick() => is_review = true,
            () = sleep_until(poll_at.unwrap_or(began)), if poll_at.is_some() => {}
            () = stop.cancelled() => return,
        }
        let (view, now_ms) = (ctx.view.now(), millis(began.elapsed()));
        let mut pass = Pass {
            ctx,
            view: &view,
            now_ms,
            subscriptions: &mut subscriptions,
            history_permits: &history_permits,
            topology: OnceCell::new(),
            claims_changed: !std::mem::replace(&mut claims, view.catalog.origins.clone()).ptr_eq(&claims),
            lag_ms: BTreeMap::new(),
            video_paused: video.update(ctx, &followers, now_ms),
        };
        followers.values_mut().for_each(|follower| follower.update(&mut pass, is_review));
        // No event announces that frames have stopped, or that a timeout has passed.
        let is_waiting = followers.values().any(|follower| follower.is_waiting() || follower.is_video());
        poll_at =
            (!followers.is_empty()).then(|| aligned::next(if is_waiting { CHECK_INTERVAL } else { POLL_INTERVAL }));
        if is_review {
            pass.lag_ms.retain(|_, lag_ms| *lag_ms >= LAG_MS_MIN);
            ctx.logs.replication().set_lag_ms(pass.lag_ms);
        }
    }
}

/// The result of a task, or `None` if it was aborted. A panic is passed on, so that the supervisor restarts the reconciler.
fn unless_aborted<T>(joined: Result<T, JoinError>) -> Option<T> {
    match joined.map_err(JoinError::try_into_panic) {
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        other => other.ok(),
    }
}

/// The pause of the video from each peer, and the problem that reports any pause.
#[derive(Default)]
struct VideoState {
    pauses: BTreeMap<NodeId, VideoPause>,
    problem: Option<Problem>,
}

impl VideoState {
    /// Returns the peers from which video is paused.
    fn update(&mut self, ctx: &Context, followers: &BTreeMap<MountName, Follower>, now_ms: u64) -> BTreeSet<NodeId> {
        let (view, has_video) = (ctx.view.now(), followers.values().any(Follower::is_video));
        let copies = followers.values().filter(|_| has_video).map(|follower| follower.lag(&view, now_ms));
        let lags = Lags::by_video_upstream(&Vec::from_iter(copies));
        self.pauses.retain(|node, _| lags.contains_key(node));
        for (node, worst) in lags {
            self.pauses.entry(node).or_default().record(now_ms, worst);
        }
        let paused: BTreeSet<_> = self.pauses.iter().filter(|(_, it)| it.is_paused()).map(|(node, _)| *node).collect();
        if paused.is_empty() {
            self.problem = None;
            return paused;
        }
        self.problem.get_or_insert_with(|| {
            ctx.metrics.video_pauses_total.inc();
            ctx.problems.raise(
                Scope::Node,
                "replication of video is paused, because audio from other nodes arrived late; add bandwidth between \
                 the nodes, or lower the video's bit rate",
            )
        });
        paused
    }
}

fn reconcile(
    ctx: &Context,
    followed: &mut FollowedMounts,
    followers: &mut BTreeMap<MountName, Follower>,
    fetches: &mut HistoryFetches,
    history_permits: &Arc<Semaphore>,
) {
    let (view, now) = (ctx.view.now(), Instant::now());
    followed.update(&view);
    fetches.retain(|_, task| task.now_or_never().map(unless_aborted).is_none());
    let mut needed = ctx.logs.with_listeners();
    // Also copy mounts that have a waiting source. That source needs the playout clock to take over, and the clock is
    // replicated with the frames.
    needed
        .extend(ctx.logs.all().iter().filter(|live| live.slot().has_waiting_source()).map(|live| live.name().clone()));
    needed.extend(ctx.logs.recorded().into_iter().filter(|mount| view.catalog.origins.contains_key(mount)));
    let desired = followed.desired_logs(&view, &needed);
    for name in desired.iter().filter(|name| !followers.contains_key(*name)) {
        drop(ctx.logs.open(name, &ctx.raft.catalog()));
    }
    // The logs that are kept current here. A log is only a leftover if another node is the origin and this node does
    // not follow it.
    let (mut maintained, mut before) = (BTreeSet::new(), std::mem::take(followers));
    for live in ctx.logs.all() {
        let (name, has_source) = (live.name(), live.slot().source().is_some());
        let is_desired = desired.contains(name);
        // A mount that was deleted and created again has a new log, so its old follower is not reused.
        let known = before.remove(name).filter(|follower| Arc::ptr_eq(&follower.live, &live));
        // Keep copying while a source or fallback only tries to claim the mount, because the holder may keep it.
        let mut follower = known.filter(|_| !live.slot().is_origin());
        if is_desired {
            // A former origin has no follower yet, and its listeners cannot wait for its fallback's claim to fail.
            // An empty or abandoned log is left to the claim, which fetches the frames that it needs.
            let may_start =
                || !has_source || (!live.slot().is_origin() && live.newest().is_some() && !live.is_abandoned());
            follower = follower.or_else(|| may_start().then(|| Follower::new(live.clone(), now)));
            follower.iter_mut().for_each(|follower| follower.last_wanted = now);
        }
        follower.take_if(|follower| now >= follower.last_wanted + LINGER);
        if follower.is_some() || !live.copying().lacks_history() {
            fetches.remove(name);
        } else if has_source {
            let fetch = || tokio::spawn(history::complete_once(ctx.clone(), live.clone(), history_permits.clone()));
            fetches.entry(name.clone()).or_insert_with(|| AbortOnDropHandle::new(fetch()));
        } else {
            live.settle_history(None);
        }
        live.copying().set_leftover(!is_desired && !has_source);
        let is_elsewhere = || view.catalog.origins.get(name).is_some_and(|claim| claim.origin.node != view.me);
        if follower.is_some() || has_source || !is_elsewhere() {
            maintained.insert(name.clone());
        }
        followers.extend(follower.map(|follower| (name.clone(), follower)));
    }
    ctx.logs.set_maintained(maintained);
}
