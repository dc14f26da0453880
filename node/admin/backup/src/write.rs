//! Writes one run of a backup.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_etcd::backup::{Backup, Position};
use autoradio_files::{
    DataError, ObjectStore,
    data::{Gap, LastBackup, Progress, TransferScope, Transferred},
};
use autoradio_library::{Library, NeededAudio, audio_in_bin, needed_audio};
use autoradio_machine::{Catalog, KeptRuns, Machine};
use autoradio_placement::{nodes::eligibility::is_alive, settings::ArchiveSettings};
use autoradio_proto::keep::TransferResult;
use autoradio_text::Action;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::task::spawn_blocking;

use crate::{
    BackupError, Context, audio_index, damage,
    items::name_some,
    lock,
    manifest::{self, Manifest},
    outcome::{CONFIGURATION, add},
    places::Place,
    retention,
    runs::{self, Run},
};

/// A snapshot is stored in chunks of about this size, so that it is never in memory as a whole.
const CHUNK_BYTES: usize = 4 << 20;

#[derive(Clone, Copy)]
pub(crate) struct Options {
    pub verify: bool,
    pub is_nightly: bool,
}

/// Writes a run to the place that `settings` describe, until the node stops. With `verify`, it reads back what the place
/// already has.
pub fn back_up<'a>(
    context: &'a Context,
    store: &'a dyn ObjectStore,
    settings: &'a ArchiveSettings,
    verify: bool,
    progress: &'a Progress,
) -> BoxFuture<'a, Result<TransferResult, BackupError>> {
    Box::pin(async move {
        let place = Place::new(context, settings);
        let run = run(context, store, &place, Options { verify, is_nightly: false }, progress);
        Ok(context.stop.run_until_cancelled(run).await.ok_or(BackupError::Stopping)??)
    })
}

pub(crate) fn run<'a>(
    context: &'a Context,
    store: &'a dyn ObjectStore,
    place: &'a Place,
    options: Options,
    progress: &'a Progress,
) -> BoxFuture<'a, Result<TransferResult, DataError>> {
    let run = run_alone(context, store, place, options, progress);
    Box::pin(lock::exclusively(&context.raft, &place.location, progress, run))
}

fn run_alone<'a>(
    context: &'a Context,
    store: &'a dyn ObjectStore,
    place: &'a Place,
    Options { verify, is_nightly }: Options,
    progress: &'a Progress,
) -> BoxFuture<'a, Result<TransferResult, DataError>> {
    Box::pin(async move {
        progress.begin("reading the earlier runs".into());
        let mut runs = runs::read(store).await?;
        check_place(context, place, &runs)?;
        let (number, time_ms) = (runs.last().map_or(1, |last| last.number + 1), context.clock.now_ms());
        let mut result = TransferResult { time_ms, run: number, ..TransferResult::default() };
        // Without a majority, this node might not know that more runs are to be kept.
        let keep = context.raft.barrier().await.is_ok().then(|| context.data.kept_runs());
        if keep.is_none() {
            result.problems.push("the configuration may be out of date, because this node has no majority".into());
        }
        let (status, machine) = (context.raft.status(), context.raft.read(Machine::clone));
        let (mut manifest, catalog) = (Manifest::new(&machine, time_ms), machine.catalog());
        manifest.datasets = context.data.datasets().iter().map(|dataset| dataset.name().to_owned()).collect();
        note_missing_data(context, &mut manifest, &mut result);
        let position = Position { index: status.applied_index, term: status.applied_term };
        add(&mut result, CONFIGURATION, save_store((machine, position), store, &mut manifest, verify, progress).await?);
        let mut series = audio_index::write(store, &catalog, &mut manifest).await?;
        manifest.write(store, number).await?;
        if let Err(error) = place.remember(context).await {
            result.notes.push(format!("a later run will not notice if this place is emptied: {error}"));
        }
        // Runs are also dropped first, so that a backup whose place is full can free some room.
        let unreadable = runs.iter().filter(|run| run.manifest.is_none() && keep.is_some());
        result.notes.extend(unreadable.map(|run| format!("run {} was dropped, because it cannot be read", run.number)));
        drop_old_runs(store, &mut runs, keep, &manifest).await?;
        let mut older = BTreeMap::new();
        for run in &mut runs {
            older.insert(run.number, &audio_index::read(store, run).await? - &series);
        }
        series.extend(older.values().flatten());
        // The damage of earlier runs fails this command, but leaves the new run complete.
        let mut earlier_damage = damage::check_snapshots(store, &mut runs, verify).await?;
        let mut series = Some(series);
        for dataset in context.data.datasets() {
            let has_audio = dataset.name() == Library::NAME;
            let scope = TransferScope { series: series.take_if(|_| has_audio), verify, is_dry_run: false };
            let mut saved = dataset.back_up(store, &scope, progress).await?;
            if has_audio {
                earlier_damage.extend(damage::check_audio(store, &mut runs, &older, &mut saved).await?);
                note_lacking_audio(context, store, &catalog, &mut saved).await?;
            }
            manifest.complete.extend(saved.problems.is_empty().then(|| (dataset.name().to_owned(), saved.stored)));
            add(&mut result, dataset.name(), saved);
        }
        manifest.is_finished = true;
        manifest.write(store, number).await?;
        runs.push(Run { number, manifest: Some(manifest.clone()), is_damaged: false });
        drop_old_runs(store, &mut runs, keep, &manifest).await?;
        let last = LastBackup { time_ms, place: place.location.clone(), node: context.name.clone() };
        if result.problems.is_empty()
            && let Err(error) = last.store(&context.raft, is_nightly).await
        {
            result.notes.push(format!("the status will not show this backup: {error}"));
        }
        result.problems.extend(earlier_damage);
        Ok(result)
    })
}

