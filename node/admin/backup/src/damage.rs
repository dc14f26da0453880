//! Finds the earlier runs that can no longer be restored as a whole, and marks them as incomplete.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_files::{DataError, ObjectStore, data::Transferred};
use autoradio_library::Library;

use crate::{
    audio_index::Series,
    runs::{self, Run},
};

/// Removes a run's claim to have all audio, so that its damage is reported once. Returns whether it had made that claim.
async fn mark(store: &dyn ObjectStore, run: &mut Run) -> Result<bool, DataError> {
    let Some(manifest) = run.manifest.as_mut().filter(|it| it.complete.contains_key(Library::NAME)) else {
        return Ok(false);
    };
    manifest.is_finished = true;
    manifest.complete.remove(Library::NAME);
    manifest.write(store, run.number).await.map(|()| true)
}

/// Returns a sentence for each run whose configuration has turned out to be damaged. With `verify`, it reads every chunk.
pub(crate) async fn check_snapshots(
    store: &dyn ObjectStore,
    runs: &mut [Run],
    verify: bool,
) -> Result<Vec<String>, DataError> {
    let (mut intact, mut found) = (BTreeSet::new(), Vec::new());
    for run in runs {
        let chunks = run.manifest.as_ref().filter(|_| verify).map(|it| it.chunks.clone()).unwrap_or_default();
        for digest in chunks {
            if intact.contains(&digest) || runs::read_chunk(store, &digest).await?.is_some() {
                intact.insert(digest);
            } else {
                run.is_damaged = true;
            }
        }
        if run.is_damaged && mark(store, run).await? {
            found.push(format!(
                "the configuration of the earlier run {} is damaged, so it cannot be restored",
                run.number
            ));
        }
    }
    Ok(found)
}

/// Moves the damage that concerns the new run into the problems of `saved`. Returns a sentence for each earlier run that
/// has turned out to lack audio. `older` holds, by run, the audio that the new run does not have.
pub(crate) async fn check_audio(
    store: &dyn ObjectStore,
    runs: &mut [Run],
    older: &BTreeMap<u64, Series>,
    saved: &mut Transferred,
) -> Result<Vec<String>, DataError> {
    let mut found = Vec::new();
    for (series, text) in std::mem::take(&mut saved.damaged_files) {
        saved.present_series.remove(&series);
        if !older.values().any(|it| it.contains(&series)) {
            saved.problem(text);
        }
    }
    for run in runs {
        let lacking = older.get(&run.number).map_or(0, |series| series.difference(&saved.present_series).count());
        if lacking > 0 && mark(store, run).await? {
            found.push(format!(
                "the earlier run {} is now incomplete, because the audio of {} is missing or damaged in the backup",
                run.number,
                autoradio_text::plural(lacking, "deleted item")
            ));
        }
    }
    Ok(found)
}
