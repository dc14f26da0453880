//! What the other nodes know of a mount. The front asks, the fabric answers; they meet here.

use std::{sync::Arc, time::Duration};

use autoradio_machine::NodeId;
use autoradio_policy::takeover::HolderAnswer;

use super::LiveMount;

/// What the other nodes know of a mount. Each call has its own time limit.
#[async_trait::async_trait]
pub trait Elsewhere: Send + Sync + 'static {
    /// Asks the holder of a mount's claim about its source.
    async fn ask_holder(&self, node: NodeId, live: &LiveMount) -> HolderAnswer;
    /// Ends former epochs for a claim (its epoch and priority), and fetches their frames that another node has and this one lacks. `gone` is a
    /// node that may well be dead, and how long it is waited for.
    async fn fetch_tail(&self, live: &Arc<LiveMount>, claim: (u64, i32), gone: Option<(NodeId, Duration)>);
}
