//! Reads the tracks from release 1.0.0 again, for their tags, covers, segue points and silences, and separates those
//! that have several paths. The leader does that in the background, one track at a time.

mod first_tags;

use std::{collections::BTreeSet, fs::File, io, sync::Arc, time::Duration};

use autoradio_machine::{
    Catalog, SharedMap,
    library::{self, LibraryWrite, Tag, Track, TrackId, TrackTags},
};
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep},
};

use crate::{
    Library, LibraryError, Person, Shared, Task, WorkPermit,
    analysis::{analyse, ffmpeg_tags},
};

/// How often the leader checks for such tracks. A restore can bring them at any time.
const IDLE_INTERVAL: Duration = Duration::from_secs(10);
/// How long a track waits if its audio is out of reach.
const RETRY_INTERVAL: Duration = Duration::from_secs(600);

fn needs_reading(track: &Track) -> bool {
    track.sha256.is_empty() || track.paths.len() > 1
}

/// The tracks that have not been read again.
#[derive(Default)]
struct Unread {
    ids: BTreeSet<TrackId>,
    /// The tracks as of the last update.
    seen: SharedMap<TrackId, Arc<Track>>,
}

impl Unread {
    /// Visits only the tracks that have changed.
    fn updated(mut self, library: library::Library) -> Self {
        for id in library.changed_tracks(&self.seen) {
            if library.tracks.get(&id).is_some_and(|track| needs_reading(track)) {
                self.ids.insert(id);
            } else {
                self.ids.remove(&id);
            }
        }
        Self { ids: self.ids, seen: library.tracks }
    }
}

pub(crate) async fn run(library: &Library) {
    let raft = &library.context().raft;
    let mut unread = Unread::default();
    loop {
        sleep(IDLE_INTERVAL).await;
        if !raft.is_leader() {
            unread = Unread::default();
            continue;
        }
        let current = raft.with_catalog(|catalog| catalog.library.clone());
        let Ok(updated) = spawn_blocking(move || unread.updated(current)).await else { return };
        unread = updated;
        let mut failed = 0;
        for id in unread.ids.iter().take_while(|_| raft.is_leader()) {
            let started = Instant::now();
            if let Err(error) = read_in_turn(library, *id).await {
                tracing::debug!(%id, %error, "cannot read a track again");
                failed += 1;
            }
            // The streams share the machine.
            sleep(started.elapsed().min(IDLE_INTERVAL)).await;
        }
        if !unread.ids.is_empty() && raft.is_leader() {
            tracing::info!(read = unread.ids.len() - failed, failed, "read older tracks again");
        }
        if failed > 0 {
            sleep(RETRY_INTERVAL).await;
        }
    }
}

async fn read_in_turn(library: &Library, id: TrackId) -> Result<(), LibraryError> {
    let Some(old) = library.0.track(id).filter(|track| needs_reading(track)) else { return Ok(()) };
    let person = Person { name: "the station".into(), dj: None };
    let task = Task { person, label: format!("reading {} again", old.path()), permission: None };
    let work = |permit: WorkPermit| async move {
        if old.sha256.is_empty() {
            library.0.read_again(&permit, id, &old).await?;
        }
        library.0.separate(&permit, id).await
    };
    library.run_task(task, work).await
}

/// The track with its edits recorded, unless its audio or its tags have changed since it was `old`.
fn with_edits(catalog: &Catalog, id: TrackId, old: &Track, edits: &BTreeSet<Tag>) -> Result<Track, LibraryError> {
    let is_unchanged = |now: &&Track| (old.added_ms, &old.tags) == (now.added_ms, &now.tags);
    let now = catalog.library.tracks.get(&id).map(|now| &**now).filter(is_unchanged).ok_or(LibraryError::Busy)?;
    Ok(Track { edited: &now.edited | edits, ..now.clone() })
}

async fn edits(permit: &WorkPermit, track: &Track, file: &File) -> Result<BTreeSet<Tag>, LibraryError> {
    let (metadata, track) = (ffmpeg_tags(permit, file).await?, track.clone());
    Ok(spawn_blocking(move || first_tags::edited(&track, &metadata)).await.map_err(io::Error::other)?)
}

impl Shared {
    async fn read_again(&self, permit: &WorkPermit, id: TrackId, old: &Track) -> Result<(), LibraryError> {
        let file = self.temporary_copy(permit, old.audio(id), old.bytes).await?;
        let (sha256, edits) = (self.hash(&file, old.bytes).await?, edits(permit, old, &file).await?);
        let (found, jpeg) = match analyse(permit, &file, old.path()).await {
            Ok(found) => (found.track, found.cover),
            // The limits are stricter than at the upload, or ffmpeg has changed. The track stays as it is.
            Err(LibraryError::Invalid(_)) => (old.clone(), Vec::new()),
            Err(error) => return Err(error),
        };
        let is_new_cover = old.cover.is_none()
            && !jpeg.is_empty()
            && self.read_cover(id, old).await.ok().flatten().is_none_or(|stored| stored != jpeg);
        let cover = if is_new_cover { Some(self.store_cover(id, jpeg, false).await?) } else { old.cover };
        let Track { levels, silences, tags, .. } = found;
        let file = Track { levels, silences, tags, sha256, cover, ..old.clone() };
        let publish = |write: LibraryWrite, catalog: &Catalog| {
            let now = with_edits(catalog, id, old, &edits)?;
            // It is the same file, even if it measures differently.
            let Track { is_replaced, follows_path, expires_ms, .. } = now;
            Ok(write.track(id, &Track { is_replaced, follows_path, expires_ms, ..now.with_file_of(&file) }))
        };
        self.write(publish).await
    }

    /// Records the edits of a track that has not been read again, before it gets another file.
    pub(crate) async fn find_edits(&self, permit: &WorkPermit, id: TrackId) -> Result<(), LibraryError> {
        let Some(old) = self.track(id) else { return Ok(()) };
        let edits = match self.temporary_copy(permit, old.audio(id), old.bytes).await {
            Ok(file) => edits(permit, &old, &file).await?,
            // Without the audio, any tag may be an edit.
            Err(LibraryError::Missing(_)) => old.tags.differences(&TrackTags::default()).collect(),
            Err(error) => return Err(error),
        };
        self.write(|write, catalog| Ok(write.track(id, &with_edits(catalog, id, &old, &edits)?))).await
    }
}
