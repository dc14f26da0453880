//! Rejoins logs that have forked, as after a partition (`docs/continuity.md`).

use std::time::Duration;

use autoradio_media::{
    Container, EpochStart, Frame, MountLog, Position,
    playout::{lacked_after_fork, micros},
};
use tokio::time::timeout;

use crate::onair::LiveMount;

/// How long a subscriber waits for a merge epoch: a claim, and one Ogg page.
const MERGE_TIMEOUT: Duration = Duration::from_secs(3);

/// The position after which a subscriber is sent frames. That is its own newest, unless it has played another programme since
/// the logs forked: it must not be sent the audio of that time as well.
pub(super) async fn resume_after(live: &LiveMount, after: Position, subscriber_lead_us: i64) -> Position {
    let lacked = |log: &MountLog, from: Position| {
        lacked_after_fork(log.audio_us_after(from), live.lead_us()?, subscriber_lead_us)
    };
    let (lacked_time, merge) =
        live.with_log(|log| (lacked(log, after).filter(|_| !log.contains(after)), log.merge_point()));
    let Some(lacked_time) = lacked_time else { return after };
    if let Some(recent) = merge.map(Position::before).filter(|from| live.with_log(|log| lacked(log, *from).is_none())) {
        return recent.max(after);
    }
    if live.source().is_some() {
        live.set_needs_merge(true);
        if let Ok(Some(first)) = timeout(MERGE_TIMEOUT, next_merge_point(live, merge)).await {
            return first.before().max(after);
        }
    }
    let first = live.with_log(|log| log.join_point(micros(lacked_time).unsigned_abs()));
    first.map_or(after, |point| point.first.before().max(after))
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

/// Whether this log cannot take a batch, because its frames need headers that this log has replaced by others since the fork.
pub(super) fn has_other_headers(log: &MountLog, start: &EpochStart, needed: Option<&Frame>) -> bool {
    let (Some(newest), Some(needed)) = (log.newest(), needed) else { return false };
    let begins_chain = start.continues.is_none() && Container::of_mime(&start.content_type) == Container::Ogg;
    !begins_chain && needed.position <= newest && log.header_for(newest).is_none_or(|own| own.data != needed.data)
}
