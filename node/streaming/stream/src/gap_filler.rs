//! The interface for filling gaps in a mount's audio. The fallback code implements it, so this crate does not depend
//! on fallbacks.

use std::time::Duration;

use autoradio_media::Cut;

use crate::logs::LiveMount;

/// Provides audio for a gap in a mount's log.
#[async_trait::async_trait]
pub trait GapFiller: Send + Sync + 'static {
    /// Returns about `gap` of audio that all of the mount's players can decode, with its headers. The result is empty
    /// if the mount has neither a fallback nor a waiting source, or if their formats are incompatible. Returns within a
    /// fraction of a second.
    async fn fill(&self, live: &LiveMount, gap: Duration) -> Vec<Cut>;
}
