//! Keeps the mounts' buffers within `--buffer-memory`. The largest buffers of video mounts shrink first, and audio
//! mounts never shrink.

use std::{sync::Arc, time::Duration};

use autoradio_machine::MountName;
use autoradio_placement::deadline::REVIEW_INTERVAL;
use autoradio_runtime::{
    aligned,
    problems::{Problem, Scope},
};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::{
    context::Context,
    logs::{Floor, LiveMount},
};

/// How long the problem stays in the status after the last shrinking. Buffers grow in steps of one HLS segment.
const PROBLEM_TTL: Duration = Duration::from_secs(30);
/// Enough for every viewer: two of the longest segments in the log, and one segment more than players start with.
const PLAYABLE: Floor = Floor { log_us: 24_000_000, seals: 4, segments: 4 };
/// Enough for replication and for viewers that are already connected. HLS stalls.
const BARE: Floor = Floor { log_us: 3_000_000, seals: 2, segments: 1 };
/// The most video that a process hands to its successor. All listeners wait while the two processes copy it.
const HANDOVER_BYTES_MAX: usize = 64 << 20;
/// Each step lowers the size limit of the buffers by one part in this many.
const STEP_DIVISOR: usize = 16;

/// How far the buffers had to shrink.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Shortage {
    Mild,
    Severe,
}

/// Runs until `stop` is cancelled. The buffers can exceed the limit by what arrives between two reviews.
pub(crate) async fn run(ctx: &Context, stop: CancellationToken) {
    let limit = usize::try_from(u64::from(ctx.buffer_memory_mib) << 20).unwrap_or(usize::MAX);
    let gauge = |bytes: usize| i64::try_from(bytes).unwrap_or(i64::MAX);
    ctx.metrics.buffer_limit_bytes.set(gauge(limit));
    let mut shown: Option<(Shortage, Instant, Problem)> = None;
    while stop.run_until_cancelled(aligned::sleep(REVIEW_INTERVAL)).await.is_some() {
        shown.take_if(|(_, at, _)| at.elapsed() >= PROBLEM_TTL);
        let all = ctx.logs.all();
        let mut used = bytes_of(&all);
        if used > limit {
            let view = ctx.view.now();
            let (video, audio): (Vec<_>, Vec<_>) = all.iter().cloned().partition(|live| live.is_video(&view));
            if let Some(largest) = video.iter().max_by_key(|live| live.feeds().buffer_bytes().iter().sum::<usize>()) {
                let shortage = shrink(&video, limit.saturating_sub(bytes_of(&audio)));
                let raise =
                    || ctx.problems.raise(Scope::Node, &explain(shortage, ctx.buffer_memory_mib, largest.name()));
                match &mut shown {
                    Some((known, at, _)) if *known == shortage => *at = Instant::now(),
                    Some((known, ..)) if *known > shortage => {}
                    _ => shown = Some((shortage, Instant::now(), raise())),
                }
                used = bytes_of(&all);
            }
        }
        ctx.metrics.buffer_bytes.set(gauge(used));
    }
}

/// Drops the oldest video of mounts that are about to be handed over, so that copying it does not stall the listeners.
pub fn shrink_for_handover<'a>(mounts: impl IntoIterator<Item = &'a Arc<LiveMount>>) {
    let video: Vec<_> = mounts.into_iter().filter(|live| live.has_video_log()).cloned().collect();
    // The next process builds its HLS segments from the logs.
    video.iter().for_each(|live| live.feeds().forget_window());
    if bytes_of(&video) > HANDOVER_BYTES_MAX && shrink(&video, HANDOVER_BYTES_MAX) == Shortage::Severe {
        tracing::warn!(
            "too much video to hand over, so HLS viewers may stall; drain this node before the next restart"
        );
    }
}

fn bytes_of(mounts: &[Arc<LiveMount>]) -> usize {
    mounts.iter().flat_map(|live| live.feeds().buffer_bytes()).sum()
}

/// Lowers a common size limit for all buffers of `mounts` until their sum fits into `room`.
fn shrink(mounts: &[Arc<LiveMount>], room: usize) -> Shortage {
    for (floor, shortage) in [(PLAYABLE, Shortage::Mild), (BARE, Shortage::Severe)] {
        let mut bytes_max = mounts.iter().flat_map(|live| live.feeds().buffer_bytes()).max().unwrap_or(0);
        while bytes_max > 0 {
            bytes_max -= bytes_max.div_ceil(STEP_DIVISOR);
            mounts.iter().for_each(|live| live.feeds().shrink_buffers(bytes_max, floor));
            if bytes_of(mounts) <= room {
                return shortage;
            }
        }
    }
    Shortage::Severe
}

fn explain(shortage: Shortage, limit_mib: u32, largest: &MountName) -> String {
    let effect = match shortage {
        Shortage::Mild => "video mounts have shorter bursts and HLS playlists",
        Shortage::Severe => "video mounts keep too little for HLS and for new viewers",
    };
    format!(
        "the stream buffers have reached --buffer-memory ({limit_mib} MiB), so {effect}; raise --buffer-memory, or \
         lower the bit rate of {largest}"
    )
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Catalog;
    use autoradio_media::{EpochStart, Frame, FrameKind, Position};

    use super::*;
    use crate::logs::MountLogs;

    /// A mount with 48 frames of one second.
    fn mount(frame_bytes: usize) -> Arc<LiveMount> {
        let live = MountLogs::default().open(&MountName::parse("/tv").unwrap(), &Catalog::default());
        live.begin_epoch(EpochStart::new(1, "video/x-test", None)).unwrap();
        let frame = |seq| {
            let (position, data) = (Position { epoch: 1, seq }, vec![0; frame_bytes].into());
            Frame { position, kind: FrameKind::Join, duration_us: 1_000_000, data }
        };
        live.append((0..48).map(frame).collect(), None).unwrap();
        live
    }

    #[test]
    fn handover_takes_a_bounded_amount_of_video() {
        let mounts = [mount(750_000), mount(2_500_000)];
        shrink_for_handover(&mounts[..1]);
        assert_eq!(mounts[0].with_log(|log| log.frames().count()), 48);
        shrink_for_handover(&mounts);
        assert!((HANDOVER_BYTES_MAX / 2..=HANDOVER_BYTES_MAX).contains(&bytes_of(&mounts)));
    }

    #[test]
    fn largest_log_shrinks_first_and_all_stay_playable_while_they_can() {
        let mounts = [mount(100_000), mount(20_000)];
        let seconds = || mounts.each_ref().map(|live| live.with_log(|log| log.frames().count()));
        assert_eq!(shrink(&mounts, 4_500_000), Shortage::Mild);
        assert!(matches!(seconds(), [32..=35, 48]), "{:?}", seconds());
        assert_eq!(shrink(&mounts, 3_000_000), Shortage::Mild);
        assert!(matches!(seconds(), [24, 26..=29]), "{:?}", seconds());
        assert_eq!(shrink(&mounts, 2_000_000), Shortage::Severe);
        assert!(bytes_of(&mounts) <= 2_000_000);
        assert_eq!((shrink(&mounts, 0), seconds()), (Shortage::Severe, [3, 3]));
    }
}
