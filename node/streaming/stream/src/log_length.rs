//! Shortens the logs of mounts whose older audio no feature can need soon.

use std::{collections::BTreeSet, time::Duration};

use autoradio_machine::Mount;
use autoradio_media::{SHORT_LOG_US, playout::PlayerBuffer};
use autoradio_runtime::aligned;
use tokio_util::sync::CancellationToken;

use crate::{context::Context, logs::LatencyProfile};

/// A log grows only in real time, so this delay matters little.
const REVIEW_INTERVAL: Duration = Duration::from_secs(4);
/// How much longer than a player's buffer the log must be, because a burst ends at the last chunk.
const BUFFER_MARGIN: Duration = Duration::from_secs(2);

/// Runs until `stop` is cancelled.
pub(crate) async fn run(ctx: &Context, stop: CancellationToken) {
    while stop.run_until_cancelled(aligned::sleep(REVIEW_INTERVAL)).await.is_some() {
        let view = ctx.view.now();
        // An HLS player may fail over to any node, and expects the whole playlist there.
        let loads = view.loads.values().flat_map(|report| &report.load.mounts);
        let with_hls: BTreeSet<_> = loads.filter(|(_, log)| log.has_hls_players).map(|(name, _)| name).collect();
        for live in ctx.logs.all() {
            let Some(mount) = view.catalog.mounts.get(live.name()) else { continue };
            // Video segments are longer, and most viewers use HLS.
            let is_needed = with_hls.contains(live.name())
                || live.is_video(&view)
                || needs_long_log(mount, live.player_buffer(Some(mount)));
            live.set_short_log(!is_needed);
        }
    }
}

fn needs_long_log(mount: &Mount, buffer: PlayerBuffer) -> bool {
    let longest_buffer = buffer.max.max(LatencyProfile::of(Some(mount)).player_delay) + buffer.frame;
    // A recorder catches up from the log after a stall.
    let is_recorded = mount.record_s.is_some() || mount.rewind_s.is_some() || !mount.shows.is_empty();
    // A relay that reconnects looks for the upstream's burst in the log.
    is_recorded || mount.relay.is_some() || longest_buffer + BUFFER_MARGIN > Duration::from_micros(SHORT_LOG_US)
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Latency;

    use super::*;
    use crate::logs::LiveMount;

    #[test]
    fn large_buffers_and_recordings_need_the_long_log() {
        let needs = |mount: Mount| needs_long_log(&mount, LiveMount::default_buffer(&mount));
        assert!(!needs(Mount::default()));
        assert!(!needs(Mount { latency: Some(Latency::Low), burst_ms: Some(15_000), ..Mount::default() }));
        assert!(needs(Mount { latency: Some(Latency::Safe), ..Mount::default() }));
        assert!(needs(Mount { burst_ms: Some(20_000), ..Mount::default() }));
        assert!(needs(Mount { rewind_s: Some(60), ..Mount::default() }));
    }
}
