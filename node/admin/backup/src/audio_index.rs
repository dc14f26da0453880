//! The list of the audio that a run refers to. With it, a backup finds the audio that no run needs any more, without
//! reading every snapshot. It is a chunk of 16 bytes per series, big-endian and sorted.

use std::collections::BTreeSet;

use autoradio_files::{DataError, ObjectStore};
use autoradio_library::{Library, needed_audio, referenced_audio, series_of};
use autoradio_machine::Catalog;
use tokio::task::spawn_blocking;

use crate::{
    BackupError,
    manifest::{self, Manifest},
    new_cluster::parse_store,
    runs::{self, Run},
};

pub(crate) type Series = BTreeSet<u128>;

/// Stores the list of a snapshot, and notes it in the manifest.
pub(crate) async fn write(
    store: &dyn ObjectStore,
    catalog: &Catalog,
    manifest: &mut Manifest,
) -> Result<Series, DataError> {
    let (tracks, catalog) = (catalog.library.tracks.len() as u64, catalog.clone());
    let list = spawn_blocking(move || Series::from_iter(referenced_audio(&catalog).map(series_of)));
    let series = list.await.map_err(std::io::Error::other)?;
    let data = Vec::from_iter(series.iter().flat_map(|series| series.to_be_bytes()));
    let digest = (!data.is_empty()).then(|| manifest::digest(&data));
    if let Some(digest) = &digest
        && runs::read_chunk(store, digest).await?.is_none()
    {
        store.put(&manifest::chunk_key(digest), data.into()).await?;
    }
    (manifest.audio, manifest.tracks) = (digest, Some(tracks));
    Ok(series)
}

/// Reads a run's list. A list that is missing is built from the snapshot. If that is damaged too, so is the run.
pub(crate) async fn read(store: &dyn ObjectStore, run: &mut Run) -> Result<Series, DataError> {
    let Some(manifest) = &mut run.manifest else { return Ok(Series::new()) };
    match &manifest.audio {
        None if manifest.tracks.is_some() => return Ok(Series::new()),
        None => {}
        Some(digest) => {
            if let Some(data) = runs::read_chunk(store, digest).await? {
                return Ok(data.as_chunks().0.iter().copied().map(u128::from_be_bytes).collect());
            }
        }
    }
    let Ok(file) = runs::read_snapshot(store, manifest).await? else {
        run.is_damaged = true;
        return Ok(Series::new());
    };
    let unreadable = |error: BackupError| DataError::Store(format!("cannot read run {}: {error}", run.number));
    let catalog = parse_store(file).await.map_err(unreadable)?.catalog();
    let series = write(store, &catalog, manifest).await?;
    // Earlier releases deleted the audio of a deleted track from the backup, although older runs still listed it.
    if !Library::missing_in(store, &needed_audio(&catalog)).await?.is_empty() {
        manifest.is_finished = manifest.has_ended();
        manifest.complete.remove(Library::NAME);
    }
    manifest.write(store, run.number).await?;
    Ok(series)
}
