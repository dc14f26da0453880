//! Adds episodes that have no broadcast, deletes episodes, and stores the covers of episodes.

use std::{fs::File, io, io::Write};

use autoradio_library::{LibraryError, UNDO_MS, WorkPermit, length_max, retention::BUILD_WINDOW_S};
use autoradio_machine::{
    COVER_BYTES_MAX, Catalog, Level, Machine, UniqueId,
    library::{BroadcastKey, Clip, Episode, EpisodeSource, LibraryWrite, Track},
};
use autoradio_media::sniff::image_type;
use autoradio_text::{InvalidValue, invalid};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::task::spawn_blocking;

use super::{Edit, Editor, store_episode_audio, warnings};

impl Edit {
    /// A new uploaded episode with these details. It has no audio yet.
    ///
    /// # Errors
    /// A detail is invalid.
    pub fn new_episode(&self, upload_id: UniqueId, now_ms: u64) -> Result<Episode, InvalidValue> {
        if self.trim_start_ms.or(self.trim_end_ms).is_some() {
            return Err("a new episode cannot have a trim; trim it after the upload".into());
        }
        let track = Track { paths: vec!["episode".into()], ..Track::default() };
        let blank = Episode {
            aired_ms: now_ms..now_ms,
            source: EpisodeSource::Upload,
            upload_id: Some(upload_id),
            untrimmed: Clip { track, ..Clip::default() },
            ..Episode::default()
        };
        self.describe(&blank, now_ms)
    }
}

impl Editor {
    /// Podcast apps show only one of two episodes that have the same guid.
    pub(super) fn check_guid(&self, catalog: &Catalog, key: &BroadcastKey, new: &Episode) -> Result<(), InvalidValue> {
        let guid = new.guid_in(self.show.id, &key.episode_id());
        match catalog.episode_with_guid(&self.mount, self.show.id, &guid) {
            Some((other, episode)) if other != *key => {
                let title = episode.title_in(&self.show, &other);
                Err(invalid!("the episode {title:?} has the same guid; each episode needs its own").in_field("guid"))
            }
            _ => Ok(()),
        }
    }

    /// Adds an episode from [`Edit::new_episode`], with the file as its audio. Returns a warning, or an empty text.
    pub fn add(self, file: File, permit: WorkPermit, new: Episode) -> BoxFuture<'static, Result<String, LibraryError>> {
        Box::pin(async move {
            let free_key = |catalog: &Catalog| {
                let key = catalog.key_for_upload(&self.mount, self.show.id, self.regular_start);
                key.ok_or_else(|| invalid!("the publication time is out of range"))
            };
            let (key, length) = (free_key(&self.catalog())?, length_max(file.metadata()?.len()));
            let (untrimmed, format, damage) =
                store_episode_audio(&permit, file, length, (&self.mount, &self.show), &key).await?;
            let new = Episode { untrimmed, format, ..new };
            let build = |catalog: &Catalog, write: LibraryWrite, now_ms: u64| {
                // Another node may have finished the same upload. This audio then stays discarded.
                if new.upload_id.is_some_and(|id| catalog.uploaded_episode(&self.mount, self.show.id, id).is_some()) {
                    return Ok(write);
                }
                let key = free_key(catalog)?;
                self.check_guid(catalog, &key, &new)?;
                Ok(write.episode(key, None, Some(&Episode { available_ms: now_ms, ..new.clone() }), now_ms))
            };
            self.write(build).await?;
            Ok(warnings(&damage, None))
        })
    }

    /// Moves the episode to the bin.
    pub fn delete(&self) -> BoxFuture<'_, Result<(), LibraryError>> {
        let level = self.library.context().raft.read(Machine::level);
        Box::pin(self.write(move |catalog, write, now_ms| match self.episode(catalog) {
            Some((key, old)) if old.is_uploaded() => Ok(write.move_episode_to_bin(key)),
            Some(_) if level < Level::ELEVENTH => {
                Err("upgrade all nodes first, or withdraw the episode instead".into())
            }
            // It would be built again.
            Some((_, old)) if now_ms < old.aired_ms.end + BUILD_WINDOW_S * 1_000 => {
                Err("an episode can be deleted two days after its broadcast; until then, withdraw it".into())
            }
            Some((key, _)) => Ok(write.move_episode_to_bin(key)),
            None => Ok(write),
        }))
    }

    /// Gives the episode a cover. An empty picture removes it.
    pub fn set_cover(&self, picture: Bytes) -> BoxFuture<'_, Result<(), LibraryError>> {
        Box::pin(async move {
            let cover = if picture.is_empty() { None } else { Some(self.store_cover(picture).await?) };
            let build = |catalog: &Catalog, write: LibraryWrite, now_ms: u64| {
                let (key, old) = self.episode(catalog).ok_or("the episode has been deleted")?;
                let new = Episode { cover: cover.clone(), ..old.clone() };
                Ok(write.episode(key, Some(old), Some(&new), now_ms + UNDO_MS))
            };
            self.write(build).await
        })
    }

    /// The picture is not scaled like a track's, because podcast directories want at least 1,400 pixels.
    async fn store_cover(&self, picture: Bytes) -> Result<Clip, LibraryError> {
        let name = match image_type(&picture).filter(|_| picture.len() <= COVER_BYTES_MAX) {
            Some("image/jpeg") => "cover.jpg",
            Some("image/png") => "cover.png",
            _ => {
                let max_mib = COVER_BYTES_MAX >> 20;
                return Err(invalid!("the cover must be a JPEG or PNG picture of up to {max_mib} MiB").into());
            }
        };
        let track = Track { mount: Some(self.mount.clone()), paths: vec![name.into()], ..Track::default() };
        let store = |permit: WorkPermit| async move {
            let folder = permit.work_folder().await?;
            let write = move || {
                let mut file = tempfile::tempfile_in(folder)?;
                file.write_all(&picture).map(|()| file)
            };
            let file = spawn_blocking(write).await.map_err(io::Error::other)??;
            permit.store_clip(file, track).await
        };
        self.library.run_task(self.task.clone(), store).await
    }
}
