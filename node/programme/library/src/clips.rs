//! Stores the audio of episodes and of files that were uploaded for broadcasts.

use std::{fs::File, path::PathBuf, sync::Arc, time::Duration};

use autoradio_files::DataError;
use autoradio_machine::{
    MountName,
    library::{Clip, Track, TrackId},
};
use autoradio_placement::nodes::eligibility::is_alive;
use futures_util::future::BoxFuture;
use tokio::time::{sleep, timeout};

use crate::{
    Library, LibraryError, Shared, WorkPermit, analysis::analyse, audio::Reader, file::audio_blocks, work::random,
};

/// New audio waits this long for its second copy. A slower repair goes on afterwards.
const COPY_TIMEOUT: Duration = Duration::from_secs(20);
const COPY_POLL_INTERVAL: Duration = Duration::from_millis(250);

impl WorkPermit {
    /// Measures a file, and describes it as a track of `mount`. Also returns the decoder's last error, or an empty text.
    /// The tags are empty if the file has none.
    pub fn measure<'a>(
        &'a self,
        file: &'a File,
        mount: &'a MountName,
        name: &'a str,
    ) -> BoxFuture<'a, Result<(Track, String), LibraryError>> {
        Box::pin(async move {
            let found = analyse(self, file, "").await?;
            let (mount, paths) = (Some(mount.clone()), vec![name.to_owned()]);
            Ok((
                Track { mount, paths, levels: found.track.levels, tags: found.track.tags, ..Track::default() },
                found.damage,
            ))
        })
    }

    /// Stores a file under a new id, and waits for its second copy. The audio expires unless the caller writes the
    /// clip to the index within a day.
    pub fn store_clip(&self, file: File, track: Track) -> BoxFuture<'_, Result<Clip, LibraryError>> {
        Box::pin(async move {
            let (shared, file) = (&*self.library.0, Arc::new(file));
            let bytes = file.metadata()?.len();
            self.claim_room(bytes).await?;
            let track = Track { bytes, has_cover: false, added_ms: shared.files.now_ms(), ..track };
            track.check()?;
            let clip = Clip { id: TrackId(random()?), track };
            self.count_stored(clip.audio(), bytes);
            shared.store_audio(clip.audio(), &file, bytes).await?;
            self.release_room();
            if timeout(COPY_TIMEOUT, self.library.wait_for_copy(&clip)).await.is_err() {
                tracing::info!(audio = %clip.audio(), "new audio has only one copy so far");
            }
            Ok(clip)
        })
    }

    /// The folder for temporary files. It is on the data folder's disk, because `/tmp` may be in memory.
    pub fn work_folder(&self) -> BoxFuture<'_, Result<PathBuf, DataError>> {
        Box::pin(self.library.0.work_folder())
    }
}

impl Library {
    async fn wait_for_copy(&self, clip: &Clip) {
        let files = &self.0.files;
        loop {
            let (view, unable) = (files.ctx.view.now(), files.unable_nodes());
            let mut others = view.catalog.members.keys().filter(|node| **node != view.me && !unable.contains(node));
            if !others.any(|node| is_alive(&view, *node))
                || Reader::elsewhere(&self.0, clip.audio()).has_all(0..audio_blocks(clip.track.bytes)).await
            {
                return;
            }
            sleep(COPY_POLL_INTERVAL).await;
        }
    }
}

impl Shared {
    pub(crate) async fn work_folder(&self) -> Result<PathBuf, DataError> {
        let (old, new) = (self.cache.clone(), self.cache.clone());
        self.work_folder_cleared.get_or_try_init(|| self.files.on_disk(move |_| old.clear_work_folder())).await?;
        self.files.on_disk(move |_| new.work_folder()).await
    }
}
