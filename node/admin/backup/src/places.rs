//! Opens the place of a backup, and remembers which places have had one.

use autoradio_archive::Archive;
use autoradio_files::{
    Bucket, DataError, LocalFolder, ObjectStore,
    data::{BackupPlaces, LastBackup},
};
use autoradio_machine::Setting;
use autoradio_placement::settings::ArchiveSettings;
use autoradio_runtime::object_folder::ObjectFolder;
use autoradio_text::{Action, shell};
use futures_util::future::BoxFuture;

use crate::{BackupError, Context};

pub const S3: &str = "s3://";

/// A bucket with its server, or a folder as one node sees it. The same path may be another folder on another node.
#[derive(Clone, Debug)]
pub(crate) struct Place {
    /// The URL or the path.
    pub location: String,
    /// The server of a bucket, or the node of a folder.
    host: String,
}

fn prefix(location: &str) -> String {
    format!("{} on ", location.trim_end_matches('/'))
}

impl Place {
    pub(crate) fn new(context: &Context, settings: &ArchiveSettings) -> Self {
        let host = if settings.url.starts_with(S3) { settings.server() } else { context.name.clone() };
        Self { location: settings.url.clone(), host }
    }

    fn name(&self) -> String {
        format!("{}{}", prefix(&self.location), self.host)
    }

    /// Whether this place has had a backup of the cluster. All nodes must share the nightly folder, so a run on any of
    /// them counts for that one.
    pub(crate) fn is_known(&self, context: &Context) -> bool {
        let (own, prefix) = (self.name(), prefix(&self.location));
        let is_shared = !self.location.starts_with(S3) && self::prefix(&context.raft.settings().backup.url) == prefix;
        known(context).0.iter().any(|name| *name == own || (is_shared && name.starts_with(&prefix)))
    }

    /// Notes that this place has a backup of the cluster.
    pub(crate) async fn remember(&self, context: &Context) -> Result<(), DataError> {
        if BackupPlaces::read(&context.raft).is_some_and(|places| places.0.contains(&self.name())) {
            return Ok(());
        }
        let mut places = known(context);
        places.0.retain(|name| *name != self.name());
        places.0.push(self.name());
        places.store(&context.raft).await
    }

    /// The error for a known place that has no run.
    pub(crate) fn emptied(&self) -> DataError {
        let check =
            if self.location.starts_with(S3) { "Check the bucket" } else { "If it is a network share, mount it" };
        DataError::Blocked(format!(
            "{} had a backup, and is now empty. {check}. Or start a new backup there{}",
            self.name(),
            Action::ResetBackup.with(shell::quote(&self.location))
        ))
    }
}

/// Earlier releases noted only their last backups.
fn known(context: &Context) -> BackupPlaces {
    BackupPlaces::read(&context.raft).unwrap_or_else(|| {
        let name = |last: LastBackup| {
            let host = if last.place.starts_with(S3) { context.raft.settings().backup.server() } else { last.node };
            Place { location: last.place, host }.name()
        };
        BackupPlaces([true, false].into_iter().filter_map(|it| LastBackup::read(&context.raft, it)).map(name).collect())
    })
}

/// Forgets that a place has had a backup, on every node and server.
pub fn reset_place<'a>(context: &'a Context, location: &'a str) -> BoxFuture<'a, Result<(), BackupError>> {
    Box::pin(async move {
        context.raft.barrier().await?;
        let (forgotten, others): (Vec<_>, _) =
            known(context).0.into_iter().partition(|name| name.starts_with(&prefix(location)));
        if forgotten.is_empty() {
            return Err(BackupError::not_found(format!(
                "this cluster knows of no backup in {location}, so a run can start there"
            )));
        }
        // In this order, the command can be repeated if the second step fails.
        LastBackup::forget(&context.raft, location).await?;
        BackupPlaces(others).store(&context.raft).await?;
        tracing::warn!(place = location, "an administrator has accepted that a place has lost its backup");
        Ok(())
    })
}

/// Opens a bucket, or a folder that the daemon itself can reach.
pub fn open_place(settings: &ArchiveSettings) -> BoxFuture<'_, Result<Box<dyn ObjectStore>, DataError>> {
    Box::pin(open(settings))
}

async fn open(settings: &ArchiveSettings) -> Result<Box<dyn ObjectStore>, DataError> {
    if !settings.url.starts_with(S3) {
        return Ok(Box::new(LocalFolder(ObjectFolder(settings.url.clone().into()))));
    }
    let setting = Setting::Backup.name();
    let client =
        Archive::for_backup(settings.clone()).await.map_err(|error| DataError::Store(error.explain(setting)))?;
    Ok(Box::new(Bucket { client, setting }))
}
