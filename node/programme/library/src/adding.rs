//! Makes a complete upload a track, or a track's new audio.

use std::{fs::File, io, sync::Arc};

use autoradio_machine::{
    Catalog, Level, Machine,
    library::{Cues, LibraryWrite, Track, TrackId},
};
use autoradio_text::unicode;
use tokio::task::spawn_blocking;

use crate::{
    LibraryError, Shared, UNDO_MS, Upload, UploadState, WorkPermit,
    analysis::{analyse, check_length},
    audio::Reader,
    destination::{Content, Destination},
    file::audio_blocks,
};

/// Another encoding of a recording differs in length by less than this.
const SAME_LENGTH_US: u64 = 500_000;
const CHANGED: &str = "the track at its path was changed meanwhile; add the file again";

/// The result of an upload that has stored audio.
#[derive(Clone, Debug)]
pub struct Added {
    /// The track's id.
    pub id: TrackId,
    /// The track as it is now.
    pub track: Track,
    /// The track as it was, if it had another file.
    pub replaced: Option<Track>,
    /// The decoder's last error, or an empty text.
    pub damage: String,
}

/// The track with the upload's path as a further one, if there is room for it.
fn with_path(track: &Track, path: &str) -> Track {
    let mut track = track.clone();
    if !track.has_path(path) && track.paths.len() < Track::PATHS_MAX {
        track.paths.push(path.into());
    }
    track
}

fn other_paths(track: &Track, path: &str) -> Vec<String> {
    track.paths.iter().filter(|other| !unicode::is_same(other, path)).cloned().collect()
}

/// Takes a path from a track. The track goes to the bin with its last one.
fn take_path(write: LibraryWrite, catalog: &Catalog, id: TrackId, path: &str) -> LibraryWrite {
    match catalog.library.tracks.get(&id).filter(|it| it.has_path(path)).map(|it| (it, other_paths(it, path))) {
        Some((_, paths)) if paths.is_empty() => write.move_track_to_bin(id),
        Some((track, paths)) => write.track(id, &Track { paths, ..Track::clone(track) }),
        None => write,
    }
}

impl Shared {
    pub(crate) fn track(&self, id: TrackId) -> Option<Arc<Track>> {
        self.files.ctx.raft.with_catalog(|catalog| catalog.library.tracks.get(&id).cloned())
    }

    fn has_bin(&self) -> bool {
        self.files.ctx.raft.read(Machine::level) >= Level::NINTH
    }

    async fn destination(&self, upload: &Upload, sha256: &str) -> Result<Destination, LibraryError> {
        let (catalog, path) = (self.files.ctx.raft.catalog(), upload.path.clone());
        let content = Content { mount: upload.mount.clone(), sha256: sha256.into() };
        match spawn_blocking(move || content.destination(&catalog, &path)).await.map_err(io::Error::other)? {
            Destination::Rejoin { copy, .. } if !self.has_bin() => Ok(Destination::Replace(copy)),
            destination => Ok(destination),
        }
    }

    /// Adds the upload's path to a track that has its content. `None` if there is no such track, or its audio is lost.
    pub(crate) async fn add_duplicate(
        &self,
        upload: &Upload,
        sha256: &str,
    ) -> Result<Option<UploadState>, LibraryError> {
        let (id, copy) = match self.destination(upload, sha256).await? {
            Destination::Known(id) => (id, None),
            Destination::Rejoin { id, copy } => (id, Some(copy)),
            Destination::Replace(_) | Destination::New(_) => return Ok(None),
        };
        let Some(track) = self.track(id) else { return Ok(None) };
        if !Reader::new(self, track.audio(id)).has_all(0..audio_blocks(track.bytes) + u32::from(track.has_cover)).await
        {
            return Ok(None);
        }
        let moved = with_path(&track, &upload.path);
        if moved != *track {
            let add_path = |write: LibraryWrite, catalog: &Catalog| {
                let old =
                    catalog.library.tracks.get(&id).filter(|old| old.mount == upload.mount && old.has_file_of(&track));
                let write = write.track(id, &with_path(old.ok_or(LibraryError::Stopped(CHANGED))?, &upload.path));
                Ok(copy.into_iter().fold(write, |write, copy| take_path(write, catalog, copy, &upload.path)))
            };
            self.write_as(copy.map(|_| upload), add_path).await?;
        }
        Ok(Some(UploadState::Duplicate(id, Box::new(moved))))
    }

