//! The sending end of a subscription: finds the start position and builds the batches.

use std::{collections::VecDeque, time::Duration};

use autoradio_media::{Frame, FrameKind, LogError, MountLog, Position, buffer_size::is_high_rate, playout::micros};
use autoradio_placement::deadline::millis;
use autoradio_proto::peer::{FrameBatch, SubscribeRequest};
use tokio::{sync::watch, time::Instant};
use tonic::Status;

use super::{
    compact::{Compact, RUN_FRAMES_MAX},
    fork,
    wire::{
        epoch_to_wire, mark_to_wire, position_from_wire, position_to_wire, progress_to_wire, title_to_wire, to_wire,
    },
};
use crate::context::Context;
use crate::logs::{LiveMount, Subscriber};

/// Bytes of audio per batch. Small enough that a subscriber on a slow link sees progress well within its stall timeout.
const BATCH_BYTES: usize = 16 * 1024;
/// A node that starts copying a log receives a listener's initial burst plus this much audio. The margin is needed
/// because a burst ends at the last chunk rather than at the last frame.
const BURST_MARGIN: Duration = Duration::from_secs(1);
/// The longest backlog that is always sent in full, even if the subscriber allows frames to be skipped. Skipping would
/// cost more than it saves, because the subscriber would then have to fetch the older frames again.
const BACKLOG_MAX: Duration = Duration::from_secs(20);

/// Produces the batches for one subscriber.
pub(super) struct Publisher {
    subscriber: Subscriber,
    began: Instant,
    appends: watch::Receiver<u64>,
    after: Option<Position>,
    before: Option<Position>,
    /// Whether the next batch must include the headers and the title.
    is_first: bool,
    /// Whether the next join point must come with the HLS timeline.
    is_timeline_due: bool,
    has_skipped: bool,
    compact: Option<Compact>,
    /// The unsent batches of the last read. A read produces one batch per epoch.
    queued: VecDeque<FrameBatch>,
}

impl Publisher {
    /// Finds the position at which the subscription starts. May wait until this node has fetched the older frames that
    /// it lacks, or until the origin starts a merge epoch (an epoch that depends on no earlier frame).
    pub(super) async fn start(
        ctx: &Context,
        subscriber: Subscriber,
        request: &SubscribeRequest,
    ) -> Result<Self, Status> {
        let began = Instant::now();
        let (live, after) = (subscriber.live(), request.after.map(position_from_wire));
        let edge = if request.may_skip { live_edge(ctx, live, after, request.is_heard).await } else { None };
        let needs_history = edge.is_none() && !request.is_tail && after < live.with_log(MountLog::oldest);
        if needs_history
            && !live.copying().wait_for_history(ctx.deadline(live).timeout()).await
            && (after.is_some() || request.before.is_some())
        {
            return Err(Status::out_of_range("this node is still fetching the older frames"));
        }
        let after = match after.zip(request.lead_us) {
            _ if edge.is_some() => edge,
            Some(end) => Some(fork::resume_after(ctx, live, end, request).await?),
            None => after,
        };
        Ok(Self {
            began,
            appends: live.appends(),
            after,
            before: request.before.map(position_from_wire),
            is_first: true,
            is_timeline_due: false,
            has_skipped: edge.is_some(),
            compact: request.is_compact.then(Compact::default),
            queued: VecDeque::new(),
            subscriber,
        })
    }

    /// Waits for the next batch. Returns `None` at the end of the requested range.
    pub(super) async fn next(&mut self) -> Result<Option<FrameBatch>, Status> {
        loop {
            if let Some(batch) = self.queued.pop_front() {
                return Ok(Some(match &mut self.compact {
                    Some(compact) => compact.pack(batch),
                    None => batch,
                }));
            }
            self.appends.mark_unchanged();
            self.read().map_err(|error| Status::out_of_range(error.to_string()))?;
            if self.queued.is_empty() && (self.before.is_some() || self.appends.changed().await.is_err()) {
                return Ok(None);
            }
        }
    }

