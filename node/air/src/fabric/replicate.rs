//! Copies the logs that this node must have: one task for each, each from the best node that has it.
//!
//! A log is a sequence by position, so that copying is reading on from the last position one has, at whichever node.
//! An older epoch's end is never skipped: a new epoch's frames stand behind it in the upstream's log, and the new
//! origin fetched that end before it began. Frames of an older epoch are refused only once the newer one has begun in
//! this log, which is when its first frame comes.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_cluster::peer::Lane;
use autoradio_machine::{Claim, MountName, NodeId, hex_id};
use autoradio_media::{EpochStart, LogError, Position};
use autoradio_policy::{
    fitness::is_alive,
    followers::{Followed, upstreams},
    lag::{self, Lag},
};
use autoradio_process::backoff::Backoff;
use autoradio_proto::peer::{FrameBatch, SubscribeRequest};
use tokio::{task::JoinHandle, time::MissedTickBehavior};
use tokio_util::sync::{CancellationToken, DropGuard};
use tonic::{Status, Streaming};

use super::{
    epoch_tail::furthest,
    fork::{fill_shortfall, has_forked, has_other_headers},
    wire::{from_wire, mark_from_wire, position_from_wire, position_to_wire, progress_from_wire, sound_bytes},
};
use crate::{context::Context, onair::LiveMount};

/// After so long without a frame the other nodes are asked whether one has more; only then this upstream is left. Ogg pages
/// of slow streams come less often.
const SILENCE_MAX: Duration = Duration::from_millis(1_500);
/// Frames of a working source arrive at least this often, besides the time that each plays.
const ARRIVING_WITHIN: Duration = Duration::from_millis(400);
/// Opening a stream to a node that lives takes a round trip.
const OPEN_LIMIT: Duration = Duration::from_secs(1);
/// How often it is looked at whether a copy keeps step with the others'.
const LOOK_EVERY: Duration = Duration::from_secs(2);
const BACKOFF: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(2));
/// A log is copied for so long after it was last wanted.
const LINGER: Duration = Duration::from_secs(10);

/// Starts the reconciler of this node's copies.
pub(crate) fn start(context: &Context) {
    context.lasting.keep("the reconciler of copies", context.clone(), |context, stop| Box::pin(copy(context, stop)));
}

async fn copy(ctx: &Context, stop: CancellationToken) {
    let (mut followers, mut followed) = (BTreeMap::new(), Followed::default());
    let mut views = ctx.view.watch();
    let mut logs = ctx.on_air.watch_logs();
    loop {
        reconcile(ctx, &mut followed, &mut followers);
        tokio::select! {
            changed = views.changed() => if changed.is_err() { return },
            _ = logs.changed() => {}
            () = stop.cancelled() => return,
        }
    }
}

/// A copy that is kept up; it ends when this is dropped.
struct Follower {
    live: Arc<LiveMount>,
    _stop: DropGuard,
    task: JoinHandle<()>,
    wanted: Instant,
}

fn reconcile(ctx: &Context, followed: &mut Followed, followers: &mut BTreeMap<MountName, Follower>) {
    let view = ctx.view.now();
    followed.update(&view);
    let mut needed = ctx.on_air.with_listeners();
    // A waiting source takes over by the playout clock, which comes with the frames.
    needed.extend(ctx.on_air.all().iter().filter(|live| live.has_waiting_source()).map(|live| live.name().clone()));
    let desired = followed.desired_logs(&view, &needed);
    let sources: BTreeSet<_> =
        ctx.on_air.all().iter().filter(|l| l.source().is_some()).map(|l| l.name().clone()).collect();
    followers.retain(|name, follower| {
        if desired.contains(name) {
            follower.wanted = Instant::now();
        }
        // Of a mount that was deleted and made anew there is another log.
        let same = ctx.on_air.get(name).is_some_and(|live| Arc::ptr_eq(&live, &follower.live));
        same && !sources.contains(name) && follower.wanted.elapsed() < LINGER && !follower.task.is_finished()
    });
    for name in desired.difference(&sources) {
        if !followers.contains_key(name) {
            let (stop, live) = (ctx.stop.child_token(), ctx.on_air.open(name, &ctx.raft.catalog()));
            let (token, run, log) = (stop.clone(), ctx.clone(), live.clone());
            let task = ctx.tasks.spawn(async move {
                tokio::select! {
                    () = follow(&run, &log) => {}
                    () = token.cancelled() => {}
                }
            });
            let follower = Follower { live, _stop: stop.drop_guard(), task, wanted: Instant::now() };
            followers.insert(name.clone(), follower);
        }
    }
    // Of a mount that another node sends and nobody copies, only a piece is left here.
    let is_elsewhere = |name: &MountName| view.catalog.origins.get(name).is_some_and(|c| c.origin.node != view.me);
    let is_kept_up =
        |name: &&MountName| followers.contains_key(*name) || sources.contains(*name) || !is_elsewhere(name);
    ctx.on_air.set_kept_up(ctx.on_air.all().iter().map(|live| live.name()).filter(is_kept_up).cloned().collect());
}

