//! Manages the subscription for one replicated log. [`UpstreamChoice`] and the distribution tree choose the upstream
//! node.

use std::{
    cell::OnceCell,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use autoradio_machine::{Claim, MountName, NodeId, hex_id};
use autoradio_media::Position;
use autoradio_placement::{
    ClusterView,
    deadline::{FRAME_INTERVAL_MAX, REVIEW_INTERVAL, millis},
    nodes::eligibility::is_alive,
    replication::{
        tree::Topology,
        upstream::{CopyState, Failure, UpstreamChoice},
    },
};
use autoradio_proto::peer::SubscribeRequest;
use tokio::{
    sync::Semaphore,
    task::{AbortHandle, Id, JoinSet},
    time::Instant,
};
use tonic::{Code, Status};

use super::{history, replicate, video_pause::CopyLag};
use crate::{
    audio_connections::{ConnectionShare, Traffic},
    context::Context,
    logs::LiveMount,
};

/// The bit rate assumed for a mount whose rate is unknown.
const DEFAULT_BITS_PER_S: u64 = 128_000;

/// The replication tasks, one per subscription. Each returns its mount and the reason why it ended.
pub(super) type Subscriptions = JoinSet<(MountName, Status)>;

/// The state of one reconciler pass over all followers.
pub(super) struct Pass<'a> {
    pub(super) ctx: &'a Context,
    pub(super) view: &'a ClusterView,
    pub(super) now_ms: u64,
    pub(super) subscriptions: &'a mut Subscriptions,
    /// Limits the concurrent fetches of older frames.
    pub(super) history_permits: &'a Arc<Semaphore>,
    pub(super) topology: OnceCell<Topology<'a>>,
    /// Whether any claim has changed since the last pass.
    pub(super) claims_changed: bool,
    /// For each upstream node, the largest replication lag found during this reconciler pass.
    pub(super) lag_ms: BTreeMap<NodeId, u32>,
    /// The peers from which video is paused. Audio stays on its connections meanwhile, because a move would send its
    /// backlog twice.
    pub(super) video_paused: BTreeSet<NodeId>,
}

impl<'a> Pass<'a> {
    fn topology(&self) -> &Topology<'a> {
        self.topology.get_or_init(|| Topology::of(self.view))
    }
}

/// Replicates one log until it is dropped.
pub(super) struct Follower {
    pub(super) live: Arc<LiveMount>,
    /// When this node last needed its copy of the log.
    pub(super) last_wanted: Instant,
    choice: UpstreamChoice,
    traffic: Traffic,
    subscription: Option<Subscription>,
    /// The node of the current or last subscription.
    upstream: Option<NodeId>,
    /// The mount's claim at the time when the upstream was chosen.
    claim: Option<Claim>,
    /// Whether a newer claim is being ignored. See [`will_be_contested`].
    is_contested: bool,
    /// This node's parent in the distribution tree, as last computed. `None` if the mount has no origin that is alive.
    parent: Option<NodeId>,
    /// The position at which the log ended when replication began. It is set only if the log was outdated and unused at
    /// that time, so that no listener needs the frames directly after this position.
    stale_end: Option<Position>,
    /// The newest position that other nodes had reported at the last review.
    reported_end: Option<Position>,
}

