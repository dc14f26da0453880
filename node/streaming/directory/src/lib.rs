//! Announces public mounts to a stream directory, with Icecast's YP protocol (`docs/streaming/directories.md`).
//!
//! The leader adds, updates ("touches") and removes the directory's entries. It stores each entry's session id in the
//! replicated store, so the next leader can update the same entry. Read [`start`] and [`Context`] first, then
//! `rules/schedule.rs`.

mod announcer;
mod rules;
mod store;

use autoradio_cluster::{raft::RaftHandle, view::ViewHandle};
use autoradio_runtime::{problems::Problems, supervisor::Supervisor};

/// The handles that the announcer uses. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// The replicated state, and the handle that changes it.
    pub raft: RaftHandle,
    /// The current view of the cluster.
    pub view: ViewHandle,
    /// The problems shown in `radioctl status`. The announcer reports there why a mount is not listed.
    pub problems: Problems,
}

/// Keeps the directory's entries up to date until the node stops.
pub fn start(ctx: Context, supervisor: &Supervisor) {
    supervisor.supervise("directory announcer", ctx, |ctx, stop| Box::pin(announcer::run(ctx, stop)));
}
