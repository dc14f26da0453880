//! What the other nodes know of a mount. The front asks, the fabric answers; they meet here.

use std::sync::Arc;

use autoradio_machine::NodeId;
use autoradio_placement::takeover::HolderAnswer;

use super::LiveMount;

/// Whether a new origin has all frames that the reachable nodes have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tail {
    /// Its log is the longest.
    Complete,
    /// Another node has frames that could not be fetched in time.
    Incomplete,
}

/// What the other nodes know of a mount. Each call has its own time limit.
#[async_trait::async_trait]
pub trait Elsewhere: Send + Sync + 'static {
    /// Asks the holder of a mount's claim about its source.
    async fn ask_holder(&self, node: NodeId, live: &LiveMount) -> HolderAnswer;
    /// Ends former epochs for a claim (its epoch and priority), and fetches their frames that another node has and this one lacks. `former` is
    /// the previous holder, which may well be dead.
    async fn fetch_tail(&self, live: &Arc<LiveMount>, claim: (u64, i32), former: Option<NodeId>) -> Tail;
}
