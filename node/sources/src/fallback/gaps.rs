//! Fills a gap in a mount's log from the mount's fallbacks.

use std::time::Duration;

use autoradio_machine::Fallback;
use autoradio_media::{
    Cut, Format, Silence,
    playout::{DEFICIT_MIN_US, TOLERANCE_US, duration},
};
use autoradio_placement::{deadline::CHECK_INTERVAL, failover::fallback::has_ready_source};
use autoradio_stream::{GapFiller, logs::LiveMount};
use tokio::time::timeout;

use super::feed::{Choice, FeedItem, Wait};
use crate::Context;

/// A gap shorter than this is filled with silence, because a pause is less noticeable than a fragment of a song.
/// Playlists wait as long for a source that has disconnected.
pub(super) const PAUSE_MAX: Duration = Duration::from_secs(3);
/// The timeout for replicating a fallback's log to this node. The source's frames wait meanwhile.
const COPY_TIMEOUT: Duration = Duration::from_millis(200);

/// The [`GapFiller`] that takes audio from the mount's fallbacks.
pub struct FallbackFiller(pub Context);

#[async_trait::async_trait]
impl GapFiller for FallbackFiller {
    async fn fill(&self, live: &LiveMount, gap: Duration) -> Vec<Cut> {
        let ctx = &self.0;
        let Some(mount) = ctx.raft.catalog().mounts.get(live.name()).cloned() else { return Vec::new() };
        if !mount.has_stand_in() && !has_ready_source(&ctx.view.now(), live.name()) {
            return Vec::new();
        }
        let silence = silence(live, gap);
        let has_video = || live.with_log(Format::of).is_some_and(|format| format.picture_size().is_some());
        // A fallback's picture would only flash. The playout clock remembers such gaps until they add up to a deficit.
        if (gap < PAUSE_MAX && !silence.is_empty()) || (gap < duration(DEFICIT_MIN_US) && has_video()) {
            return silence;
        }
        // Playout advances only while it is on air, so every gap would get the same fragment.
        let choice = Choice::best(ctx, live, &mount, Wait::Briefly(COPY_TIMEOUT)).await;
        let Some(Choice { mut feed, .. }) = choice.filter(|it| it.is_compatible && it.fallback != Fallback::Playout)
        else {
            return silence;
        };
        if timeout(CHECK_INTERVAL, feed.seek(live, gap)).await.is_err() {
            tracing::debug!(mount = %live.name(), "seeking in the fallback's file takes too long; filling the gap from its start");
        }
        let (mut cuts, mut left) = (Vec::new(), gap);
        while left >= duration(TOLERANCE_US / 2)
            && let Some(items) = feed.take(left).filter(|items| items.iter().any(|item| !item.length().is_zero()))
        {
            left = left.saturating_sub(items.iter().map(FeedItem::length).sum());
            cuts.extend(
                items.into_iter().filter_map(|item| if let FeedItem::Cut(cut) = item { Some(cut) } else { None }),
            );
        }
        // If the fallback has too little audio for the whole gap, the rest is later detected as missing audio and
        // filled then.
        if cuts.is_empty() { silence } else { cuts }
    }
}

/// Generates silence in the log's format. The result is empty if the codec is not supported.
pub(super) fn silence(live: &LiveMount, length: Duration) -> Vec<Cut> {
    live.with_log(Silence::after).map(|mut silence| silence.next(length)).unwrap_or_default()
}
