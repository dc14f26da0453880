//! What backups and restores need from the node and from their caller.

use autoradio_cluster::{raft::RaftHandle, trust::ClusterTime, view::ViewHandle};
use autoradio_files::data::Data;
use autoradio_library::Library;
use autoradio_machine::{Command, Machine, Response};
use autoradio_proto::admin::PutFileRequest;
use autoradio_runtime::{problems::Problems, uptime::Lifecycle};
use tokio_util::sync::CancellationToken;
use tonic::Status;

/// The handles of a running node. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// The node's name.
    pub name: String,
    pub raft: RaftHandle,
    pub view: ViewHandle,
    pub clock: ClusterTime,
    /// All kinds of data outside Raft.
    pub data: Data,
    pub library: Library,
    pub problems: Problems,
    /// The node's start time and readiness.
    pub life: Lifecycle,
    /// Cancelled when the node stops.
    pub stop: CancellationToken,
}

/// Makes the writes of a restore with the permissions of the user who requested it (invariant 12). An error is the
/// status that the same write would get from the admin API.
#[tonic::async_trait]
pub trait RestoreWriter: Send + Sync {
    async fn propose(&self, command: Command) -> Result<Response, Status>;

    /// Like [`Self::propose`], for the copy of the store that a dry run changes.
    fn apply_to_copy(&self, copy: &mut Machine, command: &Command) -> Result<Response, Status>;

    /// Stores one chunk of a file. Returns the upload id.
    async fn put_file(&self, request: PutFileRequest) -> Result<u64, Status>;
}
