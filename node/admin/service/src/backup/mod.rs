//! Full backups and their restore: the replicated store, and each kind of data outside it.
//! `docs/architecture/files.md` describes the layout.

mod audio_index;
pub(crate) mod browse;
mod client_folder;
mod contents;
mod damage;
mod lock;
mod manifest;
mod new_cluster;
mod nightly;
mod places;
mod probe;
mod restore;
mod restore_data;
mod restore_items;
mod retention;
mod runs;
mod write;

use std::{sync::Arc, time::Duration};

use autoradio_cluster::caller::Requester;
use autoradio_files::{ObjectStore, data::Transferred};
use autoradio_machine::Setting;
use autoradio_placement::settings::{ArchiveSettings, ClusterSettings, KeyPair};
use autoradio_proto::{
    failure,
    keep::{
        TransferInput, TransferOutput, TransferResult, TransferStart, TransferredData, transfer_input,
        transfer_output::Message,
    },
};
use tokio::time::timeout;
use tonic::{Status, Streaming};

pub use self::nightly::run_nightly_backups;
use self::{
    client_folder::ClientFolder,
    places::{Place, S3},
};
pub(crate) use self::{
    new_cluster::{create_cluster, parse_store},
    nightly::writer,
    places::reset,
};
use crate::{
    NoNode, NodeHandle, Recovery,
    progress::{self, Messages},
};

/// The name of the replicated store among the kinds of data.
const CONFIGURATION: &str = "configuration";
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

fn add(result: &mut TransferResult, name: &str, part: Transferred) {
    result.data.push(TransferredData { name: name.into(), objects: part.objects, bytes: part.bytes });
    result.problems.extend(part.problems);
    result.notes.extend(part.notes);
}

async fn list(node: &NodeHandle, store: &dyn ObjectStore, place: &str) -> Result<TransferResult, Status> {
    let keep = node.context().map_or_else(|_| ClusterSettings::default().backup_keep, |it| it.data.kept_runs());
    let runs = runs::describe(&runs::read(store).await?, keep);
    if runs.is_empty() { Err(runs::no_backup(place)) } else { Ok(TransferResult { runs, ..TransferResult::default() }) }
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
            let Some(transfer_input::Message::Start(start) | transfer_input::Message::SelectiveStart(start)) =
                first.and_then(|input| input.message)
            else {
                return Err(failure::invalid("the first message must describe the backup"));
            };
            let (settings, store): (_, Box<dyn ObjectStore>) = if start.place.starts_with(S3) {
                let settings = bucket_settings(&start, &node)?;
                let bucket = places::open(&settings).await?;
                (settings, bucket)
            } else {
                let settings = ArchiveSettings { url: start.place.clone(), ..ClusterSettings::default().backup };
                (settings, Box::new(ClientFolder::new(requests, input)))
            };
            let result = if start.selection.as_ref().is_some_and(|it| it.lists_runs) {
                list(&node, &*store, &start.place).await?
            } else if start.is_restore {
                restore::run(&node, &*daemon, &asker, (&*store, &start), &progress).await?
            } else {
                let (context, options) = (node.context()?, write::Options { verify: start.verify, is_nightly: false });
                let place = Place::new(&context, &settings);
                let run = write::run(&context, &*store, &place, options, &progress);
                context.stop.run_until_cancelled(run).await.ok_or(NoNode::Stopping)??
            };
            Ok(TransferOutput { message: Some(Message::Result(result)) })
        })
    })
}
