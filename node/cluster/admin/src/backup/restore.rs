//! Restores a backup: as a new cluster, or to fill what a running one lacks.

use autoradio_cluster::{caller::Requester, trust};
use autoradio_etcd::backup;
use autoradio_files::{
    DataError, ObjectStore,
    data::{Gap, Progress, Transferred},
    layout::timestamp,
};
use autoradio_machine::{Machine, hex_id};
use autoradio_placement::data_copies::HISTORY;
use autoradio_proto::keep::{RestoreReply, TransferResult, TransferStart};
use autoradio_recording::Recordings;
use futures_util::future::BoxFuture;
use tokio::task::spawn_blocking;
use tonic::Status;

use super::{
    CONFIGURATION, add, fill,
    manifest::{self, Manifest},
};
use crate::{Context, NoNode, NodeHandle, Recovery};

/// Decodes a snapshot of the replicated store.
pub(crate) async fn parse_store(file: Vec<u8>) -> Result<Machine, Status> {
    let state =
        spawn_blocking(move || backup::read(&file)).await.map_err(|error| Status::internal(error.to_string()))?;
    state.map_err(|error| Status::invalid_argument(error.to_string()))
}

/// Creates a cluster from a snapshot. The cluster notes that it lacks the data outside the store, until that is restored.
pub(crate) async fn create_cluster(daemon: &dyn Recovery, mut state: Machine) -> Result<RestoreReply, Status> {
    let (now_ms, catalog) = (trust::now_ms(), state.catalog());
    let reason = || "the cluster was then restored from a backup".to_owned();
    let recorded = catalog.mounts.iter().filter(|(_, mount)| mount.record_s.is_some());
    let groups: Vec<_> = recorded.map(|(name, _)| name.to_string()).collect();
    let recordings = (!groups.is_empty()).then(|| Gap { groups, ..Gap::new(Recordings::NAME, 0, now_ms, reason()) });
    // A store without mounts, such as one from etcd, has had no listeners.
    let history = (!catalog.mounts.is_empty()).then(|| Gap::new(HISTORY, 0, now_ms, reason()));
    for gap in history.into_iter().chain(recordings) {
        if let Err(refusal) = state.apply(0, &gap.command(&format!("restore-{now_ms}-{}", gap.data))).result {
            tracing::warn!(%refusal, "cannot note which data the restored cluster lacks");
        }
    }
    let made = daemon.restore(state).await?;
    Ok(RestoreReply {
        cluster_id: hex_id(made.identity.cluster_id),
        node_id: hex_id(made.identity.node_id),
        revision: made.revision,
        mounts: u32::try_from(made.mounts).unwrap_or(u32::MAX),
    })
}

pub(super) fn run<'a>(
    node: &'a NodeHandle,
    daemon: &'a dyn Recovery,
    asker: &'a Requester,
    (store, start): (&'a dyn ObjectStore, &'a TransferStart),
    progress: &'a Progress,
) -> BoxFuture<'a, Result<TransferResult, Status>> {
    Box::pin(async move {
        progress.begin("reading the configuration".into());
        let (running, mut result) = (node.context().ok(), TransferResult::default());
        let needs_store = running.is_none() || !start.data_only;
        let (manifest, file) = newest_run(store, &start.place, needs_store, &mut result).await?;
        let bytes = file.len() as u64;
        match running {
            None => {
                progress.begin("starting the new cluster".into());
                result.new_cluster = Some(create_cluster(daemon, parse_store(file).await?).await?);
                add(&mut result, CONFIGURATION, Transferred { objects: 1, bytes, ..Transferred::default() });
            }
            Some(context) if needs_store => {
                let filled = fill::run(&context, asker, parse_store(file).await?).await?;
                add(&mut result, CONFIGURATION, filled);
            }
            Some(_) => {}
        }
        let context = node.context()?;
        let data = restore_data(&context, store, &manifest, progress, &mut result);
        context.stop.run_until_cancelled(data).await.ok_or(NoNode::Stopping)??;
        Ok(TransferResult { time_ms: manifest.time_ms, ..result })
    })
}

/// The newest run whose snapshot is intact, with that snapshot if it is needed.
async fn newest_run(
    store: &dyn ObjectStore,
    place: &str,
    needs_store: bool,
    result: &mut TransferResult,
) -> Result<(Manifest, Vec<u8>), Status> {
    let present = store.list(manifest::CHUNKS).await?;
    'runs: for number in manifest::numbers(store).await?.into_iter().rev() {
        let damaged =
            |key: String| format!("{key} is damaged or missing, so the configuration comes from an earlier run");
        let Some(manifest) = Manifest::read(store, number).await? else {
            result.problems.push(damaged(manifest::key(number)));
            continue;
        };
        let mut file = Vec::new();
        for digest in manifest.chunks.iter().filter(|_| needs_store) {
            let key = manifest::chunk_key(digest);
            let data = if present.iter().any(|(name, _)| name == digest) { Some(store.get(&key).await?) } else { None };
            let Some(data) = data.filter(|data| manifest::digest(data) == *digest) else {
                result.problems.push(damaged(key));
                continue 'runs;
            };
            file.extend_from_slice(&data);
        }
        return Ok((manifest, file));
    }
    Err(match result.problems.is_empty() {
        true => Status::not_found(format!("{place} holds no backup; give the place that radioctl backup --to wrote")),
        false => Status::data_loss(format!(
            "every saved configuration in {place} is damaged; to restore the rest into a running cluster, add --data-only"
        )),
    })
}

async fn restore_data(
    context: &Context,
    store: &dyn ObjectStore,
    manifest: &Manifest,
    progress: &Progress,
    result: &mut TransferResult,
) -> Result<(), DataError> {
    // The history comes first, because it is small.
    for dataset in context.data.datasets().iter().rev() {
        let (name, mut restored) = (dataset.name(), dataset.restore(store, progress).await?);
        match manifest.complete.get(name) {
            None => {
                restored.problem(format!("the backup's run of {} did not save all {name}", timestamp(manifest.time_ms)))
            }
            Some(saved) if restored.stored < *saved => {
                restored.problem(format!("the backup has only {} of its {saved} files of {name}", restored.stored));
            }
            Some(_) if restored.problems.is_empty() => Gap::fill(&context.raft, name, &[manifest.time_ms]).await?,
            Some(_) => {}
        }
        add(result, name, restored);
    }
    Ok(())
}
