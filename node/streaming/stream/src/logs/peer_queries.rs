//! The interface through which an origin queries other nodes about a mount. Replication implements it.

use std::sync::Arc;

use autoradio_machine::{NodeId, Origin};
use autoradio_placement::takeover::HolderResponse;

use super::LiveMount;

/// The result of fetching the last frames of earlier epochs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tail {
    /// Whether no node has further frames, apart from a fork at the former holder. For a sender, only its own frames count.
    pub is_complete: bool,
    /// The latest time on the HLS timeline of a live log whose end this node lacks.
    pub timeline_ms: Option<u64>,
}

/// Queries to other nodes about a mount. Each call has its own timeout.
#[async_trait::async_trait]
pub trait PeerQueries: Send + Sync + 'static {
    /// Asks the holder of a mount's claim about its source.
    async fn query_holder(&self, node: NodeId, live: &LiveMount) -> HolderResponse;
    /// Makes the other nodes reject frames of earlier epochs, and fetches any such frames that this node lacks. `claim`
    /// is the new claim's epoch and source. `former` is the previous holder, which may be dead. `is_lossless` means
    /// that a sender resumes where the log ends.
    async fn fetch_tail(
        &self,
        live: &Arc<LiveMount>,
        claim: (u64, &Origin),
        former: Option<NodeId>,
        is_lossless: bool,
    ) -> Tail;
}
