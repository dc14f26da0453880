//! Finds a mount's settings, even if the mount was just created through another node.

use std::{sync::Arc, time::Duration};

use autoradio_machine::{Mount, MountName};
use tokio::time::timeout;

use crate::Context;

/// How long to wait for changes that were just committed through another node.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

impl Context {
    /// Returns the mount's settings. If this node does not know the mount, it first catches up with the leader.
    pub async fn find_mount(&self, name: &MountName) -> Option<Arc<Mount>> {
        let known = || self.raft.with_catalog(|catalog| catalog.mounts.get(name).cloned());
        if let Some(mount) = known() {
            return Some(mount);
        }
        self.catch_up().await;
        known()
    }

    /// Waits briefly for this node to apply all committed changes. Without a majority, the node keeps its last known
    /// state.
    pub async fn catch_up(&self) {
        if !self.logs.isolation().is_isolated() {
            let _caught_up = timeout(self.peers.consensus_timeout(CATCH_UP_TIMEOUT), self.raft.barrier()).await;
        }
    }
}
