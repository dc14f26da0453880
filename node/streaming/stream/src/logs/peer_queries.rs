//! The interface through which an origin queries other nodes about a mount. Replication implements it.

use std::sync::Arc;

use autoradio_machine::{NodeId, Origin};
use autoradio_placement::takeover::HolderResponse;

use super::LiveMount;

/// Whether a new origin has all frames that the reachable nodes have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tail {
    /// No reachable node has further frames, apart from a fork at the former holder. For a sender, only its own
    /// frames count.
    Complete,
    /// Another node has frames that could not be fetched in time.
    Incomplete,
}

/// Queries to other nodes about a mount. Each call has its own timeout.
#[async_trait::async_trait]
pub trait PeerQueries: Send + Sync + 'static {
    /// Asks the holder of a mount's claim about its source.
    async fn query_holder(&self, node: NodeId, live: &LiveMount) -> HolderResponse;
    /// Makes the other nodes reject frames of earlier epochs, and fetches any such frames that this node lacks. `claim`
    /// is the new claim's epoch and source. `former` is the previous holder, which may be dead.
    async fn fetch_tail(&self, live: &Arc<LiveMount>, claim: (u64, &Origin), former: Option<NodeId>) -> Tail;
}
