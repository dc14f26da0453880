//! Writes one run of a backup.

use std::collections::BTreeSet;

use autoradio_etcd::backup::{Backup, Position};
use autoradio_files::{
    DataError, ObjectStore,
    data::{Gap, LastBackup, Progress, Transferred},
};
use autoradio_machine::Machine;
use autoradio_placement::eligibility::is_alive;
use autoradio_proto::keep::TransferResult;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::task::spawn_blocking;

use super::{
    CONFIGURATION, add,
    manifest::{self, Manifest},
};
use crate::Context;

/// A snapshot is stored in chunks of about this size, so that it is never in memory as a whole.
const CHUNK_BYTES: usize = 4 << 20;
/// The number of runs whose snapshots a backup keeps.
const RUNS_KEPT: usize = 7;

#[derive(Clone, Copy)]
pub(super) struct Options {
    pub verify: bool,
    pub is_nightly: bool,
}

pub(super) fn run<'a>(
    context: &'a Context,
    store: &'a dyn ObjectStore,
    place: &'a str,
    Options { verify, is_nightly }: Options,
    progress: &'a Progress,
) -> BoxFuture<'a, Result<TransferResult, DataError>> {
    Box::pin(async move {
        progress.begin("saving the configuration".into());
        let runs = manifest::runs(store).await?;
        let manifests: Vec<_> = runs.iter().filter_map(|(_, manifest)| manifest.as_ref()).collect();
        if !manifests.is_empty() && !manifests.iter().any(|it| context.raft.read(|machine| it.belongs_to(machine))) {
            return Err(DataError::Blocked(format!(
                "{place} holds the backup of another cluster; choose an empty place"
            )));
        }
        let (number, time_ms) = (runs.last().map_or(1, |(last, _)| last + 1), context.peers.keyring().time().now_ms());
        let mut result = TransferResult { time_ms, ..TransferResult::default() };
        if context.raft.barrier().await.is_err() {
            result.problems.push("the configuration may be out of date, because this node has no majority".into());
        }
        let mut manifest = context.raft.read(|machine| Manifest::new(machine, time_ms));
        manifest.datasets = context.data.datasets().iter().map(|dataset| dataset.name().to_owned()).collect();
        note_missing_data(context, &mut manifest, &mut result);
        add(&mut result, CONFIGURATION, save_store(context, store, &mut manifest, verify, progress).await?);
        manifest.write(store, number).await?;
        drop_old_runs(store, runs, &manifest).await?;
        for dataset in context.data.datasets() {
            let saved = dataset.back_up(store, verify, progress).await?;
            manifest.complete.extend(saved.problems.is_empty().then(|| (dataset.name().to_owned(), saved.stored)));
            add(&mut result, dataset.name(), saved);
        }
        manifest.write(store, number).await?;
        let last = LastBackup { time_ms, place: place.to_owned(), node: context.name.clone() };
        if result.problems.is_empty()
            && let Err(error) = last.store(&context.raft, is_nightly).await
        {
            result.notes.push(format!("radioctl status will not show this backup: {error}"));
        }
        Ok(result)
    })
}

/// Notes the cluster's gaps, and the members that may be making records which this run cannot get.
fn note_missing_data(context: &Context, manifest: &mut Manifest, result: &mut TransferResult) {
    let view = context.view.now();
    manifest.gaps = context.data.datasets().iter().flat_map(|it| Gap::all(&context.raft, it.name())).collect();
    for member in view.catalog.members.values().filter(|it| !it.client_urls.is_empty() && !is_alive(&view, it.id)) {
        let seen_ms = view.loads.get(&member.id).map_or(0, |report| manifest.time_ms.saturating_sub(report.age_ms));
        manifest.unreachable_ms = Some(manifest.saved_ms().min(seen_ms));
        result
            .problems
            .push(format!("the newest records of {} are not included, because it is unreachable", member.name));
    }
}

async fn save_store(
    context: &Context,
    store: &dyn ObjectStore,
    manifest: &mut Manifest,
    verify: bool,
    progress: &Progress,
) -> Result<Transferred, DataError> {
    let (raft, failed) = (context.raft.clone(), std::io::Error::other);
    let prepare = spawn_blocking(move || {
        let status = raft.status();
        Backup::new(&raft.read(Machine::clone), Position { index: status.applied_index, term: status.applied_term })
    });
    let (mut snapshot, present) = (prepare.await.map_err(failed)?, store.list(manifest::CHUNKS).await?);
    let (total_bytes, mut result) = (snapshot.bytes(), Transferred::default());
    loop {
        let next = spawn_blocking(move || next_chunk(&mut snapshot).map(|chunk| (chunk, snapshot)));
        let (digest, data);
        ((digest, data), snapshot) = next.await.map_err(failed)??;
        if data.is_empty() {
            return Ok(result);
        }
        let key = manifest::chunk_key(&digest);
        let is_saved = present.contains(&(digest.clone(), Some(data.len() as u64)));
        if !is_saved || (verify && store.get(&key).await? != data) {
            result.count(data.len() as u64);
            store.put(&key, data).await?;
        }
        manifest.chunks.push(digest);
        progress.bytes("saving the configuration".into(), total_bytes - snapshot.bytes(), total_bytes);
    }
}

/// The next chunk with its digest. It is empty at the end.
fn next_chunk(snapshot: &mut Backup) -> std::io::Result<(String, Bytes)> {
    let mut data = Vec::new();
    while data.len() < CHUNK_BYTES
        && let Some(piece) = snapshot.next()
    {
        data.extend_from_slice(&piece?.data);
    }
    Ok((manifest::digest(&data), data.into()))
}

/// Deletes the incomplete runs, the oldest complete ones, and the chunks that only they need.
async fn drop_old_runs(
    store: &dyn ObjectStore,
    runs: Vec<(u64, Option<Manifest>)>,
    newest: &Manifest,
) -> Result<(), DataError> {
    let (mut kept, mut runs): (Vec<_>, Vec<_>) =
        runs.into_iter().partition(|(_, manifest)| manifest.as_ref().is_some_and(Manifest::is_complete));
    runs.extend(kept.drain(..kept.len().saturating_sub(RUNS_KEPT - 1)));
    let kept = kept.iter().filter_map(|(_, manifest)| manifest.as_ref()).chain([newest]);
    let needed: BTreeSet<_> = kept.flat_map(|manifest| &manifest.chunks).collect();
    for (number, manifest) in runs {
        for digest in manifest.map(|manifest| manifest.chunks).unwrap_or_default() {
            if !needed.contains(&digest) {
                store.delete(&manifest::chunk_key(&digest)).await?;
            }
        }
        store.delete(&manifest::key(number)).await?;
    }
    Ok(())
}
