//! Restores a run of a backup: as a new cluster, or to fill what a running one lacks.

use std::sync::Arc;

use autoradio_files::{
    ObjectStore,
    data::{Progress, Transferred},
};
use autoradio_library::{Library, needed_audio};
use autoradio_machine::Machine;
use autoradio_proto::keep::{RestoredItem, Selection, TransferResult, TransferStart};
use futures_util::future::BoxFuture;

use crate::{
    BackupError, Context, RestoreWriter, contents,
    items::{Candidate, Kind, State, name_some},
    manifest::{self, Manifest},
    new_cluster::parse_store,
    outcome::{CONFIGURATION, add},
    restore_data::{Source, WantedAudio},
    restore_items::{self, Restored},
    runs::{self, Run},
};

/// The run that a restore uses.
pub(crate) struct Chosen<'a> {
    pub number: u64,
    manifest: &'a Manifest,
    /// The snapshot, or nothing if it is not needed.
    pub file: Vec<u8>,
    /// One sentence for each later run that is damaged.
    problems: Vec<String>,
}

/// The last of these runs whose snapshot is intact.
pub(crate) async fn last_intact<'a>(
    store: &dyn ObjectStore,
    runs: &'a [Run],
    place: &str,
    needs_store: bool,
) -> Result<Chosen<'a>, BackupError> {
    let mut problems = Vec::new();
    for Run { number, manifest, .. } in runs.iter().rev() {
        let read = match manifest {
            None => Err(manifest::key(*number)),
            Some(manifest) if needs_store => runs::read_snapshot(store, manifest).await?.map(|file| (manifest, file)),
            Some(manifest) => Ok((manifest, Vec::new())),
        };
        match read {
            Ok((manifest, file)) => return Ok(Chosen { number: *number, manifest, file, problems }),
            Err(key) => {
                problems.push(format!("{key} is damaged or missing, so the configuration comes from an earlier run"))
            }
        }
    }
    let what = match runs {
        [run] => format!("the saved configuration of run {}", run.number),
        _ => "every saved configuration".into(),
    };
    Err(BackupError::Damaged(format!(
        "{what} in {place} is damaged; to restore the rest into a running cluster, add --data-only"
    )))
}

fn check(start: &TransferStart, selection: &Selection, is_member: bool) -> Result<(), BackupError> {
    let has_names = !selection.only.is_empty() || !selection.except.is_empty();
    if has_names && !is_member {
        return Err(BackupError::conflict(
            "a new cluster gets the whole run; to restore only some items, run autoradio-node init first",
        ));
    }
    if has_names && start.data_only {
        return Err(BackupError::invalid("--data-only cannot be combined with --only or --except"));
    }
    Ok(())
}

/// A restore that has read its run. On a node without a cluster, the caller first creates one from
/// [`Self::take_new_cluster`].
pub struct Restore<'a> {
    store: &'a dyn ObjectStore,
    progress: &'a Progress,
    selection: Selection,
    runs: Vec<Run>,
    is_member: bool,
    /// The run's snapshot, unless only data is restored, or the snapshot has become a new cluster.
    saved: Option<Machine>,
    result: TransferResult,
}

