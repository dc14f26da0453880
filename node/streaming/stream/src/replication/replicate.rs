//! The receiving end of a subscription to a mount's log.
//!
//! A log is ordered by position, so a subscriber can resume from its last position at any node. The final frames of an
//! older epoch are never skipped. The new origin fetches them before it starts, so they precede the new epoch's frames
//! in the upstream node's log. Frames of an older epoch are rejected only after the first frame of a newer epoch has
//! arrived.

use std::{convert::Infallible, sync::Arc, time::Duration};

use autoradio_cluster::peer::{Client, Lane};
use autoradio_machine::NodeId;
use autoradio_media::{Container, EpochStart, Frame, FrameKind, Joint, LogError, MountLog, Position, playout::Transit};
use autoradio_placement::{
    deadline::{CHECK_INTERVAL, WAIT_MAX},
    nodes::link::{self, LOSSY_ROUND_TRIPS},
    replication::upstream::can_avoid_hole,
};
use autoradio_proto::peer::{FrameBatch, SubscribeRequest};
use bytes::Bytes;
use tokio::time::{Instant, sleep};
use tonic::{Status, Streaming};

use super::{
    compact::Compact,
    fork::fill_shortfall,
    wire::{
        audio_bytes, from_wire, mark_from_wire, position_from_wire, position_to_wire, progress_from_wire,
        progress_to_wire, take_epoch,
    },
};
use crate::{context::Context, logs::LiveMount};

/// The largest tail that may share a connection with consensus.
const CONTROL_TAIL_BYTES_MAX: u64 = 128 * 1024;

/// A request for everything after this node's newest frame.
pub(super) fn request(live: &LiveMount) -> SubscribeRequest {
    // All fields must describe the same frame, so they are read under one lock.
    live.with_log(|log| {
        let progress = log.sender_progress();
        SubscribeRequest {
            mount: live.name().to_string(),
            after: log.newest().map(position_to_wire),
            lead_us: live.playout().with_listener_clock(|listeners, clock, now| listeners.lead_us(clock, now)),
            progress: progress.map(progress_to_wire),
            page_id: progress.and_then(|progress| log.page_id(progress.position)),
            created: live.created(),
            is_compact: true,
            ..SubscribeRequest::default()
        }
    })
}

/// Replicates from one node until the subscription ends, and returns the reason.
pub(super) async fn copy(
    ctx: &Context,
    live: &Arc<LiveMount>,
    (client, node): (Client, NodeId),
    request: SubscribeRequest,
) -> Result<Infallible, Status> {
    let (paused, may_skip, is_heard) = (ctx.logs.clock().paused(), request.may_skip, request.is_heard);
    let mut feed = Feed::subscribe(ctx, client.clone(), node, request).await?;
    // `Transit` counts from the response. If that has waited for this process, it cannot tell how old the batches are.
    if ctx.logs.clock().paused() > paused {
        drop(feed);
        feed =
            Feed::subscribe(ctx, client, node, SubscribeRequest { may_skip, is_heard, ..self::request(live) }).await?;
    }
    let refuses_hole = || !live.is_stale() && can_avoid_hole(&ctx.view.now(), live.name(), node, ctx.deadline(live));
    loop {
        feed.copy_batch(ctx, live, refuses_hole).await?;
    }
}

/// An open subscription.
pub(super) struct Feed {
    stream: Streaming<FrameBatch>,
    compact: Compact,
    began: Instant,
    transit: Transit,
    /// The newest frame of this subscription, or the position after which it began.
    end: Option<Position>,
    /// The headers and the title for the next frame that is appended. They arrive with the first batch, whose frames
    /// are dropped if it has no join point.
    header: Option<Frame>,
    title: Option<Bytes>,
}