/// Follows a mount until it is dropped.
async fn follow(ctx: &Context, live: &Arc<LiveMount>) {
    let mut backoff = Backoff::new(BACKOFF.0, BACKOFF.1);
    let mut failed: BTreeSet<NodeId> = BTreeSet::new();
    let (mut better, mut lag) = (None, Lag::default());
    loop {
        let view = ctx.view.now();
        let candidates = upstreams(&view, live.name(), view.me);
        let Some(node) = better.take().or_else(|| candidates.into_iter().find(|node| !failed.contains(node))) else {
            failed.clear();
            tokio::time::sleep(backoff.step()).await;
            continue;
        };
        let before = live.newest();
        match copy_from(ctx, live, node, &mut lag).await {
            Ok(further) => {
                failed.clear();
                better = further;
            }
            Err(status) => {
                tracing::debug!(mount = %live.name(), node = %format!("{node:x}"), %status, "upstream left");
                failed.insert(node);
            }
        }
        if live.newest() != before {
            backoff.reset();
        }
    }
}

/// An open subscription.
pub(super) struct Feed {
    stream: Streaming<FrameBatch>,
}

impl Feed {
    /// Subscribes at `node` to what follows this node's newest frame.
    pub(super) async fn open(ctx: &Context, live: &LiveMount, node: NodeId, is_tail: bool) -> Result<Self, Status> {
        let mut client =
            ctx.peers.client_on(node, Lane::Data).map_err(|error| Status::unavailable(error.to_string()))?;
        let after = live.newest().map(position_to_wire);
        let request = SubscribeRequest {
            mount: live.name().to_string(),
            after,
            lead_us: live.listeners_lead_us(),
            created: live.created(),
            is_tail,
        };
        let opened = tokio::time::timeout(OPEN_LIMIT, client.subscribe(request)).await;
        let stream = opened.map_err(|_| Status::deadline_exceeded("no answer"))??.into_inner();
        Ok(Self { stream })
    }

    pub(super) async fn next(&mut self) -> Result<Option<FrameBatch>, Status> {
        self.stream.message().await
    }
}

/// Copies from one node; `Ok` when another node is the origin now, or that one has more; `Err` when this one is no use.
async fn copy_from(
    ctx: &Context,
    live: &Arc<LiveMount>,
    node: NodeId,
    lag: &mut Lag,
) -> Result<Option<NodeId>, Status> {
    let mut feed = Feed::open(ctx, live, node, false).await?;
    let mut views = ctx.view.watch();
    let claim = |ctx: &Context| ctx.view.now().catalog.origins.get(live.name()).cloned();
    let mut followed = claim(ctx);
    // After a partition a claim may arrive before its holder's report, and another upstream is chosen until then.
    let is_reachable = |ctx: &Context, claim: &Claim| is_alive(&ctx.view.now(), claim.origin.node);
    let was_reachable = followed.as_ref().is_some_and(|claim| is_reachable(ctx, claim));
    // Not begun anew by whatever else happens, or it would never end among many nodes.
    let mut ahead = Box::pin(ahead(ctx, live));
    let (mut looks, mut reported) = (tokio::time::interval(LOOK_EVERY), None);
    looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            biased;
            // First, since one that is slow may have something to send all the time.
            _ = looks.tick() => {
                // Frames may come all the time and be late all the same: what others had a look ago has to be here by now.
                live.catch_up(std::mem::replace(&mut reported, live.reported_end(&ctx.view.now())));
                let mine = live.newest().map_or((0, 0), |newest| (newest.epoch, newest.seq));
                if let Some(further) = lag.look(mine, lag::furthest(&ctx.view.now(), live.name(), Some(node))) {
                    tracing::info!(
                        mount = %live.name(),
                        from = %hex_id(node),
                        to = %hex_id(further),
                        "copied from another node: what came was slower than the stream plays"
                    );
                    return Ok(Some(further));
                }
            }
            batch = feed.next() => {
                let batch = batch?.ok_or_else(|| Status::unavailable("the stream ended"))?;
                take(ctx, live, batch)?;
                ahead.set(self::ahead(ctx, live));
            }
            changed = views.changed() => {
                changed.map_err(|_| Status::cancelled("the node stops"))?;
                let is_new = |claim: &Claim| Some(claim.epoch) != followed.as_ref().map(|it| it.epoch);
                let Some(claim) = claim(ctx).filter(|it| is_new(it) || (!was_reachable && is_reachable(ctx, it))) else {
                    continue;
                };
                if claim.origin.node == node {
                    followed = Some(claim);
                } else if !followed.as_ref().is_some_and(|followed| will_be_contested(live, followed, &claim)) {
                    // A new origin: go to it directly, rather than to whoever copies from it.
                    return Ok(None);
                }
            }
            further = &mut ahead => match further {
                // Nobody has more: it is the source that is silent.
                None => ahead.set(self::ahead(ctx, live)),
                Some((further, _)) if further == node => return Err(Status::deadline_exceeded("silent")),
                Some((further, _)) => return Ok(Some(further)),
            }
        }
    }
}

