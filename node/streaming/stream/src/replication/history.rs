//! Fetches the older frames of a copy that has started at the live edge. HLS playlists and longer bursts need them.

use std::{convert::Infallible, sync::Arc, time::Duration};

use autoradio_cluster::peer::Lane;
use autoradio_machine::{NodeId, hex_id};
use autoradio_media::MountLog;
use autoradio_placement::{deadline::REVIEW_INTERVAL, replication::lag};
use autoradio_proto::peer::{FrameBatch, SubscribeRequest};
use autoradio_text::Title;
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::{sleep, timeout},
};
use tonic::Status;

use super::{
    replicate::{Feed, request},
    wire::{from_wire, mark_from_wire, position_to_wire, progress_from_wire, take_epoch},
};
use crate::{context::Context, logs::LiveMount};

/// Maximum number of concurrent background fetches, so that they leave bandwidth for live audio.
pub(super) const CONCURRENT_MAX: usize = 2;
/// The timeout for fetching the older frames. After 20 s, new live audio has already pushed half of those frames out of
/// the log.
const FETCH_TIMEOUT: Duration = Duration::from_secs(20);

/// Fetches the older frames of the mount's log from `node` whenever they are missing.
pub(super) async fn keep_complete(ctx: &Context, live: &LiveMount, node: NodeId, permits: &Semaphore) -> Infallible {
    loop {
        live.copying().until_history_is_missing().await;
        let _permit = wait_for_turn(ctx, live, permits).await;
        live.settle_history(timeout(FETCH_TIMEOUT, Box::pin(fetch_with_retries(ctx, live, node))).await.ok());
    }
}

/// Makes one attempt for a new origin, which has no upstream. Video is left out, because it could crowd out its source.
pub(super) async fn complete_once(ctx: Context, live: Arc<LiveMount>, permits: Arc<Semaphore>) {
    let fetched = async {
        let _permit = wait_for_turn(&ctx, &live, &permits).await;
        let view = ctx.view.now();
        let (node, _) = lag::furthest(&view, live.name(), None).filter(|_| !live.is_video(&view))?;
        let result = timeout(FETCH_TIMEOUT, fetch(&ctx, &live, node)).await;
        result
            .unwrap_or_else(|_| Err(Status::deadline_exceeded("the fetch has timed out")))
            .inspect_err(|status| tracing::debug!(mount = %live.name(), %status, "cannot fetch the older frames"))
            .ok()
    };
    // HLS players get no new segment during the fetch.
    let too_late = async {
        live.copying().until_history_is_wanted().await;
        sleep(ctx.deadline(&live).timeout()).await;
    };
    live.settle_history(tokio::select! {
        older = fetched => older,
        () = too_late => None,
    });
}

/// Waits until a background fetch may start. Video takes no permit, because audio mounts would wait for it. It waits
/// until the link keeps up with the live frames.
async fn wait_for_turn<'a>(ctx: &Context, live: &LiveMount, permits: &'a Semaphore) -> Option<SemaphorePermit<'a>> {
    let turn = async {
        if !live.is_video(&ctx.view.now()) {
            return permits.acquire().await.ok();
        }
        while live.catching_up() {
            sleep(REVIEW_INTERVAL).await;
        }
        None
    };
    tokio::select! {
        permit = turn => permit,
        () = live.copying().until_history_is_wanted() => None,
    }
}

async fn fetch_with_retries(ctx: &Context, live: &LiveMount, node: NodeId) -> MountLog {
    loop {
        let status = match fetch(ctx, live, node).await {
            Ok(older) => return older,
            Err(status) => status,
        };
        tracing::debug!(mount = %live.name(), node = %hex_id(node), %status, "cannot fetch the older frames; retrying");
        sleep(REVIEW_INTERVAL).await;
    }
}

async fn fetch(ctx: &Context, live: &LiveMount, node: NodeId) -> Result<MountLog, Status> {
    let oldest = live.with_log(MountLog::oldest).ok_or_else(|| Status::aborted("the log is empty"))?;
    // Use the data connection. On an audio connection, live frames would queue behind the older frames.
    // Video would delay the other transfers on the data connection, so it opens a connection of its own.
    let is_video = live.is_video(&ctx.view.now());
    let client = if is_video { ctx.peers.new_video_connection(node) } else { ctx.peers.client_on(node, Lane::Data) };
    let client = client.map_err(|error| Status::unavailable(error.to_string()))?;
    let request = SubscribeRequest { after: None, before: Some(position_to_wire(oldest)), ..request(live) };
    let (mut feed, mut older) = (Feed::subscribe(ctx, client, node, request).await?, MountLog::default());
    while let Some(batch) = feed.next(ctx).await? {
        append(&mut older, batch).map_err(|error| Status::aborted(error.to_string()))?;
    }
    Ok(older)
}

fn append(log: &mut MountLog, mut batch: FrameBatch) -> Result<(), autoradio_media::LogError> {
    let mut start = take_epoch(&mut batch);
    let marks: Vec<_> = batch.marks.into_iter().filter_map(mark_from_wire).collect();
    batch.header.and_then(from_wire).into_iter().for_each(|header| log.set_header(header));
    batch.title.into_iter().for_each(|title| log.set_title(Title::decode(&title)));
    batch.progress.into_iter().filter_map(progress_from_wire).for_each(|mark| log.mark_progress(mark));
    for frame in batch.frames.into_iter().filter_map(from_wire) {
        let position = frame.position;
        if let Some(start) = start.take() {
            log.begin_epoch(start)?;
        }
        log.append_after_gap(frame)?;
        marks.iter().filter(|mark| mark.frame == position).for_each(|mark| log.push_mark(mark.clone()));
    }
    Ok(())
}