fn check_place(context: &Context, place: &Place, runs: &[Run]) -> Result<(), DataError> {
    // A restored cluster counts as the owner of its original's runs.
    let (catalog, settings) = (context.raft.catalog(), context.raft.settings());
    let has_other_writer = |run: &Run| !run.manifest.as_ref().is_some_and(|it| it.is_by(&catalog));
    if settings.trial && (settings.backup.url == place.location || runs.iter().any(has_other_writer)) {
        return Err(DataError::Blocked(format!(
            "this cluster is a trial, and {} may be the original's backup. Choose an empty place, or end the trial{}",
            place.location,
            Action::SetClusterSetting.with("trial false")
        )));
    }
    if runs.is_empty() && place.is_known(context) {
        return Err(place.emptied());
    }
    let manifests = Vec::from_iter(runs.iter().filter_map(|run| run.manifest.as_ref()));
    if !manifests.is_empty() && !manifests.iter().any(|it| context.raft.read(|machine| it.belongs_to(machine))) {
        let place = &place.location;
        return Err(DataError::Blocked(format!("{place} holds the backup of another cluster; choose an empty place")));
    }
    Ok(())
}

/// The audio in a list of a run's snapshot that the backup lacks, unless it was deleted during the run.
async fn lacking_audio(
    context: &Context,
    store: &dyn ObjectStore,
    saved: &Catalog,
    list: fn(&Catalog) -> Vec<NeededAudio>,
) -> Result<Vec<NeededAudio>, DataError> {
    let needed_by =
        async |catalog: Catalog| spawn_blocking(move || list(&catalog)).await.map_err(std::io::Error::other);
    let mut lacking = Library::missing_in(store, &needed_by(saved.clone()).await?).await?;
    if !lacking.is_empty() {
        let current = BTreeSet::from_iter(needed_by(context.raft.catalog()).await?.iter().map(|it| it.audio));
        lacking.retain(|it| current.contains(&it.audio));
    }
    Ok(lacking)
}

async fn note_lacking_audio(
    context: &Context,
    store: &dyn ObjectStore,
    catalog: &Catalog,
    saved: &mut Transferred,
) -> Result<(), DataError> {
    let lacking = lacking_audio(context, store, catalog, needed_audio).await?;
    if !lacking.is_empty() {
        let names = name_some(catalog, &lacking);
        saved.problem(format!("the backup lacks the audio of {names}{}", Action::ListMissingAudio));
    }
    let deleted = lacking_audio(context, store, catalog, audio_in_bin).await?;
    if !deleted.is_empty() {
        saved.notes.push(format!("the backup lacks the audio of {} in the bin", NeededAudio::count(&deleted)));
    }
    Ok(())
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
    (machine, position): (Machine, Position),
    store: &dyn ObjectStore,
    manifest: &mut Manifest,
    verify: bool,
    progress: &Progress,
) -> Result<Transferred, DataError> {
    progress.begin("saving the configuration".into());
    let (prepare, failed) = (spawn_blocking(move || Backup::new(&machine, position)), std::io::Error::other);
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

/// Deletes the runs that `keep` does not keep, and the chunks that only they need. Their audio goes when a run next
/// compares the tracks.
async fn drop_old_runs(
    store: &dyn ObjectStore,
    runs: &mut Vec<Run>,
    keep: Option<KeptRuns>,
    newest: &Manifest,
) -> Result<(), DataError> {
    let Some(keep) = keep else { return Ok(()) };
    let kept = retention::kept(&Vec::from_iter(runs.iter().filter_map(Run::ended)), keep);
    let dropped = Vec::from_iter(runs.extract_if(.., |run| !kept.contains_key(&run.number)));
    let manifests = runs.iter().filter_map(|run| run.manifest.as_ref()).chain([newest]);
    let needed = BTreeSet::from_iter(manifests.flat_map(Manifest::digests));
    for Run { number, manifest, .. } in dropped {
        let unused = Vec::from_iter(manifest.iter().flat_map(Manifest::digests).filter(|it| !needed.contains(it)));
        for digest in unused {
            store.delete(&manifest::chunk_key(digest)).await?;
        }
        store.delete(&manifest::key(number)).await?;
    }
    Ok(())
}
