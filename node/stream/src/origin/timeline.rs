//! Where a mount's timeline for HLS begins, when no node remembers one or the mount was off the air.

use std::time::Duration;

use autoradio_media::{FLICKS_PER_S, hls::Segmenter};
use autoradio_placement::fallback;

use crate::{context::Context, logs::LiveMount};

/// 2026-01-01, from which timelines count: the numbers of segments fit the 31 bits of the oldest players for 270 years.
const YEAR_ONE_S: u64 = 1_767_225_600;
/// As long as players' buffers last.
const OFF_AIR_MIN: Duration = Duration::from_secs(15);

/// For the frames that follow what the log has. A new timeline begins by the clock, so that no segment's number comes twice; that of a
/// transcoding mount at its source's open segment, which is about what it is made of first, so that players can change between them.
pub(super) fn segmenter(ctx: &Context, live: &LiveMount, content_type: &str) -> Segmenter {
    let of_source = || {
        let source = ctx.on_air.get(&ctx.raft.catalog().mounts.get(live.name())?.transcode.as_ref()?.source)?;
        source.with_log(|log| log.marks().next_back().map(|mark| mark.start_flicks / FLICKS_PER_S))
    };
    let by_clock = || (ctx.peers.keyring().time().now_ms() / 1_000).saturating_sub(YEAR_ONE_S);
    let start_s = of_source().unwrap_or_else(by_clock);
    // Players that waited have been refused by then. Until then they go on as if no time had passed.
    let was_off_air = live
        .silent_for()
        .zip(fallback::hold(&ctx.view.now(), live.name()))
        .is_some_and(|(silent, hold)| silent > hold.max(OFF_AIR_MIN));
    live.with_log(|log| Segmenter::new(log, content_type, start_s, was_off_air))
}