    fn read(&mut self) -> Result<(), LogError> {
        let live = self.subscriber.live();
        // Hold one lock throughout, so that the frames' headers and marks cannot be evicted before they are read.
        live.with_log(|log| {
            let mut frames = match log.after(self.after, BATCH_BYTES) {
                // The position was evicted. The subscriber detects the gap.
                Err(LogError::Evicted { .. }) => {
                    log.after(restart_after(log).filter(|_| self.before.is_none()), BATCH_BYTES)
                }
                other => other,
            }?;
            frames.truncate(RUN_FRAMES_MAX);
            frames.retain(|frame| self.before.is_none_or(|before| frame.position < before));
            for frames in frames.chunk_by(|a, b| a.position.epoch == b.position.epoch) {
                // This log may have a break here, after which the subscriber needs the headers and the title again.
                self.is_first |= frames.first().map(|frame| frame.position.before()) != self.after;
                self.after = frames.last().map(|frame| frame.position);
                self.is_timeline_due |= self.is_first;
                let join = self.is_timeline_due.then(|| frames.iter().find(|it| it.kind == FrameKind::Join)).flatten();
                self.is_timeline_due &= join.is_none();
                let unsent_us = frames.last().map_or(0, |frame| log.audio_us_after(frame.position));
                self.queued.push_back(FrameBatch {
                    // A log that has only headers has no clock yet. Its audio will start on time.
                    lead_us: Some(live.playout().lead_us().unwrap_or(0) - unsent_us),
                    elapsed_ms: Some(millis(self.began.elapsed())),
                    timeline: join.and_then(|frame| log.timeline_at(frame.position)).map(mark_to_wire),
                    has_skipped: std::mem::take(&mut self.has_skipped),
                    ..batch(log, frames, std::mem::take(&mut self.is_first))
                });
            }
            Ok(())
        })?;
        if !self.queued.is_empty() {
            let end = live.known_end().map(position_to_wire);
            self.queued.iter_mut().for_each(|batch| batch.end = end);
        }
        Ok(())
    }
}

/// The new position of a subscriber whose position has left the log; `None` for the oldest frame. A stream with a high
/// bit rate restarts at its newest join point, because a link that was too slow for it would never catch up.
fn restart_after(log: &MountLog) -> Option<Position> {
    let first = is_high_rate(log.bitrate_bits_per_s()).then(|| log.join_point(0))??.first;
    (Some(first) > log.oldest()).then(|| first.before())
}

/// The position that is one burst length before the newest audio. `None` if starting there would skip too little audio
/// to be worthwhile.
async fn live_edge(ctx: &Context, live: &LiveMount, after: Option<Position>, is_heard: bool) -> Option<Position> {
    let mut appends = live.appends();
    // Wait for the first frame, because this node may itself have just begun to copy the mount.
    while live.newest().is_none() {
        appends.changed().await.ok()?;
    }
    let buffer = ctx.player_buffer(live);
    let burst = BURST_MARGIN + buffer.frame + if is_heard { buffer.max } else { buffer.min };
    live.with_log(|log| {
        let first = log.join_point(micros(burst).unsigned_abs())?.first;
        let skips = match after {
            None => {
                log.frames().find(|it| it.kind == FrameKind::Join)?.position < first || live.copying().lacks_history()
            }
            Some(after) => {
                after < first.before() && (!log.contains(after) || log.audio_us_after(after) > micros(BACKLOG_MAX))
            }
        };
        skips.then(|| first.before())
    })
}

/// Builds a batch from frames of one epoch.
fn batch(log: &MountLog, frames: &[Frame], is_first: bool) -> FrameBatch {
    let position = |frame: Option<&Frame>| frame.map(|frame| frame.position).unwrap_or_default();
    let (first, last) = (position(frames.first()), position(frames.last()));
    FrameBatch {
        header: is_first.then(|| log.header_for(first)).flatten().filter(|it| it.position != first).map(to_wire),
        title: is_first
            .then(|| log.title_before(first).or_else(|| log.title()))
            .flatten()
            .map(|title| title_to_wire(&title)),
        progress: log.progress_between(first, last).into_iter().map(progress_to_wire).collect(),
        marks: log.marks().filter(|mark| (first..=last).contains(&mark.frame)).cloned().map(mark_to_wire).collect(),
        frames: frames.iter().cloned().map(to_wire).collect(),
        ..log.epoch_start(first.epoch).map(epoch_to_wire).unwrap_or_default()
    }
}
