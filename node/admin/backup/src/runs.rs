//! Reads the runs of a backup.

use std::collections::BTreeSet;

use autoradio_files::{DataError, ObjectStore, layout::timestamp};
use autoradio_machine::KeptRuns;
use autoradio_proto::keep::{BackupRun, selection};
use autoradio_text::{Action, advise};
use futures_util::future::BoxFuture;

use crate::{
    BackupError,
    manifest::{self, Manifest},
    retention::{self, Ended},
};

/// One run of a backup.
pub(crate) struct Run {
    pub number: u64,
    /// `None` if it is damaged.
    pub manifest: Option<Manifest>,
    /// Whether its snapshot is known to be damaged, or to lack a chunk.
    pub is_damaged: bool,
}

impl Run {
    /// What the retention needs to know, unless the run was interrupted or its manifest is damaged. A damaged run stays
    /// like an incomplete one, because its chunks may return.
    pub(crate) fn ended(&self) -> Option<Ended> {
        let manifest = self.manifest.as_ref().filter(|it| it.has_ended())?;
        Some(Ended {
            number: self.number,
            time_ms: manifest.time_ms,
            is_complete: manifest.is_complete() && !self.is_damaged,
        })
    }

    fn state(&self) -> &'static str {
        match self.ended() {
            _ if self.is_damaged => "damaged",
            None => "interrupted",
            Some(run) if run.is_complete => "complete",
            Some(_) => "incomplete",
        }
    }
}

/// The runs of a backup, oldest first.
pub(crate) async fn read(store: &dyn ObjectStore) -> Result<Vec<Run>, DataError> {
    let mut manifests = Vec::new();
    for number in manifest::numbers(store).await? {
        manifests.push((number, Manifest::read(store, number).await?));
    }
    let present = BTreeSet::from_iter(store.list(manifest::CHUNKS).await?.into_iter().map(|(name, _)| name));
    let run = |(number, manifest): (u64, Option<Manifest>)| {
        let is_damaged = manifest.as_ref().is_none_or(|it| !it.chunks.iter().all(|digest| present.contains(digest)));
        Run { number, manifest, is_damaged }
    };
    Ok(manifests.into_iter().map(run).collect())
}

fn no_backup(place: &str) -> BackupError {
    BackupError::not_found(format!("{place} holds no backup; give the place that radioctl backup --to wrote"))
}

/// The rows of `radioctl backup list`. A place without runs is an error.
pub fn list_runs<'a>(
    store: &'a dyn ObjectStore,
    place: &'a str,
    keep: KeptRuns,
) -> BoxFuture<'a, Result<Vec<BackupRun>, BackupError>> {
    Box::pin(async move {
        let runs = read(store).await?;
        if runs.is_empty() { Err(no_backup(place)) } else { Ok(describe(&runs, keep)) }
    })
}

pub(crate) fn describe(runs: &[Run], keep: KeptRuns) -> Vec<BackupRun> {
    let mut kept = retention::kept(&Vec::from_iter(runs.iter().filter_map(Run::ended)), keep);
    let describe = |run: &Run| BackupRun {
        number: run.number,
        time_ms: run.manifest.as_ref().map_or(0, |it| it.time_ms),
        state: run.state().into(),
        tracks: run.manifest.as_ref().and_then(|it| it.tracks),
        kept_as: kept.remove(&run.number).unwrap_or_default().into_iter().map(String::from).collect(),
    };
    runs.iter().map(describe).collect()
}

/// Reads a chunk. Returns `None` if it is missing or damaged.
pub(crate) async fn read_chunk(store: &dyn ObjectStore, digest: &str) -> Result<Option<bytes::Bytes>, DataError> {
    match store.get(&manifest::chunk_key(digest)).await {
        Ok(data) => Ok(Some(data).filter(|data| manifest::digest(data) == digest)),
        Err(error) if store.list(manifest::CHUNKS).await?.iter().any(|(name, _)| name == digest) => Err(error),
        Err(_) => Ok(None),
    }
}

/// Reads a run's snapshot. The inner error is the key of a chunk that is missing or damaged.
pub(crate) async fn read_snapshot(
    store: &dyn ObjectStore,
    manifest: &Manifest,
) -> Result<Result<Vec<u8>, String>, DataError> {
    let mut file = Vec::new();
    for digest in &manifest.chunks {
        let Some(data) = read_chunk(store, digest).await? else { return Ok(Err(manifest::chunk_key(digest))) };
        file.extend_from_slice(&data);
    }
    Ok(Ok(file))
}

/// The runs that a restore may use, oldest first. It tries the last one first.
pub(crate) fn usable<'a>(
    runs: &'a [Run],
    wanted: Option<selection::Run>,
    place: &str,
) -> Result<&'a [Run], BackupError> {
    let time_of = |run: &Run| run.manifest.as_ref().map(|it| it.time_ms);

    match wanted {
        _ if runs.is_empty() => Err(no_backup(place)),
        None => Ok(runs),
        Some(selection::Run::Number(number)) => {
            let found = runs.iter().find(|run| run.number == number).map(std::slice::from_ref);
            found.ok_or_else(|| BackupError::not_found(advise!(Action::ListBackups, "{place} has no run {number}")))
        }
        Some(selection::Run::UntilMs(until_ms)) => {
            let last = runs.iter().rposition(|run| time_of(run).is_some_and(|time_ms| time_ms <= until_ms));
            let none = || {
                BackupError::not_found(advise!(
                    Action::ListBackups,
                    "{place} has no run from {} or earlier",
                    timestamp(until_ms)
                ))
            };
            Ok(&runs[..=last.ok_or_else(none)?])
        }
    }
}