impl Feed {
    /// Subscribes to the log on `node`, starting after the newest frame that this node has. Reuses an open connection
    /// if there is one. Unless `is_tail` is set, `node` may skip ahead to its newest frames.
    pub(super) async fn open(ctx: &Context, live: &LiveMount, node: NodeId, is_tail: bool) -> Result<Self, Status> {
        let is_audio = !live.is_video(&ctx.view.now());
        let audio_client = ctx.logs.connections().open_client(node).filter(|_| is_audio);
        let client = audio_client.map_or_else(|| ctx.peers.client_on(node, Lane::Data), Ok);
        let client = client.map_err(|error| Status::unavailable(error.to_string()))?;
        let request = SubscribeRequest { is_tail, may_skip: !is_tail, ..request(live) };
        // After a short partition, that connection may still wait for a retransmission. The busiest one recovers first.
        let second_attempt = async {
            sleep(ctx.peers.round_trip(node) + CHECK_INTERVAL).await;
            let bytes = live.with_log(MountLog::bitrate_bits_per_s) / 8 * live.playout().deficit()?.as_secs();
            let is_small = is_audio && !live.live() && bytes <= CONTROL_TAIL_BYTES_MAX;
            let client = ctx.peers.client_on(node, Lane::Control).ok().filter(|_| is_small)?;
            Self::subscribe(ctx, client, node, request.clone()).await.ok()
        };
        tokio::select! {
            opened = Self::subscribe(ctx, client, node, request.clone()) => opened,
            Some(feed) = Box::pin(second_attempt) => Ok(feed),
        }
    }

    pub(super) async fn subscribe(
        ctx: &Context,
        mut client: Client,
        node: NodeId,
        request: SubscribeRequest,
    ) -> Result<Self, Status> {
        let limit = link::timeout(WAIT_MAX, ctx.peers.round_trip(node), LOSSY_ROUND_TRIPS);
        let end = request.after.map(position_from_wire);
        let opened = tokio::time::timeout(limit, Box::pin(client.subscribe(request))).await;
        let stream = opened.map_err(|_| Status::deadline_exceeded("no response"))??.into_inner();
        let (compact, transit, header, title) = Default::default();
        Ok(Self { stream, compact, began: Instant::now(), transit, end, header, title })
    }

    pub(super) async fn next(&mut self, ctx: &Context) -> Result<Option<FrameBatch>, Status> {
        let Some(mut batch) = self.stream.message().await? else { return Ok(None) };
        // The audio has played on while the batch waited for a partition or a pause to end.
        if let Some((lead_us, sent)) = batch.lead_us.as_mut().zip(batch.elapsed_ms.map(Duration::from_millis)) {
            *lead_us = lead_us.saturating_sub(self.transit.delay_us(sent, self.began.elapsed()));
        }
        ctx.metrics.replication_received_bytes_total.inc_by(audio_bytes(&batch));
        self.compact.unpack(batch).map(Some)
    }

    /// Waits for the next batch, and appends it to the log. `refuses_hole` decides on a batch that leaves out frames.
    pub(super) async fn copy_batch(
        &mut self,
        ctx: &Context,
        live: &Arc<LiveMount>,
        refuses_hole: impl Fn() -> bool,
    ) -> Result<(), Status> {
        let mut batch = self.next(ctx).await?.ok_or_else(|| Status::unavailable("the stream ended"))?;
        let Some(start) = take_epoch(&mut batch) else { return Ok(()) };
        let mut frames: Vec<_> = std::mem::take(&mut batch.frames).into_iter().filter_map(from_wire).collect();
        live.remove_unused_fence();
        if let Some(first) = frames.first().filter(|_| batch.has_skipped) {
            live.restart_at(first.position);
        }
        self.header = batch.header.take().and_then(from_wire).or(self.header.take());
        self.title = batch.title.take().or(self.title.take());
        let progress = batch.progress.first().copied().and_then(progress_from_wire);
        let joint = live.with_log(|log| log.joint(&start, &frames, self.header.as_ref(), progress));
        let is_ogg = || Container::of_mime(&start.content_type) == Container::Ogg;
        match joint {
            Joint::Seamless => {}
            Joint::At(_) if live.newest().is_some_and(|newest| newest.epoch == start.epoch) && refuses_hole() => {
                return Err(Status::out_of_range("the upstream lacks the next frames"));
            }
            // Only the upstream can request the new chain that a forked Ogg copy needs, so it must know of the fork.
            Joint::At(_)
                if is_ogg() && live.newest().is_some_and(|it| it.epoch < start.epoch && Some(it) > self.end) =>
            {
                return Err(Status::aborted("the copy has forked since the subscription began"));
            }
            Joint::At(index) => {
                tracing::debug!(mount = %live.name(), after = ?live.newest(), epoch = start.epoch, batch.lead_us, "the copy has a break");
                let title = frames.drain(..index).rfind(|frame| frame.kind == FrameKind::Title);
                self.title = title.map(|title| title.data).or(self.title.take());
                self.header.take_if(|_| frames.first().is_some_and(|first| first.kind == FrameKind::Header));
                let has_forked = !frames.is_empty() && live.newest().is_some_and(|newest| newest.epoch < start.epoch);
                if let Some(lead_us) = batch.lead_us.filter(|_| has_forked) {
                    let header = self.header.as_ref().map(|it| it.position).filter(|at| Some(*at) > live.newest());
                    let audio_us: i64 = frames.iter().map(|frame| i64::from(frame.duration_us)).sum();
                    Box::pin(fill_shortfall(ctx, live, header.map_or(start.epoch, |at| at.epoch), lead_us - audio_us))
                        .await;
                }
            }
            Joint::OtherHeaders => return Err(reject_headers(ctx, live, &start)),
        }
        let last = frames.last().map(|frame| frame.position);
        self.end = self.end.max(last);
        match self.append(ctx, live, (start, frames), batch, joint != Joint::Seamless) {
            // The log is past these frames. Newer ones must be requested again, because a fence may be removed.
            Err(LogError::StaleEpoch { .. }) if last <= live.newest() => Ok(()),
            result => result.map_err(|error| Status::aborted(error.to_string())),
        }
    }

