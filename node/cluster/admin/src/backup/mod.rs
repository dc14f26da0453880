//! Full backups and their restore: the replicated store, and each kind of data outside it.
//! `docs/architecture/files.md` describes the layout.

mod client_folder;
mod fill;
mod manifest;
mod nightly;
mod restore;
mod write;

use std::{sync::Arc, time::Duration};

use autoradio_archive::Archives;
use autoradio_cluster::caller::Requester;
use autoradio_files::{Bucket, DataError, ObjectStore, data::Transferred};
use autoradio_machine::Setting;
use autoradio_placement::settings::{ArchiveSettings, ClusterSettings, KeyPair};
use autoradio_proto::keep::{
    TransferInput, TransferOutput, TransferResult, TransferStart, TransferredData, transfer_input,
    transfer_output::Message,
};
use tokio::time::timeout;
use tonic::{Status, Streaming};

use self::client_folder::ClientFolder;
pub use self::nightly::run_nightly_backups;
pub(crate) use self::{
    nightly::writer,
    restore::{create_cluster, parse_store},
};
use crate::{
    NoNode, NodeHandle, Recovery,
    progress::{self, Messages},
};

/// The name of the replicated store among the kinds of data.
const CONFIGURATION: &str = "configuration";
const START_TIMEOUT: Duration = Duration::from_secs(30);
const S3: &str = "s3://";

async fn open_bucket(settings: &ArchiveSettings) -> Result<Bucket, DataError> {
    let setting = Setting::Backup.name();
    let client = Archives::default().get(settings).await.map_err(|error| DataError::Store(error.explain(setting)))?;
    Ok(Bucket { client, setting })
}

/// The store that a request names. Its own values override the cluster's settings.
fn bucket_settings(start: &TransferStart, node: &NodeHandle) -> Result<ArchiveSettings, Status> {
    let known =
        node.context().map_or_else(|_| ClusterSettings::default().backup, |it| it.raft.settings().backup.clone());
    let given = |setting: Setting, option: &str, value: &str| {
        let parsed = setting.parse(value).map_err(|error| Status::invalid_argument(format!("{option}: {error}")));
        parsed.map(|value| Some(value).filter(|value| !value.is_empty()))
    };
    let credentials = given(Setting::BackupCredentials, "--credentials-file", &start.credentials)?;
    let credentials = credentials.and_then(|text| KeyPair::parse(&text)).or(known.credentials);
    if credentials.is_none() {
        return Err(Status::invalid_argument(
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

fn add(result: &mut TransferResult, name: &str, part: Transferred) {
    result.data.push(TransferredData { name: name.into(), objects: part.objects, bytes: part.bytes });
    result.problems.extend(part.problems);
    result.notes.extend(part.notes);
}

/// Handles the RPC `Transfer`.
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
            let Some(transfer_input::Message::Start(start)) = first.and_then(|input| input.message) else {
                return Err(Status::invalid_argument("the first message must describe the backup"));
            };
            let store: Box<dyn ObjectStore> = if start.place.starts_with(S3) {
                Box::new(open_bucket(&bucket_settings(&start, &node)?).await?)
            } else {
                Box::new(ClientFolder::new(requests, input))
            };
            let result = if start.is_restore {
                restore::run(&node, &*daemon, &asker, (&*store, &start), &progress).await?
            } else {
                let (context, options) = (node.context()?, write::Options { verify: start.verify, is_nightly: false });
                let run = write::run(&context, &*store, &start.place, options, &progress);
                context.stop.run_until_cancelled(run).await.ok_or(NoNode::Stopping)??
            };
            Ok(TransferOutput { message: Some(Message::Result(result)) })
        })
    })
}