impl<'a> Restore<'a> {
    /// Checks the request, chooses the run, and reads its snapshot.
    pub fn read(
        store: &'a dyn ObjectStore,
        start: &'a TransferStart,
        is_member: bool,
        progress: &'a Progress,
    ) -> BoxFuture<'a, Result<Self, BackupError>> {
        Box::pin(async move {
            progress.begin("reading the configuration".into());
            let selection = start.selection.clone().unwrap_or_default();
            check(start, &selection, is_member)?;
            let (runs, needs_store) = (runs::read(store).await?, !is_member || !start.data_only);
            let usable = runs::usable(&runs, selection.run, &start.place)?;
            let Chosen { number, manifest, file, problems } =
                last_intact(store, usable, &start.place, needs_store).await?;
            let mut result =
                TransferResult { time_ms: manifest.time_ms, run: number, problems, ..TransferResult::default() };
            if !is_member {
                let whole = Transferred { objects: 1, bytes: file.len() as u64, ..Transferred::default() };
                add(&mut result, CONFIGURATION, whole);
            }
            let saved = if needs_store { Some(parse_store(file).await?) } else { None };
            Ok(Self { store, progress, selection, runs, is_member, saved, result })
        })
    }

    #[must_use]
    pub fn is_dry_run(&self) -> bool {
        self.selection.dry_run
    }

    /// The snapshot, if the node is not a member of a cluster.
    pub fn take_new_cluster(&mut self) -> Option<Machine> {
        self.saved.take_if(|_| !self.is_member)
    }

    /// The result of a dry run that would create a cluster from `saved`.
    pub fn preview_new_cluster(self, saved: Machine) -> BoxFuture<'a, Result<TransferResult, BackupError>> {
        let Self { store, mut result, .. } = self;
        Box::pin(async move {
            let (catalog, items) = (saved.catalog(), contents::all(&saved, None));
            result.items.extend(items.into_iter().map(|item| describe(&Candidate { state: State::Restored, ..item })));
            result.notes.push("this node is not part of a cluster, so the restore would create one".into());
            let lost = Library::missing_in(store, &needed_audio(&catalog)).await?;
            if !lost.is_empty() {
                result.problems.push(format!("the backup lacks the audio of {}", name_some(&catalog, &lost)));
            }
            Ok(result)
        })
    }

    /// Adds what the running cluster lacks, until the node stops.
    pub fn fill_cluster(
        self,
        context: &'a Context,
        writer: Arc<dyn RestoreWriter>,
    ) -> BoxFuture<'a, Result<TransferResult, BackupError>> {
        let Self { store, progress, selection, runs, saved, mut result, .. } = self;
        let source = Source { context, store, progress, is_dry_run: selection.dry_run };
        let work = Box::pin(async move {
            let Some(saved) = saved else {
                let mut all = Restored { items: Vec::new(), catalog: context.raft.catalog(), audio: WantedAudio::ALL };
                copy_data(source, &runs, &mut all, &mut result).await?;
                note_lost_audio(source, &mut result).await?;
                return Ok(result);
            };
            let mut restored = Box::pin(restore_items::run(source, writer, result.run, saved, &selection)).await?;
            copy_data(source, &runs, &mut restored, &mut result).await?;
            report(&restored.items, &mut result);
            Ok(result)
        });
        Box::pin(async move { context.stop.run_until_cancelled(work).await.unwrap_or(Err(BackupError::Stopping)) })
    }
}

/// Copies the chosen kinds of data. Without a list of items, these are all kinds.
async fn copy_data(
    source: Source<'_>,
    runs: &[Run],
    restored: &mut Restored,
    result: &mut TransferResult,
) -> Result<(), BackupError> {
    let is_whole = restored.items.is_empty() && matches!(restored.audio, WantedAudio::Except(_));
    // The history comes first, because it is small.
    for dataset in source.context.data.datasets().iter().rev() {
        let name = dataset.name();
        if name == Library::NAME {
            add(result, name, source.audio(&restored.catalog, &restored.audio).await?);
            continue;
        }
        let item = restored.items.iter_mut().find(|it| it.kind.name() == name && it.state == State::Pending);
        if is_whole || item.is_some() {
            let copied = source.records(&**dataset, runs).await?;
            item.into_iter()
                .for_each(|it| it.end(if copied.objects > 0 { State::Restored } else { State::Present }, ""));
            add(result, name, copied);
        }
    }
    Ok(())
}

/// Names the audio that the cluster still lacks, although it is older than the run.
async fn note_lost_audio(source: Source<'_>, result: &mut TransferResult) -> Result<(), BackupError> {
    let catalog = source.context.raft.catalog();
    let needed = Vec::from_iter(needed_audio(&catalog).into_iter().filter(|it| it.audio.added_ms <= result.time_ms));
    let (_, lost) = source.missing(&needed).await?;
    result
        .problems
        .extend((!lost.is_empty()).then(|| format!("the backup lacks the audio of {}", name_some(&catalog, &lost))));
    Ok(())
}

fn describe(item: &Candidate) -> RestoredItem {
    let info = item.info();
    RestoredItem { kind: info.kind, mount: info.mount, name: info.name, state: info.state, notes: info.notes }
}

fn report(items: &[Candidate], result: &mut TransferResult) {
    let mut configuration = Transferred::default();
    for item in items {
        let is_configuration = !matches!(item.kind, Kind::History | Kind::Recordings);
        match item.state {
            State::Restored if is_configuration => configuration.count(item.stored_bytes()),
            State::Failed => {
                configuration.problem(format!("cannot restore {}: {}", item.label(), item.notes.join("; ")))
            }
            _ => {}
        }
        match item.state {
            State::Pending | State::Present => result.present_items += 1,
            State::Restored | State::Skipped | State::Failed => result.items.push(describe(item)),
        }
    }
    add(result, CONFIGURATION, configuration);
    // The configuration was restored first.
    result.data.rotate_right(1);
}
