//! Copies tracks to this node in the background, so that a large or distant one does not hold up the programme.

use std::{collections::BTreeMap, fs::File, io, time::Duration};

use autoradio_library::{Library, LibraryError};
use autoradio_machine::library::AudioId;
use tokio::time::{Instant, timeout_at};
use tokio_util::task::AbortOnDropHandle;

use crate::{
    error::PlayoutError,
    rules::{Clip, Mix},
};

/// The most copies that continue after their tracks were passed over.
const WAITING_MAX: usize = 4;

/// The copies that did not finish in time. Dropping it stops them.
#[derive(Default)]
pub(crate) struct Copies(BTreeMap<AudioId, AbortOnDropHandle<Result<File, LibraryError>>>);

impl Copies {
    /// Opens the track of each clip. A track that takes longer than `timeout` fails, and its copy continues.
    pub(crate) async fn open(
        &mut self,
        library: &Library,
        mix: &Mix,
        timeout: Duration,
    ) -> Result<Vec<File>, PlayoutError> {
        // A finished copy is in the library's cache.
        self.0.retain(|_, task| !task.is_finished());
        let (mut files, deadline) = (Vec::new(), Instant::now() + timeout);
        for &Clip { audio, bytes, .. } in &mix.clips {
            let library = library.clone();
            let start = || AbortOnDropHandle::new(tokio::spawn(async move { library.open(audio, bytes).await }));
            let mut task = self.0.remove(&audio).unwrap_or_else(start);
            let Ok(opened) = timeout_at(deadline, &mut task).await else {
                self.0.extend((self.0.len() < WAITING_MAX).then_some((audio, task)));
                return Err(PlayoutError::Track(audio.track, "it is still being copied to this node".into()));
            };
            files.push(opened.map_err(io::Error::other)?.map_err(|error| match error {
                LibraryError::Missing(_) => PlayoutError::Track(audio.track, error.to_string()),
                // The cache has failed, so another node must take over.
                error => io::Error::other(error).into(),
            })?);
        }
        Ok(files)
    }
}
