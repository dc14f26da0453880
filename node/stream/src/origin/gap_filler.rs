//! The audio with which a source's gaps are filled. Fallbacks provide it; they depend on this module, not the reverse.

use std::time::Duration;

use autoradio_media::Cut;

use crate::logs::LiveMount;

/// Provides audio for a gap in a source's stream.
#[async_trait::async_trait]
pub trait GapFiller: Send + Sync + 'static {
    /// About `gap` of audio that all of the mount's players can decode, with its headers. Empty if the mount has neither a
    /// fallback nor a waiting source, or nothing fits. Returns within a fraction of a second.
    async fn fill(&self, live: &LiveMount, gap: Duration) -> Vec<Cut>;
}
