//! Finds a mount's settings, even if the mount was just created through another node.

use std::{sync::Arc, time::Duration};

use autoradio_machine::{Mount, MountName};
use tokio::time::timeout;

use crate::Context;

/// How long to wait for changes that were just committed through another node.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

impl Context {
    /// The mount's settings in this node's catalog, which may be behind the leader's.
    pub(crate) fn known_mount(&self, name: &MountName) -> Option<Arc<Mount>> {
        self.raft.with_catalog(|catalog| catalog.mounts.get(name).cloned())
    }

    /// Returns the mount's settings. If this node does not know the mount, it first catches up with the leader.
    pub async fn find_mount(&self, name: &MountName) -> Option<Arc<Mount>> {
        if let Some(mount) = self.known_mount(name) {
            return Some(mount);
        }
        self.catch_up().await;
        self.known_mount(name)
    }

    /// Waits briefly for this node to apply all committed changes. Without a majority, the node keeps its last known
    /// state.
    pub async fn catch_up(&self) {
        if !self.logs.isolation().is_isolated() {
            let _caught_up = timeout(self.peers.consensus_timeout(CATCH_UP_TIMEOUT), self.raft.barrier()).await;
        }
    }
}
