//! Gives each path of a track a track of its own, so that an action on one leaves the others. Releases up to 1.1 made
//! one track of all files with the same content, and a client can still set several paths.

use std::{fs::File, sync::Arc};

use autoradio_machine::{
    Catalog,
    library::{AudioId, LibraryWrite, Track, TrackId},
};

use crate::{LibraryError, Shared, WorkPermit, destination::free_id, file::audio_blocks};

impl Shared {
    /// The track keeps its id and its first path.
    pub(crate) async fn separate(&self, permit: &WorkPermit, id: TrackId) -> Result<(), LibraryError> {
        let Some(first) = self.track(id).filter(|track| track.paths.len() > 1) else { return Ok(()) };
        let file = self.temporary_copy(permit, first.audio(id), first.bytes).await?;
        while let Some(old) = self.track(id).filter(|it| it.paths.len() > 1 && it.added_ms == first.added_ms) {
            permit.claim_room(old.bytes).await?;
            self.split_off_last_path(id, &old, &file).await?;
            permit.release_room();
        }
        Ok(())
    }

    async fn split_off_last_path(&self, id: TrackId, old: &Track, file: &Arc<File>) -> Result<(), LibraryError> {
        let copy_id = free_id(&self.files.ctx.raft.catalog(), old.mount.as_ref(), &old.sha256);
        // Playlists select by the time of the upload, so the copy keeps it.
        let audio = AudioId { track: copy_id, added_ms: old.added_ms };
        self.store_audio(audio, file, old.bytes).await?;
        if let Some(jpeg) = self.read_cover(id, &Track { cover: None, ..old.clone() }).await? {
            self.store(audio, audio_blocks(old.bytes), move || Ok(jpeg.into())).await?;
        }
        let mut copy = Track { cover: None, expires_ms: None, ..old.clone() };
        if let Some(cover) = old.cover
            && let Some(jpeg) = self.read_cover(id, old).await?
        {
            copy.cover = Some(self.store_cover(copy_id, jpeg.into(), cover.is_uploaded).await?);
        }
        let mut rest = old.clone();
        copy.paths = rest.paths.split_off(old.paths.len() - 1);
        let publish = |write: LibraryWrite, catalog: &Catalog| {
            let tracks = &catalog.library.tracks;
            if tracks.get(&id).is_none_or(|now| **now != *old) || tracks.contains_key(&copy_id) {
                return Err(LibraryError::Busy);
            }
            Ok(write.track(id, &rest).track(copy_id, &copy))
        };
        self.write(publish).await
    }
}