    /// `is_break` means that the frames do not continue the log's last frame.
    fn append(
        &mut self,
        ctx: &Context,
        live: &LiveMount,
        (start, frames): (EpochStart, Vec<Frame>),
        batch: FrameBatch,
        is_break: bool,
    ) -> Result<(), LogError> {
        let Some(last) = frames.last().map(|frame| frame.position) else { return Ok(()) };
        let before_epoch = live.newest().filter(|newest| newest.epoch < start.epoch);
        let has_forked = is_break && before_epoch.is_some();
        // A sender's frames can also continue without a break in a log that has another past, and so another lead.
        if batch.lead_us.is_some() && before_epoch.is_some_and(|newest| is_break || start.predecessor() != Some(newest))
        {
            live.playout().with_listener_clock(|listeners, log, now| listeners.diverge(log, now));
        }
        // A merge epoch that 1.1.0 inherited and handed over has no origin, and may come without a title.
        let replaces_title = is_break && (self.title.is_some() || start.source.node.is_some());
        let content_type = start.content_type.clone();
        live.begin_epoch(start)?;
        // Record the remote end before appending, so that listeners woken by these frames know that the log is behind.
        if live.catching_up() || !live.live() {
            // Use the load reports too: the stream may have advanced while this batch was queued, and the upstream's own
            // log may be behind.
            live.catch_up(live.reported_end(&ctx.view.now()));
        }
        live.catch_up(batch.end.map(position_from_wire).filter(|end| *end > last));
        // After a fork, listeners have heard other audio in place of the frames that are left out.
        let (is_loss, mut lost) = (is_break && (!has_forked || live.is_stale()), 0);
        let header = self.header.take().filter(|_| is_break || live.newest().is_none());
        live.prepare(&content_type, header, self.title.take(), replaces_title)?;
        live.mark_progress(batch.progress.into_iter().filter_map(progress_from_wire));
        let marks: Vec<_> = batch.marks.into_iter().filter_map(mark_from_wire).collect();
        let appended = live.append_marked(frames, &marks, batch.timeline.and_then(mark_from_wire), Some(&mut lost));
        if let Some(lead_us) = (live.newest() == Some(last)).then(|| batch.lead_us.unwrap_or(0)) {
            live.playout().with_clock(|clock, now| {
                if has_forked { clock.set_lead(now, lead_us) } else { clock.follow(now, lead_us) }
            });
        }
        if is_loss && lost > 0 {
            tracing::warn!(mount = %live.name(), lost, "skipped frames that are no longer available on any node");
            ctx.metrics.frames_lost_total.inc_by(lost);
        }
        appended
    }
}

/// Ends a subscription whose frames need other headers than the log has. In Ogg, the next subscription can wait for a
/// new chain, unless a merge epoch has begun without one or the epoch has no origin, like one that 1.1.0 inherited.
/// Otherwise the log starts again.
fn reject_headers(ctx: &Context, live: &Arc<LiveMount>, start: &EpochStart) -> Status {
    let may_chain = Container::of_mime(&start.content_type) == Container::Ogg
        && start.continues.is_some()
        && start.source.node.is_some();
    if !may_chain && live.slot().source().is_none() {
        tracing::warn!(mount = %live.name(), "the stream's headers have changed, so this node's listeners must reconnect");
        ctx.logs.discard(live);
    }
    Status::failed_precondition("the log's stream headers differ from the upstream's")
}