    pub(crate) async fn add(
        &self,
        permit: &WorkPermit,
        upload: &Upload,
        file: &Arc<File>,
        sha256: &str,
    ) -> Result<UploadState, LibraryError> {
        if let Some(state) = self.add_duplicate(upload, sha256).await? {
            return Ok(state);
        }
        check_length(permit, file, upload.bytes).await?;
        let found = analyse(permit, file, &upload.path).await?;
        // Measuring may have taken minutes.
        let destination = match self.destination(upload, sha256).await? {
            Destination::Rejoin { copy, .. } => Destination::Replace(copy),
            destination => destination,
        };
        let id = destination.id();
        if self.track(id).is_some_and(|old| old.sha256.is_empty()) {
            self.find_edits(permit, id).await?;
        }
        let copy = match (destination, self.track(id)) {
            (Destination::Replace(_), Some(old)) if old.paths.len() > 1 => {
                Some(self.copy_track(permit, id, &old).await?)
            }
            _ => None,
        };
        let audio = self.new_audio(id);
        let new = Track {
            mount: upload.mount.clone(),
            paths: vec![upload.path.clone()],
            bytes: upload.bytes,
            has_cover: !found.cover.is_empty(),
            added_ms: audio.added_ms,
            sha256: sha256.into(),
            ..found.track
        };
        new.check()?;
        permit.claim_room(upload.bytes).await?;
        self.store_audio(audio, file, upload.bytes).await?;
        if new.has_cover {
            self.store(audio, audio_blocks(new.bytes), move || Ok(found.cover)).await?;
        }
        let is_replacement = matches!(destination, Destination::Replace(_));
        let replaced = self.track(id).filter(|_| is_replacement).map(Arc::unwrap_or_clone);
        let publication = Publication { id, new: &new, is_replacement, copy, has_bin: self.has_bin() };
        self.write_as(is_replacement.then_some(upload), |write, catalog| publication.add_to(write, catalog)).await?;
        tracing::info!(%id, path = upload.path, is_replacement, "added a track");
        let track = self.track(id).map_or(new, Arc::unwrap_or_clone);
        Ok(UploadState::Added(Box::new(Added { id, track, replaced, damage: found.damage })))
    }

    /// Stores a track's audio and cover under another id, for the paths that keep them.
    async fn copy_track(
        &self,
        permit: &WorkPermit,
        id: TrackId,
        old: &Track,
    ) -> Result<(TrackId, Track), LibraryError> {
        let file = self.temporary_copy(permit, old.audio(id), old.bytes).await?;
        let content = Content { mount: old.mount.clone(), sha256: self.hash(&file, old.bytes).await? };
        let catalog = self.files.ctx.raft.catalog();
        let audio = self.new_audio(content.free_id(&catalog));
        permit.claim_room(old.bytes).await?;
        self.store_audio(audio, &file, old.bytes).await?;
        let cover = match self.read_cover(id, old).await {
            Ok(Some(jpeg)) => {
                Some(self.store_cover(audio.track, jpeg.into(), old.cover.is_some_and(|it| it.is_uploaded)).await?)
            }
            Ok(None) | Err(LibraryError::Missing(_)) => None,
            Err(error) => return Err(error),
        };
        let (added_ms, sha256) = (audio.added_ms, content.sha256);
        Ok((audio.track, Track { added_ms, sha256, has_cover: false, cover, split_from: Some(id), ..old.clone() }))
    }
}

/// Stored audio that is about to enter the index.
struct Publication<'a> {
    id: TrackId,
    /// The track as the file describes it.
    new: &'a Track,
    is_replacement: bool,
    /// The track that takes over the other paths of a replaced one.
    copy: Option<(TrackId, Track)>,
    has_bin: bool,
}

impl Publication<'_> {
    fn add_to(&self, mut write: LibraryWrite, catalog: &Catalog) -> Result<LibraryWrite, LibraryError> {
        let (id, new, path) = (self.id, self.new, self.new.path());
        let Some(old) = catalog.library.tracks.get(&id) else { return Ok(write.track(id, new)) };
        let is_same_file = old.has_file_of(new) && !(self.is_replacement && old.sha256.is_empty());
        if old.mount != new.mount || !(is_same_file || (self.is_replacement && old.has_path(path))) {
            return Err(LibraryError::Stopped(CHANGED));
        }
        // The same file comes again if the track has lost its audio, or was added twice at the same time.
        if is_same_file || !self.has_bin {
            write = write.discard(old.audio(id), Some(new.added_ms + UNDO_MS));
        }
        if is_same_file {
            return Ok(write.track(id, &Track { cover: old.cover, ..with_path(old, path).with_file_of(new) }));
        }
        match (other_paths(old, path), &self.copy) {
            (paths, _) if paths.is_empty() => {}
            (paths, Some((copy_id, copy)))
                if !catalog.library.tracks.contains_key(copy_id) && copy.has_file_of(old) =>
            {
                write = write.track(*copy_id, &Track { paths, ..copy.clone() });
            }
            _ => return Err(LibraryError::Stopped(CHANGED)),
        }
        let mut track = Track { paths: new.paths.clone(), is_replaced: true, ..old.with_file_of(new) };
        // The end that was set for yesterday's bulletin would cut today's.
        if old.levels.length_us.abs_diff(new.levels.length_us) > SAME_LENGTH_US {
            track.cues = Cues { end_us: None, segue_us: None, ..old.cues }.fitted_to(&new.levels);
        }
        Ok(write.track(id, &track))
    }
}
