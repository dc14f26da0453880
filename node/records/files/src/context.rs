//! The handles and metrics that a kind of files needs.

use std::path::PathBuf;

use autoradio_cluster::{peer::Peers, raft::RaftHandle, trust::ClusterTime, view::ViewHandle};
use autoradio_runtime::{problems::Problems, supervisor::Supervisor};
use prometheus_client::metrics::{counter::Counter, gauge::Gauge};

use crate::data::DeletionGuard;

/// The handles that all kinds of data share. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// The node's data folder.
    pub data_dir: PathBuf,
    /// The replicated state.
    pub raft: RaftHandle,
    /// The current view of the cluster.
    pub view: ViewHandle,
    /// Connections to the other nodes.
    pub peers: Peers,
    /// The time that all nodes share.
    pub clock: ClusterTime,
    /// The problems that `radioctl status` shows for this node.
    pub problems: Problems,
    /// The messages that `radioctl status` shows without degrading the cluster.
    pub notices: Problems,
    /// Decides when data may be deleted.
    pub guard: DeletionGuard,
    /// Runs the background tasks.
    pub supervisor: Supervisor,
}

/// The metrics of one kind of files. The kind registers them under its own names. Clones share the values.
#[derive(Clone, Debug, Default)]
pub struct Metrics {
    /// The size of the finished files on this node.
    pub stored_bytes: Gauge,
    /// The disk space that files may still use.
    pub room_bytes: Gauge,
    /// Bytes copied from other nodes, the archive or a backup.
    pub copied_bytes: Counter,
    /// Bytes uploaded to the archive.
    pub archived_bytes: Counter,
    /// Files that were set aside.
    pub damaged_files: Counter,
    /// Failed requests to the archive.
    pub archive_errors: Counter,
}
