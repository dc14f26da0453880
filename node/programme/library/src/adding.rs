//! Makes a complete upload a track, or a track's new audio.

use std::{fs::File, io, sync::Arc};

use autoradio_machine::{
    Catalog,
    library::{LibraryWrite, SeparateCover, Track, TrackId},
};
use tokio::task::spawn_blocking;

use crate::{
    LibraryError, Shared, Upload, UploadState, WorkPermit,
    analysis::{analyse, check_length},
    audio::Reader,
    destination::{Content, Destination},
    file::audio_blocks,
    publication::{Publication, with_upload},
};

/// How often a file is stored while other uploads change its destination, as the copies of a retagged song do.
const ATTEMPTS_MAX: usize = 4;
const CHANGED: &str = "the track at its path was changed meanwhile; add the file again";

/// The result of an upload that has stored audio.
#[derive(Clone, Debug)]
pub struct Added {
    /// The track's id.
    pub id: TrackId,
    /// The track as it is now.
    pub track: Track,
    /// The track at the path as it was, if it had another file.
    pub replaced: Option<Track>,
    /// The decoder's last error, or an empty text.
    pub damage: String,
}

impl Shared {
    pub(crate) fn track(&self, id: TrackId) -> Option<Arc<Track>> {
        self.files.ctx.raft.with_catalog(|catalog| catalog.library.tracks.get(&id).cloned())
    }

    async fn destination(&self, content: &Content) -> Result<Destination, LibraryError> {
        let (catalog, content, index) = (self.files.ctx.raft.catalog(), content.clone(), self.index.clone());
        // The first search builds the index.
        let search = move || index.with(|index| content.destination(&catalog, index));
        Ok(spawn_blocking(search).await.map_err(io::Error::other)?)
    }

    /// Adds the upload's path to a track that has its content. `None` if there is no such track, or its audio is lost.
    pub(crate) async fn add_duplicate(
        &self,
        upload: &Upload,
        sha256: &str,
    ) -> Result<Option<UploadState>, LibraryError> {
        let content = Content::of(upload, sha256);
        let Destination::Known(id) = self.destination(&content).await? else { return Ok(None) };
        let Some(track) = self.track(id) else { return Ok(None) };
        if !Reader::new(self, track.audio(id)).has_all(0..audio_blocks(track.bytes) + u32::from(track.has_cover)).await
        {
            return Ok(None);
        }
        let changed = with_upload(&track, &content);
        if changed != *track {
            let add_path = |write: LibraryWrite, catalog: &Catalog| {
                let old =
                    catalog.library.tracks.get(&id).filter(|old| old.mount == upload.mount && old.has_file_of(&track));
                Ok(write.track(id, &with_upload(old.ok_or(LibraryError::Stopped(CHANGED))?, &content)))
            };
            match self.write(add_path).await {
                // The track has just got another file, so this one must be stored.
                Err(LibraryError::Stopped(CHANGED)) => return Ok(None),
                result => result?,
            }
        }
        Ok(Some(UploadState::Duplicate(id, Box::new(changed))))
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
        let new = Track {
            mount: upload.mount.clone(),
            paths: vec![upload.path.clone()],
            bytes: upload.bytes,
            has_cover: !found.cover.is_empty(),
            sha256: sha256.into(),
            ..found.track
        };
        new.check()?;
        permit.claim_room(upload.bytes).await?;
        for _ in 0..ATTEMPTS_MAX {
            match self.store_track(permit, upload, file, &new, &found.cover).await {
                Err(LibraryError::Stopped(CHANGED)) => {}
                result => return Ok(UploadState::Added(Box::new(Added { damage: found.damage, ..result? }))),
            }
        }
        Err(LibraryError::Stopped(CHANGED))
    }

    /// Stores a measured file for its destination, and writes the index unless the destination has changed meanwhile.
    async fn store_track(
        &self,
        permit: &WorkPermit,
        upload: &Upload,
        file: &Arc<File>,
        new: &Track,
        jpeg: &[u8],
    ) -> Result<Added, LibraryError> {
        let content = Content::of(upload, &new.sha256);
        let destination = self.destination(&content).await?;
        let (id, earlier) = (destination.id(), destination.earlier());
        if self.track(earlier.unwrap_or(id)).is_some_and(|old| old.sha256.is_empty()) {
            self.find_edits(permit, earlier.unwrap_or(id)).await?;
        }
        let replaced = earlier.and_then(|id| self.track(id)).map(Arc::unwrap_or_clone);
        let cover = match (destination, &replaced) {
            (Destination::Split { from, .. }, Some(old)) if old.sounds_like(new) => {
                self.copy_cover(from, old, id).await?
            }
            _ => None,
        };
        let audio = self.new_audio(id);
        let new = Track { added_ms: audio.added_ms, cover, ..new.clone() };
        self.store_audio(audio, file, upload.bytes).await?;
        if new.has_cover {
            let jpeg = jpeg.to_vec();
            self.store(audio, audio_blocks(new.bytes), move || Ok(jpeg)).await?;
        }
        let publication = Publication { content: &content, id, new: &new };
        let publish = |write: LibraryWrite, catalog: &Catalog| {
            let write = self.index.with(|index| publication.add_to(write, catalog, index));
            write.ok_or(LibraryError::Stopped(CHANGED))
        };
        self.write_as(earlier.map(|_| upload), publish).await?;
        tracing::info!(%id, path = upload.path, is_replacement = earlier.is_some(), "added a track");
        let track = self.track(id).map_or(new, Arc::unwrap_or_clone);
        Ok(Added { id, track, replaced, damage: String::new() })
    }

    /// Stores the cover that a person gave to the track `from` for the track `to`.
    async fn copy_cover(&self, from: TrackId, old: &Track, to: TrackId) -> Result<Option<SeparateCover>, LibraryError> {
        if !old.cover.is_some_and(|cover| cover.is_uploaded) {
            return Ok(None);
        }
        match self.read_cover(from, old).await {
            Ok(Some(jpeg)) => self.store_cover(to, jpeg.into(), true).await.map(Some),
            Ok(None) | Err(LibraryError::Missing(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }
}