struct Subscription {
    node: NodeId,
    share: ConnectionShare,
    task: AbortHandle,
    began_ms: u64,
    after: Option<Position>,
    /// Whether the node was reachable during this subscription. Attempts during an outage keep sharing connections.
    was_reachable: bool,
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Follower {
    pub(super) fn new(live: Arc<LiveMount>, last_wanted: Instant) -> Self {
        Self {
            stale_end: live.newest().filter(|_| live.is_stale() && live.copying().is_leftover()),
            live,
            last_wanted,
            choice: UpstreamChoice::default(),
            traffic: Traffic::Audio,
            subscription: None,
            upstream: None,
            claim: None,
            is_contested: false,
            parent: None,
            reported_end: None,
        }
    }

    pub(super) fn is_video(&self) -> bool {
        self.traffic == Traffic::Video
    }

    fn has_recent_frame(&self) -> bool {
        self.live.idle_for().is_some_and(|idle| idle < FRAME_INTERVAL_MAX)
    }

    /// Whether a timeout is running: the backoff of an upstream, the wait for a contested claim, or a possible stall.
    pub(super) fn is_waiting(&self) -> bool {
        let has_failed = self.subscription.is_none() && self.claim.is_some();
        has_failed || self.is_contested || (self.choice.is_behind() && !self.has_recent_frame())
    }

    pub(super) fn lag(&self, view: &ClusterView, now_ms: u64) -> CopyLag {
        let lag_ms = self.lag_ms(view, now_ms);
        let is_arriving = lag_ms > Some(0) && is_arriving(&self.live, REVIEW_INTERVAL);
        CopyLag { upstream: self.upstream, is_video: self.is_video(), lag_ms, is_arriving }
    }

    /// How far the copy is behind its upstream. 0 for audio that video cannot have delayed: audio that stopped long ago,
    /// and a subscription that waits for its first frame or for a merge with this node's own audio.
    fn lag_ms(&self, view: &ClusterView, now_ms: u64) -> Option<u32> {
        let subscription = self.subscription.as_ref()?;
        let Some(newest) = self.live.newest() else { return Some(0) };
        let copy = CopyState { view, mount: self.live.name(), newest: (newest.epoch, newest.seq), now_ms };
        let has_own_end = self.live.with_log(|log| log.newest_epoch()?.source.node) == Some(view.me);
        let is_idle = self.live.is_stale() || has_own_end || subscription.after == Some(newest);
        Some(if is_idle && !self.is_video() { 0 } else { lag_ms(&self.live, &copy, subscription) })
    }

    /// Handles the end of a task that was not aborted.
    pub(super) fn on_ended(&mut self, task: Id, status: &Status, now_ms: u64) {
        let Some(subscription) = self.subscription.as_ref().filter(|it| it.task.id() == task) else { return };
        tracing::debug!(mount = %self.live.name(), node = %hex_id(subscription.node), %status, "subscription ended");
        let code = status.code();
        // Retire the connection, unless the status code concerns only this mount.
        if !matches!(code, Code::NotFound | Code::FailedPrecondition | Code::Aborted | Code::OutOfRange) {
            subscription.share.retire();
        }
        let failure = match code {
            Code::DeadlineExceeded => Failure::TimedOut,
            Code::OutOfRange => Failure::LacksFrames,
            _ => Failure::Ended,
        };
        self.fail(failure, now_ms);
    }

    fn fail(&mut self, failure: Failure, now_ms: u64) {
        if let Some(subscription) = self.subscription.take() {
            self.choice.fail(subscription.node, failure, self.live.newest() != subscription.after, now_ms);
        }
    }

    /// Replaces the subscription if needed. With `is_review`, also checks for a better parent or connection.
    pub(super) fn update(&mut self, pass: &mut Pass<'_>, is_review: bool) {
        // Return early if the subscription needs no change, which is nearly always the case.
        let is_settled =
            self.subscription.as_ref().is_some_and(|it| Some(it.node) == self.parent) && !self.is_contested;
        if is_settled && pass.video_paused.is_empty() && !is_review && !pass.claims_changed && self.has_recent_frame() {
            return;
        }
        let live = self.live.clone();
        let newest = live.newest().map_or((0, 0), |newest| (newest.epoch, newest.seq));
        let copy = CopyState { view: pass.view, mount: live.name(), newest, now_ms: pass.now_ms };
        let claim = pass.view.catalog.origins.get(live.name());
        let is_new = claim.map(|it| it.epoch) != self.claim.as_ref().map(|it| it.epoch);
        self.is_contested =
            is_new && self.claim.as_ref().zip(claim).is_some_and(|(old, new)| will_be_contested(&live, old, new));
        if is_new && !self.is_contested {
            claim.into_iter().for_each(|claim| self.choice.clear_failures(claim.origin.node));
            self.claim = claim.cloned();
        }
        // Also recompute the parent while it is unknown. After a partition, a claim may arrive before its holder's
        // report, and the tree needs both.
        if !self.is_contested && (is_new || is_review || (claim.is_some() && self.parent.is_none())) {
            self.parent = pass.topology().tree(live.name(), Some(pass.view.me)).parent(pass.view.me);
        }
        if is_review || self.subscription.is_none() {
            self.traffic = if live.is_video(pass.view) { Traffic::Video } else { Traffic::Audio };
            self.subscription.take_if(|subscription| subscription.share.traffic() != self.traffic);
        }
        self.check_for_stall(&copy);
        if is_review {
            self.review(pass, &copy);
        }
        if self.is_video() && self.upstream.is_some_and(|node| pass.video_paused.contains(&node)) {
            self.subscription = None;
            return;
        }
        let upstream = self.subscription.as_ref().map(|subscription| subscription.node);
        let returns =
            |parent| !self.is_contested && Some(parent) != upstream && self.choice.may_return_to(&copy, parent);
        if upstream.is_none() || self.parent.is_some_and(returns) {
            self.subscribe(pass, &copy);
        }
    }

    fn check_for_stall(&mut self, copy: &CopyState<'_>) {
        let Some(subscription) = &mut self.subscription else { return };
        let silent_ms = self.live.idle_for().map_or(u64::MAX, millis).min(copy.now_ms - subscription.began_ms);
        let is_reachable = is_alive(copy.view, subscription.node);
        subscription.was_reachable |= is_reachable;
        if silent_ms < millis(FRAME_INTERVAL_MAX) {
            return;
        }
        // After an outage, TCP delays its retransmissions for seconds. Other mounts must not wait for this connection.
        if !is_reachable && subscription.was_reachable {
            subscription.share.retire();
        }
        if self.choice.has_stalled(copy, subscription.node, silent_ms, self.live.catching_up()) {
            tracing::debug!(mount = %copy.mount, node = %hex_id(subscription.node), silent_ms, "upstream stalled");
            subscription.share.retire();
            self.fail(Failure::Stalled, copy.now_ms);
        }
    }

    fn review(&mut self, pass: &mut Pass<'_>, copy: &CopyState<'_>) {
        // Require this log to have the frames that other nodes had at the last review. This detects an upstream that
        // sends steadily but late.
        self.live.catch_up(std::mem::replace(&mut self.reported_end, self.live.reported_end(copy.view)));
        let Some(subscription) = &mut self.subscription else { return };
        let node = subscription.node;
        let worst_ms = pass.lag_ms.entry(node).or_default();
        *worst_ms = lag_ms(&self.live, copy, subscription).max(*worst_ms);
        if self.choice.is_too_slow(copy, node) {
            tracing::info!(mount = %copy.mount, from = %hex_id(node), "switching to another upstream node: the current upstream sends audio slower than real time");
            subscription.share.retire();
            self.fail(Failure::Stalled, copy.now_ms);
        } else if pass.video_paused.is_empty()
            && pass.ctx.logs.connections().should_move(copy.view, &mut subscription.share, bits_per_s(copy, node))
        {
            self.subscription = None;
        }
    }

    fn subscribe(&mut self, pass: &mut Pass<'_>, copy: &CopyState<'_>) {
        let (ctx, me) = (pass.ctx, copy.view.me);
        let tree = pass.topology().tree(copy.mount, Some(me));
        self.parent = tree.parent(me);
        let Some(node) = self.choice.choose(copy, &pass.topology().upstreams(&tree, me)) else { return };
        self.subscription.take_if(|subscription| subscription.node != node);
        if self.subscription.is_some() {
            return;
        }
        let share =
            match ctx.logs.connections().reserve(&ctx.peers, copy.view, node, self.traffic, bits_per_s(copy, node)) {
                Ok(share) => share,
                Err(error) => {
                    tracing::debug!(mount = %copy.mount, %error, "cannot connect to the upstream");
                    return self.choice.fail(node, Failure::Ended, false, copy.now_ms);
                }
            };
        let (after, is_heard) = (self.live.newest(), ctx.logs.has_listeners(copy.mount));
        let is_read = self.live.copying().has_subscribers() || (is_heard && after != self.stale_end);
        let request =
            SubscribeRequest { may_skip: after.is_none() || !is_read, is_heard, ..replicate::request(&self.live) };
        let (ctx, live, client, permits) =
            (ctx.clone(), self.live.clone(), share.client(), Arc::clone(pass.history_permits));
        let task = pass.subscriptions.spawn(async move {
            let Err(status) = tokio::select! {
                biased;
                ended = replicate::copy(&ctx, &live, (client, node), request) => ended,
                never = history::keep_complete(&ctx, &live, node, &permits) => Ok(never),
            };
            (live.name().clone(), status)
        });
        self.upstream = Some(node);
        self.subscription =
            Some(Subscription { node, share, task, began_ms: copy.now_ms, after, was_reachable: false });
    }
}

fn bits_per_s(copy: &CopyState<'_>, node: NodeId) -> u64 {
    copy.view
        .log(node, copy.mount)
        .map(|log| log.bitrate_bits_per_s)
        .filter(|rate| *rate > 0)
        .unwrap_or(DEFAULT_BITS_PER_S)
}

/// The duration of the audio that the upstream had at its last report and that this copy still lacks, in milliseconds.
fn lag_ms(live: &LiveMount, copy: &CopyState<'_>, subscription: &Subscription) -> u32 {
    let log = copy.view.log(subscription.node, copy.mount);
    let Some(log) = log.filter(|log| log.position() > copy.newest) else { return 0 };
    let lag_ms = if log.epoch == copy.newest.0 {
        // Subtract one frame, because a report can overtake the frame that it mentions.
        (log.seq - copy.newest.1 - 1).saturating_mul(millis(live.player_buffer(None).frame))
    } else {
        live.idle_for().map_or(u64::MAX, millis).min(copy.now_ms - subscription.began_ms)
    };
    u32::try_from(lag_ms).unwrap_or(u32::MAX)
}

/// Whether a new claim has a lower priority than the source whose frames are still arriving. Such a claim comes from
/// the other side of a network partition, and the current source is about to reclaim the mount.
fn will_be_contested(live: &LiveMount, followed: &Claim, new: &Claim) -> bool {
    new.origin.rank() < followed.origin.rank()
        && live.newest().is_some_and(|newest| newest.epoch == followed.epoch)
        && is_arriving(live, FRAME_INTERVAL_MAX)
}

/// Whether the log's next frame is overdue by less than `limit`.
fn is_arriving(live: &LiveMount, limit: Duration) -> bool {
    live.idle_for().is_some_and(|idle| idle < limit + live.player_buffer(None).frame)
}
