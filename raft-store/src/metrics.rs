//! Access to openraft's metrics without holding the channel's guard, like `autoradio_runtime::watched`.

use openraft::{async_runtime::WatchReceiver, metrics::RaftServerMetrics, type_config::alias::WatchReceiverOf};

use crate::{
    ConsensusError,
    rounds::stopped,
    types::{Metrics, Raft, TypeConfig},
};

/// A subscription to openraft's metrics.
pub(crate) struct MetricsWatch(WatchReceiverOf<TypeConfig, Metrics>);

/// A subscription to changes of the role, the vote, the leader and the membership.
pub(crate) struct RoleWatch(WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>);

impl RoleWatch {
    pub(crate) fn of(raft: &Raft) -> Self {
        Self(raft.server_metrics())
    }

    /// Waits for a change since the previous call, or for the end of openraft's task.
    pub(crate) async fn changed(&mut self) {
        let _ended = self.0.changed().await;
    }
}

impl MetricsWatch {
    pub(crate) fn of(raft: &Raft) -> Self {
        Self(raft.metrics())
    }

    /// Calls `f` with the metrics. `f` must be quick and must not use any channel or lock.
    pub(crate) fn with_value<R>(&self, f: impl FnOnce(&Metrics) -> R) -> R {
        f(&self.0.borrow_watched())
    }

    /// Returns the metrics and marks them as seen, so that `changed` waits for the next ones.
    pub(crate) fn latest(&mut self) -> Metrics {
        self.0.borrow_and_update().clone()
    }

    /// Waits for new metrics. Fails if openraft's task has ended.
    pub(crate) async fn changed(&mut self) -> Result<(), ConsensusError> {
        self.0.changed().await.map_err(stopped)
    }
}
