//! The RPC `Transfer`, with which radioctl writes, lists and restores backups.

use std::{sync::Arc, time::Duration};

use autoradio_backup::{Restore, S3, back_up, list_runs, open_place, prepare_new_cluster};
use autoradio_cluster::caller::Requester;
use autoradio_files::{ObjectStore, data::Progress};
use autoradio_machine::{Machine, Setting, hex_id};
use autoradio_placement::settings::{ArchiveSettings, ClusterSettings, KeyPair};
use autoradio_proto::{
    failure,
    keep::{
        RestoreReply, TransferInput, TransferOutput, TransferResult, TransferStart, transfer_input,
        transfer_output::Message,
    },
};
use tokio::time::timeout;
use tonic::{Status, Streaming};

use super::{client_folder::ClientFolder, restore_writer};
use crate::{
    NodeHandle, Recovery,
    error::from_backup,
    progress::{self, Messages},
};

const START_TIMEOUT: Duration = Duration::from_secs(30);

/// The store that a request names. Its own values override the cluster's settings.
fn bucket_settings(start: &TransferStart, node: &NodeHandle) -> Result<ArchiveSettings, Status> {
    let known =
        node.context().map_or_else(|_| ClusterSettings::default().backup, |it| it.raft.settings().backup.clone());
    let given = |setting: Setting, option: &str, value: &str| {
        let parsed = setting.parse(value).map_err(|error| failure::invalid(format!("{option}: {error}")));
        parsed.map(|value| Some(value).filter(|value| !value.is_empty()))
    };
    let credentials = given(Setting::BackupCredentials, "--credentials-file", &start.credentials)?;
    let credentials = credentials.and_then(|text| KeyPair::parse(&text)).or(known.credentials);
    if credentials.is_none() {
        return Err(failure::invalid(
            "no key for the bucket; put KEY_ID:SECRET into a file, and add --credentials-file FILE",
        ));
    }
    Ok(ArchiveSettings {
        url: given(Setting::Backup, "the bucket", &start.place)?.unwrap_or_default(),
        endpoint: given(Setting::BackupEndpoint, "--endpoint", &start.endpoint)?.unwrap_or(known.endpoint),
        region: given(Setting::BackupRegion, "--region", &start.region)?.unwrap_or(known.region),
        credentials,
    })
}

async fn list(node: &NodeHandle, store: &dyn ObjectStore, place: &str) -> Result<TransferResult, Status> {
    let keep = node.context().map_or_else(|_| ClusterSettings::default().backup_keep, |it| it.data.kept_runs());
    let runs = list_runs(store, place, keep).await.map_err(from_backup)?;
    Ok(TransferResult { runs, ..TransferResult::default() })
}

/// Creates and starts a cluster from a snapshot.
pub(crate) async fn create_cluster(daemon: &dyn Recovery, mut state: Machine) -> Result<RestoreReply, Status> {
    let notes = prepare_new_cluster(&mut state).map_err(from_backup)?;
    let made = daemon.restore(state).await?;
    Ok(RestoreReply {
        cluster_id: hex_id(made.identity.cluster_id),
        node_id: hex_id(made.identity.node_id),
        revision: made.revision,
        mounts: u32::try_from(made.mounts).unwrap_or(u32::MAX),
        notes,
    })
}

/// Restores a run: as a new cluster, or to fill what a running one lacks.
async fn restore(
    node: &NodeHandle,
    daemon: &dyn Recovery,
    asker: &Requester,
    store: &dyn ObjectStore,
    start: &TransferStart,
    progress: &Progress,
) -> Result<TransferResult, Status> {
    let is_member = node.context().is_ok();
    let mut restore = Restore::read(store, start, is_member, progress).await.map_err(from_backup)?;
    let mut new_cluster = None;
    if let Some(state) = restore.take_new_cluster() {
        if restore.is_dry_run() {
            daemon.check_no_node()?;
            return restore.preview_new_cluster(state).await.map_err(from_backup);
        }
        progress.begin("starting the new cluster".into());
        new_cluster = Some(create_cluster(daemon, state).await?);
    }
    let filled = async {
        let context = node.context()?.backup;
        restore.fill_cluster(&context, restore_writer(&context.raft, asker)).await.map_err(from_backup)
    };
    match filled.await {
        Ok(result) => Ok(TransferResult { new_cluster, ..result }),
        Err(status) if new_cluster.is_some() => Err(failure::after("the new cluster is running", &status)),
        Err(status) => Err(status),
    }
}

pub(crate) fn transfer(
    node: NodeHandle,
    daemon: Arc<dyn Recovery>,
    asker: Requester,
    mut input: Streaming<TransferInput>,
) -> Messages<TransferOutput> {
    let to_message = |progress| TransferOutput { message: Some(Message::Progress(progress)) };
    progress::report(to_message, |progress, requests| {
        Box::pin(async move {
            let first = timeout(START_TIMEOUT, input.message()).await.unwrap_or(Ok(None))?;
            let Some(transfer_input::Message::Start(start) | transfer_input::Message::SelectiveStart(start)) =
                first.and_then(|input| input.message)
            else {
                return Err(failure::invalid("the first message must describe the backup"));
            };
            let (settings, store): (_, Box<dyn ObjectStore>) = if start.place.starts_with(S3) {
                let settings = bucket_settings(&start, &node)?;
                let bucket = open_place(&settings).await?;
                (settings, bucket)
            } else {
                let settings = ArchiveSettings { url: start.place.clone(), ..ClusterSettings::default().backup };
                (settings, Box::new(ClientFolder::new(requests, input)))
            };
            let result = if start.selection.as_ref().is_some_and(|it| it.lists_runs) {
                list(&node, &*store, &start.place).await?
            } else if start.is_restore {
                Box::pin(restore(&node, &*daemon, &asker, &*store, &start, &progress)).await?
            } else {
                let context = node.context()?.backup;
                back_up(&context, &*store, &settings, start.verify, &progress).await.map_err(from_backup)?
            };
            Ok(TransferOutput { message: Some(Message::Result(result)) })
        })
    })
}
