//! Requests a backup to the place of the nightly one, and restores from it. `autoradio_backup` runs the long work.

use autoradio_backup::{
    browse,
    items::{Candidate, State},
    reset_place,
};
use autoradio_cluster::caller::Requester;
use autoradio_files::data::operations::{self, Kind, Operation};
use autoradio_placement::{ClusterView, label::node_label, nodes::eligibility::is_alive};
use autoradio_proto::{admin::ItemInfo, failure, keep::BackupRun};
use autoradio_text::{Action, advise};
use tonic::Status;

use crate::{
    AdminService, Context,
    backup::restore_writer,
    error::{from_backup, from_raft},
    mounts,
    service::view_now,
};

/// The last request of a kind. One whose node is unreachable counts as failed, so that another node can take over.
fn last_request(context: &Context, view: &ClusterView, kind: Kind) -> Option<Operation> {
    let (operation, _) = operations::read(&context.raft, kind)?;
    // A restored cluster finds the request that made its backup.
    view.catalog.members.get(&operation.node)?;
    if operation.has_ended || is_alive(view, operation.node) {
        return Some(operation);
    }
    let error = format!(
        "{} became unreachable during the {}",
        node_label(view, operation.node),
        if matches!(kind, Kind::Restore) { "restore" } else { "backup" }
    );
    Some(Operation { has_ended: true, error: Some(error), ..operation })
}

impl AdminService {
    /// The state of the last requested backup.
    ///
    /// # Errors
    /// The caller may not view the cluster.
    pub async fn requested_backup(&self, caller: &Requester) -> Result<Option<Operation>, Status> {
        let context = self.for_viewer(caller).await?;
        Ok(last_request(&context, &view_now(&context), Kind::Backup))
    }

    /// Starts a backup, unless a requested one is still running.
    ///
    /// # Errors
    /// The caller is not an owner, the setting `backup` is empty, or there is no majority.
    pub async fn request_backup(&self, caller: &Requester) -> Result<(), Status> {
        let context = self.for_owner(caller).await?;
        mounts::current(&context.raft).await?;
        let view = view_now(&context);
        if view.settings.backup.url.is_empty() {
            return Err(failure::conflict(browse::no_place()));
        }
        if view.settings.trial {
            let end_trial = Action::SetClusterSetting.with("trial false");
            return Err(failure::conflict(advise!(
                end_trial,
                "a trial does not write to the original's backup; end the trial"
            )));
        }
        if last_request(&context, &view, Kind::Backup).is_some_and(|operation| !operation.has_ended) {
            return Ok(());
        }
        let request = operations::request(&context.raft, caller, Kind::Backup, autoradio_backup::writer(&view), false);
        request.await.map_err(|error| from_raft(&error))
    }

    /// The state of the last copy of restored audio.
    ///
    /// # Errors
    /// The caller may not view the cluster.
    pub async fn requested_restore(&self, caller: &Requester) -> Result<Option<Operation>, Status> {
        let context = self.for_viewer(caller).await?;
        Ok(last_request(&context, &view_now(&context), Kind::Restore))
    }

    /// The runs of the nightly backup, oldest first.
    ///
    /// # Errors
    /// The caller is not an owner, or this node cannot read the backup.
    pub async fn backup_runs(&self, caller: &Requester) -> Result<Vec<BackupRun>, Status> {
        browse::list(&self.for_owner(caller).await?.backup).await.map_err(from_backup)
    }

    /// Restores the named items of a run, or all of them if none is named. Their audio follows in the background.
    ///
    /// # Errors
    /// The caller is not an owner, this node cannot read the run, or a name is unknown.
    pub async fn restore_items(
        &self,
        caller: &Requester,
        run: u64,
        items: Vec<String>,
        is_dry_run: bool,
    ) -> Result<Vec<ItemInfo>, Status> {
        let context = self.for_owner(caller).await?.backup;
        let writer = restore_writer(&context.raft, caller);
        let items = browse::restore(&context, writer, run, items, is_dry_run).await.map_err(from_backup)?;
        if !is_dry_run && items.iter().any(|item| item.state == State::Restored && !item.audio().is_empty()) {
            let request = operations::request(&context.raft, caller, Kind::Restore, context.raft.node_id(), false);
            request
                .await
                .map_err(|error| failure::after("the items are restored without audio", &from_raft(&error)))?;
        }
        Ok(items.iter().map(Candidate::info).collect())
    }

    /// Accepts that the place of the nightly backup has lost it.
    ///
    /// # Errors
    /// The caller is not an owner, or the place has had no backup.
    pub async fn reset_nightly_backup(&self, caller: &Requester) -> Result<(), Status> {
        let context = self.for_owner(caller).await?;
        match context.raft.settings().backup.url.clone() {
            place if place.is_empty() => Err(failure::conflict(browse::no_place())),
            place => reset_place(&context.backup, &place).await.map_err(from_backup),
        }
    }
}
