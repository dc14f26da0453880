//! Restores a backup: as a new cluster, or to fill what a running one lacks.

use autoradio_cluster::{caller::Requester, trust};
use autoradio_etcd::backup;
use autoradio_files::{
    DataError, ObjectStore,
    data::{Gap, Progress, Transferred},
    layout::timestamp,
};
use autoradio_machine::{Command, DeleteRequest, Machine, Setting, hex_id};
use autoradio_placement::data_copies::HISTORY;
use autoradio_proto::keep::{RestoreReply, TransferResult, TransferStart};
use autoradio_recording::Recordings;
use autoradio_text::shell;
use futures_util::future::BoxFuture;
use tokio::task::spawn_blocking;
use tonic::Status;

use super::{
    CONFIGURATION, add, fill,
    manifest::{self, Manifest},
};
use crate::{Context, NoNode, NodeHandle, Recovery, error::from_refusal};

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
    let notes = release_shared_places(&mut state)?;
    let made = daemon.restore(state).await?;
    Ok(RestoreReply {
        cluster_id: hex_id(made.identity.cluster_id),
        node_id: hex_id(made.identity.node_id),
        revision: made.revision,
        mounts: u32::try_from(made.mounts).unwrap_or(u32::MAX),
        notes,
    })
}

/// A restore may be a trial beside the original cluster, which must keep its nightly backup to itself.
fn release_shared_places(state: &mut Machine) -> Result<Vec<String>, Status> {
    let settings = state.catalog().settings;
    let place = |setting| settings.get(&setting).filter(|place| !place.is_empty());
    let mut notes = Vec::new();
    if let Some(place) = place(Setting::Backup) {
        let delete = Command::Delete(DeleteRequest { key: Setting::Backup.key(), ..DeleteRequest::default() });
        state.apply(0, &delete).result.map_err(|refusal| from_refusal(&refusal))?;
        let command = format!("radioctl cluster set backup {}", shell::quote(place));
        notes.push(format!("the nightly backup is off. If this cluster replaces the old one, run: {command}"));
    }
    notes.extend(place(Setting::Archive).map(|place| {
        format!("this cluster uses the archive {place}. If the old one still runs, run: radioctl cluster unset archive")
    }));
    Ok(notes)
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
        let runs = manifest::runs(store).await?;
        let (manifest, file) = newest_run(store, &runs, &start.place, needs_store, &mut result).await?;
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
        let data = restore_data(&context, store, (manifest, &runs), progress, &mut result);
        context.stop.run_until_cancelled(data).await.ok_or(NoNode::Stopping)??;
        Ok(TransferResult { time_ms: manifest.time_ms, ..result })
    })
}

/// The newest run whose snapshot is intact, with that snapshot if it is needed.
async fn newest_run<'a>(
    store: &dyn ObjectStore,
    runs: &'a [(u64, Option<Manifest>)],
    place: &str,
    needs_store: bool,
    result: &mut TransferResult,
) -> Result<(&'a Manifest, Vec<u8>), Status> {
    let present = store.list(manifest::CHUNKS).await?;
    'runs: for (number, manifest) in runs.iter().rev() {
        let damaged =
            |key: String| format!("{key} is damaged or missing, so the configuration comes from an earlier run");
        let Some(manifest) = manifest else {
            result.problems.push(damaged(manifest::key(*number)));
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
    (newest, runs): (&Manifest, &[(u64, Option<Manifest>)]),
    progress: &Progress,
    result: &mut TransferResult,
) -> Result<(), DataError> {
    let is_own = context.raft.read(|machine| newest.belongs_to(machine));
    // The history comes first, because it is small.
    for dataset in context.data.datasets().iter().rev() {
        let name = dataset.name();
        let saved = |manifest: &Manifest| Some((manifest.saved_ms(), *manifest.complete.get(name)?));
        let complete = runs.iter().rev().find_map(|(_, manifest)| saved(manifest.as_ref()?));
        // A run of an earlier release does not lack the kinds of data that were added later.
        let is_expected = newest.datasets.iter().any(|it| it == name);
        // The gaps come first, because the restore may be interrupted.
        let unknown = match is_own || !is_expected {
            true => None,
            false => Some(adopt_gaps(context, newest, name).await?),
        };
        let mut restored = dataset.restore(store, progress).await?;
        match (complete, unknown) {
            (Some((_, saved)), _) if restored.stored < saved => {
                restored.problem(format!("the backup has only {} of its {saved} files of {name}", restored.stored));
            }
            (Some((saved_ms, _)), unknown) if restored.problems.is_empty() => match unknown {
                Some((id, gap)) => Gap { from_ms: saved_ms, ..gap }.store(&context.raft, &id).await?,
                None => Gap::fill(&context.raft, name, &[saved_ms]).await?,
            },
            _ => {}
        }
        if is_expected && !newest.complete.contains_key(name) {
            restored.problem(format!("the backup's run of {} did not save all {name}", timestamp(newest.time_ms)));
        }
        add(result, name, restored);
    }
    Ok(())
}

/// Stores the gaps of another cluster's backup. Returns a further gap, for all of that cluster's time.
async fn adopt_gaps(context: &Context, manifest: &Manifest, name: &str) -> Result<(String, Gap), DataError> {
    let (id, known) = (format!("adopted-{}-{name}", manifest.time_ms), Gap::all(&context.raft, name));
    for (id, gap) in manifest.gaps.iter().filter(|(_, gap)| gap.data == name) {
        gap.store(&context.raft, id).await?;
    }
    if let Some(found) = known.into_iter().find(|(known, _)| *known == id) {
        return Ok(found);
    }
    let gap = Gap::new(name, 0, trust::now_ms(), "they are not in the restored backup of another cluster".into());
    gap.store(&context.raft, &id).await?;
    Ok((id, gap))
}
