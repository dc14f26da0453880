//! Requests a backup to the place of the nightly one. `backup/nightly.rs` runs it.

use autoradio_cluster::caller::Requester;
use autoradio_placement::{ClusterView, eligibility::is_alive, label::node_label};
use tonic::Status;

use crate::{
    AdminService, Context, mounts,
    operations::{self, Kind, Operation},
    service::view_now,
};

/// The last requested backup. One whose node is unreachable counts as failed, so that another node can take over.
fn last_request(context: &Context, view: &ClusterView) -> Option<Operation> {
    let (operation, _) = operations::read(&context.raft, Kind::Backup)?;
    // A restored cluster finds the request that made its backup.
    view.catalog.members.get(&operation.node)?;
    if operation.has_ended || is_alive(view, operation.node) {
        return Some(operation);
    }
    let error = format!("{} became unreachable during the backup", node_label(view, operation.node));
    Some(Operation { has_ended: true, error: Some(error), ..operation })
}

impl AdminService {
    /// The state of the last requested backup.
    ///
    /// # Errors
    /// The caller may not view the cluster.
    pub async fn requested_backup(&self, caller: &Requester) -> Result<Option<Operation>, Status> {
        let context = self.for_viewer(caller).await?;
        Ok(last_request(&context, &view_now(&context)))
    }

    /// Starts a backup, unless a requested one is still running.
    ///
    /// # Errors
    /// The caller is not an owner, the setting `backup` is empty, or there is no majority.
    pub async fn request_backup(&self, caller: &Requester) -> Result<(), Status> {
        let context = self.for_owner(caller).await?;
        mounts::current(&context.raft).await?;
        operations::check_supported(&context.raft)?;
        let view = view_now(&context);
        if view.settings.backup.url.is_empty() {
            let text = "no place for backups is set; to choose one, run: radioctl cluster set backup PLACE";
            return Err(Status::failed_precondition(text));
        }
        if last_request(&context, &view).is_some_and(|operation| !operation.has_ended) {
            return Ok(());
        }
        operations::request(&context.raft, caller, Kind::Backup, crate::backup::writer(&view), false).await
    }
}
