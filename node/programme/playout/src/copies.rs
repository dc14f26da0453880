//! Copies tracks to this node in the background, so that a large or distant one does not hold up the programme.

use std::{collections::BTreeMap, fs::File, io, sync::Arc, time::Duration};

use autoradio_files::Locked;
use autoradio_library::{Library, LibraryError};
use autoradio_machine::library::AudioId;
use futures_util::{
    FutureExt,
    future::{BoxFuture, Shared},
};
use tokio::time::{Instant, timeout_at};
use tokio_util::task::AbortOnDropHandle;

use crate::{
    error::PlayoutError,
    rules::{Clip, Mix},
};

/// The most copies that continue after their jobs have ended.
const WAITING_MAX: usize = 4;

#[derive(Clone)]
enum Failure {
    /// No reachable node has the track.
    Missing(String),
    Cache(String),
}

type Transfer = Shared<BoxFuture<'static, Result<Arc<File>, Failure>>>;

/// The copies that are in flight. Clones share them, and dropping the last one stops them.
#[derive(Clone, Default)]
pub(crate) struct Copies(Arc<Locked<BTreeMap<AudioId, Transfer>>>);

impl Copies {
    /// Opens the track of each clip. A track that takes longer than `timeout` fails, and its copy continues.
    pub(crate) async fn open(
        &self,
        library: &Library,
        mix: &Mix,
        timeout: Duration,
    ) -> Result<Vec<Arc<File>>, PlayoutError> {
        let (mut files, deadline) = (Vec::new(), Instant::now() + timeout);
        for &Clip { audio, bytes, .. } in &mix.clips {
            let Ok(opened) = timeout_at(deadline, self.transfer(library, audio, bytes)).await else {
                return Err(PlayoutError::Track(audio.track, "it is still being copied to this server".into()));
            };
            self.0.with(|transfers| transfers.remove(&audio));
            files.push(opened.map_err(|failure| match failure {
                Failure::Missing(why) => PlayoutError::Track(audio.track, why),
                // Another node must take over.
                Failure::Cache(why) => io::Error::other(why).into(),
            })?);
        }
        Ok(files)
    }

    fn transfer(&self, library: &Library, audio: AudioId, bytes: u64) -> Transfer {
        self.0.with(|transfers| {
            // A finished copy is in the library's cache.
            transfers.retain(|_, transfer| transfer.clone().now_or_never().is_none());
            let transfer = transfers.remove(&audio).unwrap_or_else(|| start(library.clone(), audio, bytes));
            if transfers.len() < WAITING_MAX {
                transfers.insert(audio, transfer.clone());
            }
            transfer
        })
    }
}

fn start(library: Library, audio: AudioId, bytes: u64) -> Transfer {
    let task = AbortOnDropHandle::new(tokio::spawn(async move { library.open(audio, bytes).await }));
    let result = task.map(|result| match result {
        Ok(Ok(file)) => Ok(Arc::new(file)),
        Ok(Err(error @ LibraryError::Missing(_))) => Err(Failure::Missing(error.to_string())),
        Ok(Err(error)) => Err(Failure::Cache(error.to_string())),
        Err(error) => Err(Failure::Cache(error.to_string())),
    });
    result.boxed().shared()
}