/// Whether a new claim has a lower priority than the source whose frames still arrive. It comes from the other side of a partition,
/// and that source is about to take the mount back.
fn will_be_contested(live: &LiveMount, followed: &Claim, new: &Claim) -> bool {
    let frame = live.player_buffer(None).frame;
    new.origin.priority < followed.origin.priority
        && live.newest().is_some_and(|newest| newest.epoch == followed.epoch)
        && live.silent_for().is_some_and(|silent| silent < ARRIVING_WITHIN + frame)
}

/// The node that has more, asked for after a silence.
async fn ahead(ctx: &Context, live: &Arc<LiveMount>) -> Option<(NodeId, Position)> {
    tokio::time::sleep(SILENCE_MAX).await;
    furthest(ctx, live).await
}

/// Takes a batch into the log.
pub(super) fn take(ctx: &Context, live: &Arc<LiveMount>, batch: FrameBatch) -> Result<(), Status> {
    let unusable = |error: LogError| Status::aborted(error.to_string());
    ctx.metrics.fabric_received_bytes_total.inc_by(sound_bytes(&batch));
    let frames: Vec<_> = batch.frames.into_iter().filter_map(from_wire).collect();
    let Some((first, last)) = frames.first().zip(frames.last()) else { return Ok(()) };
    let start = EpochStart {
        epoch: first.position.epoch,
        content_type: batch.content_type,
        continues: batch.continues.map(position_from_wire),
    };
    let header = batch.header.and_then(from_wire);
    if live.with_log(|log| has_other_headers(log, &start, header.as_ref())) && live.source().is_none() {
        tracing::warn!(mount = %live.name(), "the stream continues with other headers than this node has sent; its listeners must reconnect");
        ctx.on_air.discard(live);
        return Err(Status::aborted("the log has other headers"));
    }
    let (last_position, has_forked) = (last.position, live.with_log(|log| has_forked(log, &start, first.position)));
    if let Some(lead_us) = batch.lead_us.filter(|_| has_forked) {
        fill_shortfall(
            ctx,
            live,
            &start,
            lead_us - frames.iter().map(|frame| i64::from(frame.duration_us)).sum::<i64>(),
        );
    }
    match live.begin_epoch(start) {
        // Frames that are here already, from an epoch that is over.
        Err(LogError::StaleEpoch { .. }) => return Ok(()),
        other => other.map_err(unusable)?,
    }
    // Before the frames: who is woken by them must know that they are old.
    if live.catching_up() || !live.live() {
        // The stream has gone on while this batch waited behind others, and the upstream's log may be old itself.
        live.catch_up(live.reported_end(&ctx.view.now()));
    }
    live.catch_up(batch.end.map(position_from_wire).filter(|end| *end > last.position));
    live.prepare(header, batch.title).map_err(unusable)?;
    let settings = ctx.raft.with_catalog(|catalog| catalog.mounts.get(live.name()).cloned());
    // `radioctl send` promises that nothing is lost.
    if batch.progress.is_empty() || batch.is_fallback {
        live.expect_backlog(settings.as_deref(), Duration::from_micros(first.duration_us.into()));
    }
    live.mark_progress(batch.progress.into_iter().filter_map(progress_from_wire));
    let mut lost = 0;
    let marks: Vec<_> = batch.marks.into_iter().filter_map(mark_from_wire).collect();
    let appended = live.append_marked(frames, &marks, Some(&mut lost));
    if live.newest() == Some(last_position) {
        live.follow_lead(batch.lead_us.unwrap_or(0), has_forked);
        live.set_ends_with_fallback(batch.is_fallback);
    }
    live.skip_backlog(settings.as_deref());
    if lost > 0 {
        tracing::warn!(mount = %live.name(), lost, "frames that no node keeps any more were passed over");
        ctx.metrics.frames_lost_total.inc_by(lost);
    }
    match appended {
        Err(LogError::StaleEpoch { .. }) => Ok(()),
        other => other.map_err(unusable),
    }
}
