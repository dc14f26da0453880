//! The timer of a periodic task that has work only in some configurations.

use std::time::Duration;

use autoradio_machine::Catalog;
use autoradio_runtime::aligned;
use tokio::sync::watch;

use super::RaftHandle;

/// Polls while its task has work, and otherwise waits for a change of the mounts, members, bans or settings.
pub struct CatalogPoll {
    catalog: watch::Receiver<Catalog>,
    period: Duration,
}

impl CatalogPoll {
    #[must_use]
    pub fn new(raft: &RaftHandle, period: Duration) -> Self {
        Self { catalog: raft.watch_catalog(), period }
    }

    /// Waits for the task's next turn. Turns are at least the period apart, however often the catalog changes.
    pub async fn next(&mut self, has_work: bool) {
        // The channel closes only when the node stops, and the task then polls until it is stopped too.
        if !has_work {
            let _closed = self.catalog.changed().await;
        }
        aligned::sleep(self.period).await;
        self.catalog.mark_unchanged();
    }
}
