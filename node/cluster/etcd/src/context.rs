//! The configuration and state shared by the etcd services.

use std::{path::PathBuf, sync::Arc};

use autoradio_cluster::{raft::RaftHandle, view::ViewHandle};
use autoradio_machine::NodeId;
use autoradio_runtime::uptime::Lifecycle;
use futures_util::future::BoxFuture;
use prometheus_client::metrics::counter::Counter;
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tonic::Status;

use crate::WatchHub;

/// The node options that the etcd services use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The node's name.
    pub name: String,
    /// The node's data folder. Nightly snapshots go into a subfolder.
    pub data_dir: PathBuf,
    /// etcd's `--quota-backend-bytes`; `u64::MAX` for none.
    pub quota_bytes: u64,
    /// How many nightly snapshots to keep. 0 disables them.
    pub nightly_snapshots: u32,
}

/// Prepares the removal of a node. It fails if some of the node's data has no other copy.
pub type ReleaseData = Arc<dyn Fn(NodeId) -> BoxFuture<'static, Result<(), Status>> + Send + Sync>;

/// Request extension for a caller who has no rights without a login. They can log in even while auth is disabled.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NeedsLogin;

/// The state shared by the etcd services. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// The node's options.
    pub config: Arc<Config>,
    /// Reads and changes the replicated state.
    pub raft: RaftHandle,
    /// The cluster as this node sees it now.
    pub view: ViewHandle,
    /// Delivers applied events to watches.
    pub watch_hub: Arc<WatchHub>,
    /// The node's start time and readiness.
    pub life: Lifecycle,
    /// The number of leader changes that this node has seen.
    pub leaders_seen_total: Counter,
    /// Checks that the removal of a node loses no data outside Raft.
    pub release_data: ReleaseData,
    /// Cancelled when the node stops.
    pub stop: CancellationToken,
    /// Owns the services' tasks.
    pub tasks: TaskTracker,
}
