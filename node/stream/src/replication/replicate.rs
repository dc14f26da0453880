//! The receiving end of a subscription.
//!
//! A log is a sequence by position, so copying means reading on from the last position, at whichever node. An older epoch's end is
//! never skipped: a new epoch's frames stand behind it in the upstream's log, and the new origin fetched that end before it began.
//! Frames of an older epoch are rejected only once the first frame of a newer one has arrived.

use std::{sync::Arc, time::Duration};

use autoradio_cluster::peer::{Client, Lane};
use autoradio_machine::NodeId;
use autoradio_media::{EpochStart, LogError};
use autoradio_placement::link::{self, LOSSY_ROUND_TRIPS};
use autoradio_proto::peer::{FrameBatch, SubscribeRequest};
use tonic::{Status, Streaming};

use super::{
    compact::Compact,
    fork::{fill_shortfall, has_forked, has_other_headers},
    wire::{from_wire, mark_from_wire, position_from_wire, position_to_wire, progress_from_wire, sound_bytes},
};
use crate::{context::Context, logs::LiveMount};

/// For opening a subscription on a LAN. It may need a new connection, and TCP repeats a lost SYN after a second.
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
    /// Subscribes at `node` to what follows this node's newest frame, on a connection that is open already if there is one.
    /// Unless it `is_tail`, it may start at the live edge.
    pub(super) async fn open(ctx: &Context, live: &LiveMount, node: NodeId, is_tail: bool) -> Result<Self, Status> {
        let client =
            ctx.on_air.connections().open_client(node).map_or_else(|| ctx.peers.client_on(node, Lane::Data), Ok);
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

/// Copies from one node. Returns why that has ended.
pub(super) async fn copy(
    ctx: &Context,
    live: &Arc<LiveMount>,
    (client, node): (Client, NodeId),
    request: SubscribeRequest,
) -> Status {
    let copied = async {
        let mut feed = Feed::subscribe(ctx, client, node, request).await?;
        while let Some(batch) = feed.next().await? {
            take(ctx, live, batch)?;
        }
        Ok(Status::unavailable("the stream ended"))
    };
    copied.await.unwrap_or_else(|status| status)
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
    if batch.has_skipped {
        live.restart_at(first.position);
    }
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
