//! Rejoins logs that have forked, as after a partition (`docs/architecture/continuity.md`).

use std::time::Duration;

use autoradio_machine::FALLBACK_PRIORITY;
use autoradio_media::{
    Container, EpochKind, EpochSource, EpochStart, Frame, MountLog, Position, Silence, Splicer,
    playout::{micros, missing_after_fork},
};
use autoradio_placement::{epoch, fallback::has_waiting_source};
use tokio::time::{Instant, timeout};

use crate::{context::Context, logs::LiveMount};

/// How long a subscriber with a diverged log waits for the merge epoch that reunites the logs. The timeout allows for
/// claiming the mount and filling one Ogg page.
const MERGE_TIMEOUT: Duration = Duration::from_secs(3);

/// Finds the position from which to resume sending frames to a subscriber, and waits until this log has audio that the
/// subscriber lacks.
///
/// Normally sending resumes after the subscriber's newest frame. If the logs have diverged and the subscriber has since
/// played other audio, this log's audio for that period is skipped.
pub(super) async fn resume_after(live: &LiveMount, after: Position, subscriber_lead_us: i64) -> Position {
    let (began, mut appends) = (Instant::now(), live.appends());
    let subscriber_lead_us = || subscriber_lead_us.saturating_sub(micros(began.elapsed()));
    let missing = |log: &MountLog, from: Position| {
        missing_after_fork(log.audio_us_after(from), live.lead_us()?, subscriber_lead_us())
    };
    if live.source().is_some_and(|source| (1..after.epoch).contains(&source.epoch)) {
        // The subscriber has a newer epoch and would reject this source's frames, so request a merge epoch above it.
        live.note_epoch(after.epoch);
        live.set_needs_merge(true);
    }
    let missing_time = loop {
        appends.mark_unchanged();
        match live.with_log(|log| (log.contains(after), log.newest() > Some(after), missing(log, after))) {
            (true, ..) | (false, true, None) => return after,
            (false, true, Some(time)) if live.lead_us() >= Some(subscriber_lead_us()) => break time,
            _ if appends.changed().await.is_err() => return after,
            _ => {}
        }
    };
    let merge = live.with_log(MountLog::merge_point);
    if let Some(recent) = merge.map(Position::before).filter(|from| live.with_log(|log| missing(log, *from).is_none()))
    {
        return recent.max(after);
    }
    if let Some(source) = live.source() {
        // Share a merge epoch that has just begun for another subscriber. A second one would end its Ogg chain after one
        // page, and ffmpeg gives such a chain wrong time stamps.
        let has_just_begun = |log: &MountLog| {
            log.epoch_start(source.epoch).is_some_and(|start| start.continues.is_none())
                && log.newest().is_none_or(|newest| newest.epoch < source.epoch)
        };
        if !live.with_log(has_just_begun) {
            live.set_needs_merge(true);
        }
        if let Ok(Some(first)) = timeout(MERGE_TIMEOUT, next_merge_point(live, merge)).await {
            return first.before().max(after);
        }
    }
    live.with_log(|log| skip_to_last(log, after, missing_time))
}

/// Like [`resume_after`], but returns at once, because the subscriber is a new origin and cannot wait.
pub(super) fn tail_after(live: &LiveMount, after: Position, subscriber_lead_us: i64) -> Position {
    live.with_log(|log| {
        let missing = live
            .lead_us()
            .and_then(|lead_us| missing_after_fork(log.audio_us_after(after), lead_us, subscriber_lead_us));
        missing.filter(|_| !log.contains(after)).map_or(after, |time| skip_to_last(log, after, time))
    })
}

/// The position that lies `time` before the end of the log, measured in play time. It is never earlier than `after`.
fn skip_to_last(log: &MountLog, after: Position, time: Duration) -> Position {
    log.join_point(micros(time).unsigned_abs()).map_or(after, |point| point.first.before().max(after))
}

async fn next_merge_point(live: &LiveMount, known: Option<Position>) -> Option<Position> {
    let mut appends = live.appends();
    loop {
        match live.with_log(MountLog::merge_point) {
            found if found > known => return found,
            _ => appends.changed().await.ok()?,
        }
    }
}

/// Whether the log has forked: a batch that begins with `first` does not follow on from the log's last frame.
pub(super) fn has_forked(log: &MountLog, start: &EpochStart, first: Position) -> bool {
    log.newest().is_some_and(|newest| newest.epoch < first.epoch && (first.seq > 0 || start.continues != Some(newest)))
}

/// Whether a batch is unusable because its frames need headers that this log has replaced since the fork.
pub(super) fn has_other_headers(log: &MountLog, start: &EpochStart, needed: Option<&Frame>) -> bool {
    let (Some(newest), Some(needed)) = (log.newest(), needed) else { return false };
    let begins_chain = start.continues.is_none() && Container::of_mime(&start.content_type) == Container::Ogg;
    !begins_chain && needed.position <= newest && log.header_for(newest).is_none_or(|own| own.data != needed.data)
}

/// After a network partition ends, inserts silence to fill the gap between the end of this log and the `next` epoch.
/// That epoch was created on the other side of the partition, and begins at the playout lead `start_lead_us`. The gap
/// affects only this node's listeners, so this node chooses the epoch for the silence itself.
pub(super) fn fill_shortfall(ctx: &Context, live: &LiveMount, next: &EpochStart, start_lead_us: i64) -> Option<()> {
    let (view, name) = (ctx.view.now(), live.name());
    let mount =
        view.catalog.mounts.get(name).filter(|mount| !mount.fallback.is_empty() || has_waiting_source(&view, name))?;
    // Only a merge epoch may follow frames that its origin has never seen.
    let may_fill =
        next.continues.is_none() && ctx.logs.has_listeners(name) && !live.is_stale() && live.source().is_none();
    let gap = live.shortfall_before_merge(start_lead_us, mount).filter(|_| may_fill)?;
    let epoch =
        epoch::between(live.highest_epoch(), next.epoch, epoch::tag(view.catalog.members.keys().copied(), view.me))?;
    let (start, frames) = live.with_log(|log| {
        let content_type = &log.newest_epoch()?.content_type;
        let mut splicer = Splicer::new(epoch, content_type, log);
        let frames: Vec<_> = Silence::after(log)?.next(gap).into_iter().flat_map(|cut| splicer.push(cut)).collect();
        let (kind, node) = (EpochKind::Silence, Some(view.me));
        let source = EpochSource { kind, node, priority: FALLBACK_PRIORITY, ..EpochSource::default() };
        Some((log.next_epoch(epoch, content_type, source, false), frames))
    })?;
    live.note_epoch(epoch);
    live.limit_deficit(Some(mount));
    match live.begin_epoch(start).and_then(|()| live.append(frames, None)) {
        Ok(()) => {
            tracing::info!(mount = %name, gap_ms = gap.as_millis(), "filling a gap with silence after a network partition")
        }
        Err(error) => {
            tracing::debug!(mount = %name, %error, "cannot fill a gap with silence after a network partition")
        }
    }
    Some(())
}
