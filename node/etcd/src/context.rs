//! What the services share.

use std::{path::PathBuf, sync::Arc};

use autoradio_cluster::{raft::RaftHandle, view::ViewHandle};
use autoradio_process::uptime::Life;
use prometheus_client::metrics::counter::Counter;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::WatchHub;

/// What the services were told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The node's name.
    pub name: String,
    /// The node's folder, in which each night's snapshots have one.
    pub data_dir: PathBuf,
    /// etcd's `--quota-backend-bytes`; `u64::MAX` for none.
    pub quota_bytes: u64,
    /// How many snapshots of former nights are kept; 0 for none.
    pub nightly_snapshots: u32,
}

/// What the services share. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// What they were told.
    pub config: Arc<Config>,
    /// The replicated state, and the way to change it.
    pub raft: RaftHandle,
    /// The cluster as this node sees it now.
    pub view: ViewHandle,
    /// Where watches hear of changes.
    pub watch_hub: Arc<WatchHub>,
    /// Since when the node runs.
    pub life: Life,
    /// Leaders that this node saw, one after the other.
    pub leaders_seen_total: Counter,
    /// Cancelled when the node stops.
    pub stop: CancellationToken,
    /// Owns the services' tasks.
    pub tasks: TaskTracker,
}
