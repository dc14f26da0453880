//! Chooses the start of a mount's HLS timeline. This is needed when no node has a timeline yet, or after the mount was
//! off the air.

use std::time::Duration;

use autoradio_media::{
    FLICKS_PER_S, MountLog,
    hls::{SegmentLength, Segmenter},
};
use autoradio_placement::failover::{fallback, senders::should_sender_leave};

use crate::{
    context::Context,
    isolation_monitor::dry_after,
    logs::{LatencyProfile, LiveMount},
};

/// The start of all HLS timelines: 2026-01-01 as Unix time. The oldest players limit segment numbers to 31 bits, which
/// lasts for over 130 years from this date, even with short segments.
const TIMELINE_BASE_S: u64 = 1_767_225_600;
/// The shortest interruption after which a mount counts as off air. Players' buffers last about this long.
const OFF_AIR_MIN: Duration = Duration::from_secs(15);

/// Creates the segmenter for the frames that follow the log's end. A new timeline starts at the wall-clock time, so
/// that no segment number is repeated. A transcoded mount's timeline starts at the open segment of its input mount,
/// which holds about the same audio, so that players can switch between the two.
pub(super) fn segmenter(ctx: &Context, live: &LiveMount, content_type: &str) -> Segmenter {
    let of_source = || {
        let source = ctx.logs.get(&ctx.raft.catalog().mounts.get(live.name())?.transcode.as_ref()?.source)?;
        source.with_log(|log| log.marks().next_back().map(|mark| mark.start_flicks / FLICKS_PER_S))
    };
    let by_clock = || (ctx.clock.now_ms() / 1_000).saturating_sub(TIMELINE_BASE_S);
    let start_s = of_source().unwrap_or_else(by_clock);
    // The timeline restarts only after the hold time, when waiting players have been disconnected. After a shorter
    // outage, players continue as if no time had passed.
    let was_off_air = live
        .idle_for()
        .zip(fallback::hold(&ctx.view.now(), live.name()))
        .is_some_and(|(silent, hold)| silent > hold.max(OFF_AIR_MIN));
    let length = segment_length(ctx, live);
    live.with_log(|log| Segmenter::new(log, content_type, length, start_s, was_off_air))
}

/// How long other nodes have played on without this one. A new source moves the timeline on by that time, because it
/// would otherwise jump back on those nodes. `other_ms` is their timeline. A node that is cut off must estimate the
/// time, and does so only if it has disconnected its listeners for lack of audio.
pub(super) fn missed(ctx: &Context, live: &LiveMount, other_ms: Option<u64>) -> Option<Duration> {
    let (view, buffer) = (ctx.view.now(), ctx.player_buffer(live));
    if let Some(other_ms) = other_ms
        && let Some(own_ms) = live.with_log(MountLog::timeline_ms)
    {
        // The source or a fallback makes up the deficit.
        let deficit = live.playout().deficit().unwrap_or_default().min(buffer.max);
        let missed = Duration::from_millis(other_ms.saturating_sub(own_ms)).saturating_sub(deficit);
        return (missed >= buffer.stall_limit()).then_some(missed);
    }
    let has_no_stand_in = view.catalog.mounts.get(live.name()).is_some_and(|mount| !mount.has_stand_in());
    live.idle_for().filter(|idle| *idle >= dry_after(buffer) && has_no_stand_in && should_sender_leave(&view))
}

/// The segment length that the mount's settings select.
pub(super) fn segment_length(ctx: &Context, live: &LiveMount) -> SegmentLength {
    LatencyProfile::of(ctx.known_mount(live.name()).as_deref()).segment_length
}
