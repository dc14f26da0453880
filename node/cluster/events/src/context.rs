//! The handles and settings that the event and webhook tasks use.

use std::sync::Arc;

use autoradio_cluster::{raft::RaftHandle, view::ViewHandle};
use autoradio_runtime::supervisor::Supervisor;
use tokio_util::task::TaskTracker;

use crate::{Metrics, Reporter};

/// The handles shared by the event and webhook tasks. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// The replicated state, and the handle that changes it.
    pub raft: RaftHandle,
    /// The current view of the cluster.
    pub view: ViewHandle,
    /// Receives events and access log entries.
    pub reporter: Arc<Reporter>,
    /// The metrics of this crate.
    pub metrics: Arc<Metrics>,
    /// Tracks short-lived tasks.
    pub tasks: TaskTracker,
    /// Restarts tasks that must run for as long as the node does.
    pub supervisor: Supervisor,
}
