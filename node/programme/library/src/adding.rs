//! Makes a complete upload a track, or a track's new audio.

use std::{fs::File, io, sync::Arc};

use autoradio_machine::{
    Catalog,
    library::{LibraryWrite, Track, TrackId},
};
use tokio::task::spawn_blocking;

use crate::{
    LibraryError, Shared, TrackIndex, Upload, UploadState, WorkPermit,
    analysis::{analyse, check_length},
    audio::Reader,
    destination::{Content, Effect},
    file::audio_blocks,
    publication::Publication,
};

/// How often a file is stored while other uploads change its destination, as other copies of it do.
const ATTEMPTS_MAX: usize = 16;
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

    /// Searches the index on another thread, because the first search builds it.
    async fn search<T: Send + 'static>(
        &self,
        search: impl FnOnce(&Catalog, &mut TrackIndex) -> T + Send + 'static,
    ) -> Result<T, LibraryError> {
        let (catalog, index) = (self.files.ctx.raft.catalog(), self.index.clone());
        Ok(spawn_blocking(move || index.search(|index| search(&catalog, index))).await.map_err(io::Error::other)?)
    }

    /// The result for a file that its place already has. `None` if it has not, or if that track's audio is lost.
    pub(crate) async fn add_duplicate(
        &self,
        upload: &Upload,
        sha256: &str,
    ) -> Result<Option<UploadState>, LibraryError> {
        let content = Content::of(upload, sha256);
        let known = self.search(move |catalog, index| content.known_track(catalog, index)).await?;
        // A person's file never expires, so it replaces a fetched one.
        let Some((id, track)) = known.and_then(|id| Some((id, self.track(id).filter(|it| it.expires_ms.is_none())?)))
        else {
            return Ok(None);
        };
        let blocks = 0..audio_blocks(track.bytes) + u32::from(track.has_cover);
        let is_whole = Reader::new(self, track.audio(id)).has_all(blocks).await;
        Ok(is_whole.then(|| UploadState::Duplicate(id, Box::new(Arc::unwrap_or_clone(track)))))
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
        let (searched, file_track) = (content.clone(), new.clone());
        let destination = self.search(move |catalog, index| searched.destination(catalog, index, &file_track)).await?;
        Track::check_path(&destination.path)?;
        let (id, earlier) = (destination.id, destination.earlier());
        if self.track(earlier.unwrap_or(id)).is_some_and(|old| old.sha256.is_empty()) {
            self.find_edits(permit, earlier.unwrap_or(id)).await?;
        }
        let replaced = earlier.and_then(|id| self.track(id)).map(Arc::unwrap_or_clone);
        let audio = self.new_audio(id);
        let new = Track { added_ms: audio.added_ms, ..new.clone() };
        self.store_audio(audio, file, upload.bytes).await?;
        if new.has_cover {
            let jpeg = jpeg.to_vec();
            self.store(audio, audio_blocks(new.bytes), move || Ok(jpeg)).await?;
        }
        let publication = Publication { content: &content, destination: &destination, new: &new };
        let publish = |write: LibraryWrite, catalog: &Catalog| {
            let is_current = self.index.search(|index| content.destination(catalog, index, &new)) == destination;
            publication.command(write, catalog).filter(|_| is_current).ok_or(LibraryError::Stopped(CHANGED))
        };
        let changes_bin = !matches!(destination.effect, Effect::Known | Effect::New);
        self.propose(changes_bin.then_some(upload), publish).await?;
        tracing::info!(%id, path = upload.path, is_replacement = earlier.is_some(), "added a track");
        let track = self.track(id).map_or(new, Arc::unwrap_or_clone);
        Ok(Added { id, track, replaced, damage: String::new() })
    }
}
