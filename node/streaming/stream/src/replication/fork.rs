//! Rejoins logs that have forked, as after a partition (`docs/architecture/continuity.md`).

use std::time::Duration;

use autoradio_cluster::peer::Lane;
use autoradio_machine::FALLBACK_PRIORITY;
use autoradio_media::{
    CopyEnd, Cut, EpochKind, EpochSource, Format, FrameKind, Position, Resume, Silence, Splicer, hls::Segmenter,
    playout::micros,
};
use autoradio_placement::failover::{epoch, fallback::has_waiting_source};
use autoradio_proto::peer::{HeadRequest, SubscribeRequest};
use tokio::time::{Instant, timeout};
use tonic::Status;

use super::wire::progress_from_wire;
use crate::{context::Context, logs::LiveMount};

/// Waits until this log has audio for a subscriber whose log ends at `position`, and returns the position after which
/// sending resumes. A subscriber that gets nothing for too long ends the subscription itself.
///
/// # Errors
/// The subscriber is a new origin whose log has forked. It cannot wait for a merge epoch.
pub(super) async fn resume_after(
    ctx: &Context,
    live: &LiveMount,
    (position, lead_us): (Position, i64),
    request: &SubscribeRequest,
) -> Result<Position, Status> {
    let (began, mut appends, mut requested_in) = (Instant::now(), live.appends(), None);
    let progress = request.progress.and_then(progress_from_wire);
    if !request.is_tail && live.slot().source().is_some_and(|source| (1..position.epoch).contains(&source.epoch)) {
        // The subscriber has a newer epoch and would reject this source's frames, so request a merge epoch above it.
        live.slot().note_epoch(position.epoch);
        live.slot().set_needs_merge(true);
    }
    loop {
        appends.mark_unchanged();
        let (own_us, copy_us) =
            (live.playout().lead_us().unwrap_or(0), lead_us.saturating_sub(micros(began.elapsed())));
        let leads_us = (own_us, if request.is_tail { copy_us.min(own_us) } else { copy_us });
        let copy = CopyEnd { position, leads_us, progress, page_id: request.page_id };
        let (resume, epoch) = live.with_log(|log| (log.resume_point(copy), log.newest().unwrap_or_default().epoch));
        match resume {
            Resume::After(after) => return Ok(after),
            _ if request.is_tail => return Err(Status::failed_precondition("the logs have forked")),
            // A new source does not know of the request to its predecessor.
            Resume::NeedsChain if requested_in.replace(epoch) != Some(epoch) => request_merge(ctx, live).await?,
            Resume::NeedsChain | Resume::Later => {
                appends.changed().await.map_err(|_| Status::aborted("the log is gone"))?
            }
        }
    }
}

/// Makes the origin begin a merge epoch.
async fn request_merge(ctx: &Context, live: &LiveMount) -> Result<(), Status> {
    let origin = ctx.raft.with_catalog(|catalog| Some(catalog.origins.get(live.name())?.origin.node));
    let Some(origin) = origin.filter(|origin| *origin != ctx.raft.node_id() && live.slot().source().is_none()) else {
        live.slot().set_needs_merge(true);
        return Ok(());
    };
    let request = HeadRequest { mount: live.name().to_string(), needs_merge: true, ..HeadRequest::default() };
    let sent = async { ctx.peers.client_on(origin, Lane::Control).ok()?.head(request).await.ok() };
    let response = timeout(ctx.deadline(live).timeout(), sent).await.ok().flatten();
    response.map(drop).ok_or_else(|| Status::aborted("the origin did not respond to a request for a merge epoch"))
}

/// After a network partition ends, fills the gap between the end of this log and the `next` epoch. That epoch was
/// created on the other side of the partition, and begins at the playout lead `start_lead_us`. The gap affects only this
/// node's listeners, so this node chooses the epoch for the filler itself.
pub(super) async fn fill_shortfall(ctx: &Context, live: &LiveMount, next: u64, start_lead_us: i64) -> Option<()> {
    let (view, name) = (ctx.view.now(), live.name());
    let mount =
        view.catalog.mounts.get(name).filter(|mount| mount.has_stand_in() || has_waiting_source(&view, name))?;
    // A waiting source would continue this log's HLS timeline.
    let is_needed = ctx.logs.has_listeners(name) || live.slot().has_waiting_source();
    let newest = live.newest()?;
    let may_fill = || is_needed && live.newest() == Some(newest) && !live.is_abandoned() && !live.slot().is_origin();
    let buffer = live.player_buffer(Some(mount));
    let gap =
        live.playout().with_listener_clock(|listeners, log, now| listeners.shortfall(log, now, start_lead_us, buffer));
    let gap = gap.filter(|_| may_fill())?;
    let cuts = match live.with_log(Silence::after) {
        Some(mut silence) => silence.next(gap),
        // A source or another subscription may continue the log while the fallback is read.
        None => video_filler(ctx, live, gap).await.filter(|_| may_fill())?,
    };
    // A claim of this node that came to nothing may have chosen an epoch above `next`.
    let highest = Some(live.highest_epoch()).filter(|highest| *highest < next).unwrap_or(newest.epoch);
    let epoch = epoch::between(highest, next, epoch::tag(view.catalog.members.keys().copied(), view.me))?;
    let end_ms = ctx.clock.now_ms().saturating_add_signed(start_lead_us / 1_000);
    let (start, marks, frames) = live.with_log(|log| {
        let content_type = &log.newest_epoch()?.content_type;
        let mut splicer = Splicer::new(epoch, content_type, log);
        let frames: Vec<_> = cuts.into_iter().flat_map(|cut| splicer.push(cut)).collect();
        let (kind, node) = (EpochKind::Silence, Some(view.me));
        let source = EpochSource { kind, node, priority: FALLBACK_PRIORITY, ..EpochSource::default() };
        Some((log.next_epoch(epoch, content_type, source, false), Segmenter::marks_after(log, &frames, end_ms), frames))
    })?;
    live.slot().note_epoch(epoch);
    live.limit_deficit(Some(mount));
    match live.begin_epoch(start).and_then(|()| live.append_marked(frames, &marks, None, None)) {
        Ok(()) => {
            tracing::info!(mount = %name, gap_ms = gap.as_millis(), "filling a gap after a network partition")
        }
        Err(error) => {
            tracing::debug!(mount = %name, %error, "cannot fill a gap after a network partition")
        }
    }
    Some(())
}

/// About `gap` of the fallback of a video mount, which has no silence.
async fn video_filler(ctx: &Context, live: &LiveMount, gap: Duration) -> Option<Vec<Cut>> {
    live.with_log(Format::of).filter(|format| format.picture_size().is_some() && format.describe().is_timed())?;
    let header = live.with_log(|log| log.header_for(log.newest()?))?;
    // This may be a part of fetching a tail, which has the whole timeout.
    let filled = timeout(ctx.deadline(live).timeout() / 2, ctx.gap_filler.fill(live, gap)).await;
    let Some(mut cuts) = filled.ok().filter(|cuts| !cuts.is_empty()) else {
        tracing::debug!(mount = %live.name(), ?gap, "no fallback fills the gap in the video after a network partition");
        return None;
    };
    // The other side's frames need the present header. The splicer drops it unless the fallback has replaced it.
    cuts.push(Cut { kind: FrameKind::Header, duration_us: 0, data: header.data });
    Some(cuts)
}
