//! The receiving end of a subscription to a mount's log.
//!
//! A log is ordered by position, so a subscriber can resume from its last position at any node. The final frames of an
//! older epoch are never skipped. The new origin fetches them before it starts, so they precede the new epoch's frames
//! in the upstream node's log. Frames of an older epoch are rejected only after the first frame of a newer epoch has
//! arrived.

use std::{sync::Arc, time::Duration};

use autoradio_cluster::peer::{Client, Lane};
use autoradio_machine::NodeId;
use autoradio_media::LogError;
use autoradio_placement::link::{self, LOSSY_ROUND_TRIPS};
use autoradio_proto::peer::{FrameBatch, SubscribeRequest};
use tonic::{Status, Streaming};

use super::{
    compact::Compact,
    fork::{fill_shortfall, has_forked, has_other_headers},
    wire::{
        audio_bytes, from_wire, mark_from_wire, position_from_wire, position_to_wire, progress_from_wire, take_epoch,
    },
};
use crate::{context::Context, logs::LiveMount};

/// Timeout for opening a subscription on a LAN. Opening may need a new connection, and TCP resends a lost SYN after one
/// second.
const OPEN_TIMEOUT: Duration = Duration::from_secs(2);

/// A request for everything after this node's newest frame.
pub(super) fn request(live: &LiveMount) -> SubscribeRequest {
    SubscribeRequest {
        mount: live.name().to_string(),
        after: live.newest().map(position_to_wire),
        lead_us: live.listeners_lead_us(),
        created: live.created(),
        is_compact: true,
        ..SubscribeRequest::default()
    }
}

/// An open subscription.
pub(super) struct Feed {
    stream: Streaming<FrameBatch>,
    compact: Compact,
}

impl Feed {
    /// Subscribes to the log on `node`, starting after the newest frame that this node has. Reuses an open connection
    /// if there is one. Unless `is_tail` is set, `node` may skip ahead to its newest frames.
    pub(super) async fn open(ctx: &Context, live: &LiveMount, node: NodeId, is_tail: bool) -> Result<Self, Status> {
        let audio_client = ctx.logs.connections().open_client(node).filter(|_| !live.is_video(&ctx.view.now()));
        let client = audio_client.map_or_else(|| ctx.peers.client_on(node, Lane::Data), Ok);
        let client = client.map_err(|error| Status::unavailable(error.to_string()))?;
        Self::subscribe(ctx, client, node, SubscribeRequest { is_tail, may_skip: !is_tail, ..request(live) }).await
    }

    pub(super) async fn subscribe(
        ctx: &Context,
        mut client: Client,
        node: NodeId,
        request: SubscribeRequest,
    ) -> Result<Self, Status> {
        let limit = link::timeout(OPEN_TIMEOUT, ctx.peers.round_trip(node), LOSSY_ROUND_TRIPS);
        let opened = tokio::time::timeout(limit, Box::pin(client.subscribe(request))).await;
        let stream = opened.map_err(|_| Status::deadline_exceeded("no response"))??.into_inner();
        Ok(Self { stream, compact: Compact::default() })
    }

    pub(super) async fn next(&mut self) -> Result<Option<FrameBatch>, Status> {
        self.stream.message().await?.map(|batch| self.compact.unpack(batch)).transpose()
    }
}

/// Replicates from one node until the subscription ends, and returns the reason.
pub(super) async fn copy(
    ctx: &Context,
    live: &Arc<LiveMount>,
    (client, node): (Client, NodeId),
    request: SubscribeRequest,
) -> Status {
    let copied = async {
        let mut feed = Feed::subscribe(ctx, client, node, request).await?;
        while let Some(batch) = feed.next().await? {
            apply_batch(ctx, live, batch)?;
        }
        Ok(Status::unavailable("the stream ended"))
    };
    copied.await.unwrap_or_else(|status| status)
}

/// Appends a received batch to the log.
pub(super) fn apply_batch(ctx: &Context, live: &Arc<LiveMount>, mut batch: FrameBatch) -> Result<(), Status> {
    let unusable = |error: LogError| Status::aborted(error.to_string());
    ctx.metrics.replication_received_bytes_total.inc_by(audio_bytes(&batch));
    let Some(start) = take_epoch(&mut batch) else { return Ok(()) };
    let frames: Vec<_> = batch.frames.into_iter().filter_map(from_wire).collect();
    let Some((first, last)) = frames.first().zip(frames.last()) else { return Ok(()) };
    if batch.has_skipped {
        live.restart_at(first.position);
    }
    let header = batch.header.and_then(from_wire);
    if live.with_log(|log| has_other_headers(log, &start, header.as_ref())) && live.source().is_none() {
        tracing::warn!(mount = %live.name(), "the stream's headers have changed, so this node's listeners must reconnect");
        ctx.logs.discard(live);
        return Err(Status::aborted("the log's stream headers differ from the upstream's"));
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
        // These are duplicates from an epoch that has ended.
        Err(LogError::StaleEpoch { .. }) => return Ok(()),
        other => other.map_err(unusable)?,
    }
    // Record the remote end before appending, so that listeners woken by these frames know that the log is behind.
    if live.catching_up() || !live.live() {
        // Use the load reports too: the stream may have advanced while this batch was queued, and the upstream's own
        // log may be behind.
        live.catch_up(live.reported_end(&ctx.view.now()));
    }
    live.catch_up(batch.end.map(position_from_wire).filter(|end| *end > last.position));
    live.prepare(header, batch.title, has_forked).map_err(unusable)?;
    let settings = ctx.raft.with_catalog(|catalog| catalog.mounts.get(live.name()).cloned());
    // Never skip the audio of `radioctl send`, which guarantees lossless delivery.
    if batch.progress.is_empty() || batch.is_fallback {
        live.expect_backlog(settings.as_deref(), Duration::from_micros(first.duration_us.into()));
    }
    live.mark_progress(batch.progress.into_iter().filter_map(progress_from_wire));
    let mut lost = 0;
    let marks: Vec<_> = batch.marks.into_iter().filter_map(mark_from_wire).collect();
    let appended = live.append_marked(frames, &marks, Some(&mut lost));
    if live.newest() == Some(last_position) {
        live.follow_lead(batch.lead_us.unwrap_or(0), has_forked);
    }
    live.skip_backlog(settings.as_deref());
    if lost > 0 {
        tracing::warn!(mount = %live.name(), lost, "skipped frames that are no longer available on any node");
        ctx.metrics.frames_lost_total.inc_by(lost);
    }
    match appended {
        Err(LogError::StaleEpoch { .. }) => Ok(()),
        other => other.map_err(unusable),
    }
}
