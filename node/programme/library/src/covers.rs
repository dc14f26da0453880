//! Reads the covers of tracks, and stores those that do not come with the audio.

use autoradio_machine::{
    Catalog,
    bin::BinId,
    library::{AudioId, LibraryWrite, SeparateCover, Track, TrackId},
};
use autoradio_text::invalid;
use bytes::Bytes;
use futures_util::future::BoxFuture;

use crate::{Library, LibraryError, Shared, Task, analysis::convert_picture, file::audio_blocks};

/// The path at which every node serves a track's cover; empty if the track has none. Browsers cache a cover, so the
/// path changes with it.
#[must_use]
pub fn cover_path(id: TrackId, track: &Track) -> String {
    match track.cover {
        Some(cover) => format!("/api/covers/{id}.jpg?v={}", cover.added_ms),
        None if !track.has_cover => String::new(),
        None if track.is_replaced => format!("/api/covers/{id}.jpg?v={}", track.added_ms),
        None => format!("/api/covers/{id}.jpg"),
    }
}

/// Lets a separate cover be deleted from `from_ms` on, unless it is still in use: by `track`, which is its track after
/// the write, or by an entry of the bin that is not `leaving`.
#[must_use]
pub fn release_cover(
    write: LibraryWrite,
    catalog: &Catalog,
    cover: Option<AudioId>,
    track: Option<&Track>,
    leaving: &[BinId],
    from_ms: u64,
) -> LibraryWrite {
    let Some(cover) = cover else { return write };
    let staying = catalog.bin.versions(cover.track).filter(|(id, _)| !leaving.contains(id)).map(|(_, version)| version);
    let is_used = staying.chain(track).any(|it| it.cover_audio(cover.track) == Some(cover));
    if is_used { write } else { write.discard(cover, Some(from_ms)) }
}

impl Shared {
    pub(crate) async fn read_cover(&self, id: TrackId, track: &Track) -> Result<Option<Bytes>, LibraryError> {
        let (audio, block) = match track.cover_audio(id) {
            Some(audio) => (audio, 0),
            None if track.has_cover => (track.audio(id), audio_blocks(track.bytes)),
            None => return Ok(None),
        };
        let file = self.copy(audio, format!("{audio}.jpg"), block..block + 1).await?;
        self.read_at(file, 0).await.map(Some)
    }

    pub(crate) async fn store_cover(
        &self,
        id: TrackId,
        jpeg: Vec<u8>,
        is_uploaded: bool,
    ) -> Result<SeparateCover, LibraryError> {
        let audio = self.new_audio(id);
        self.announce(audio).await?;
        self.store(audio, 0, move || Ok(jpeg)).await?;
        Ok(SeparateCover { added_ms: audio.added_ms, is_uploaded })
    }
}

impl Library {
    /// Reads a track's cover, which is a JPEG file. `None` if there is no such track, or it has no cover.
    pub fn cover(&self, id: TrackId) -> BoxFuture<'_, Result<Option<Bytes>, LibraryError>> {
        Box::pin(async move {
            let Some(track) = self.0.track(id) else { return Ok(None) };
            self.0.read_cover(id, &track).await
        })
    }

    /// Converts a picture, and stores it as a cover for each of the tracks. A cover expires unless the caller writes it
    /// to its track within a day.
    pub fn store_covers(
        &self,
        task: Task,
        picture: Bytes,
        tracks: Vec<TrackId>,
    ) -> BoxFuture<'_, Result<Vec<(TrackId, SeparateCover)>, LibraryError>> {
        Box::pin(self.run_task(task, move |permit| async move {
            let jpeg = convert_picture(&permit, picture.into()).await?;
            if jpeg.is_empty() {
                return Err(invalid!(
                    "the cover must be a JPEG, PNG, GIF, WebP or BMP picture of up to 4096 x 4096 pixels"
                )
                .into());
            }
            permit.claim_room((jpeg.len() * tracks.len()) as u64).await?;
            let mut covers = Vec::new();
            for id in tracks {
                covers.push((id, self.0.store_cover(id, jpeg.clone(), true).await?));
            }
            Ok(covers)
        }))
    }
}
