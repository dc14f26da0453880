//! Saves the song lists in the data folder, and loads them when the node starts.

use std::{
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use autoradio_placement::seeded_hash::mix;
use autoradio_runtime::atomic_file::{self, Options};
use tokio::{task::spawn_blocking, time::sleep};
use tokio_util::sync::CancellationToken;

use super::{Lists, Songs};

const FILE_NAME: &str = "recent-songs.json";
/// The shortest time between two saves.
const SAVE_INTERVAL_MIN: Duration = Duration::from_secs(2);
/// The average write rate. A larger file is saved less often: about every two minutes with a thousand mounts.
const SAVED_BYTES_PER_S: u64 = 20_000;
/// The wait after a failed save, which also limits the warnings in the log.
const RETRY_DELAY: Duration = Duration::from_secs(300);

pub(super) async fn run(songs: &Songs, stop: CancellationToken) {
    let path = songs.context.data_dir.join(FILE_NAME);
    match on_blocking_thread(&path, |path| load(&path)).await {
        Ok(lists) => songs.merge(lists),
        Err(error) => {
            tracing::warn!(%error, path = %path.display(), "cannot read the recent songs; starting without them")
        }
    }
    let digest = || songs.with_lists(|lists| lists.values().fold(0, |digest, list| mix(digest ^ list.digest())));
    let (mut saved, mut delay) = (0, SAVE_INTERVAL_MIN);
    loop {
        let is_stopping = stop.run_until_cancelled(sleep(delay)).await.is_none();
        let current = digest();
        delay = SAVE_INTERVAL_MIN;
        // The last save records that the current songs were still on air, so that they continue after a restart.
        if current != saved || (is_stopping && current != 0) {
            let lists = songs.with_lists(|lists| lists.clone());
            match on_blocking_thread(&path, move |path| save(&path, &lists)).await {
                Ok(bytes) => (saved, delay) = (current, delay.max(Duration::from_secs(bytes / SAVED_BYTES_PER_S))),
                Err(error) => {
                    tracing::warn!(%error, path = %path.display(), "cannot save the recent songs; retrying in 5 minutes");
                    delay = RETRY_DELAY;
                }
            }
        }
        if is_stopping {
            return;
        }
    }
}

async fn on_blocking_thread<T: Send + 'static>(
    path: &Path,
    work: impl FnOnce(PathBuf) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let path = path.to_owned();
    spawn_blocking(move || work(path)).await?
}

fn load(path: &Path) -> io::Result<Lists> {
    match std::fs::read(path) {
        Ok(json) => Ok(serde_json::from_slice(&json)?),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Lists::new()),
        Err(error) => Err(error),
    }
}

/// Replaces the file atomically, and returns its size in bytes.
fn save(path: &Path, lists: &Lists) -> io::Result<u64> {
    let json = serde_json::to_vec(lists)?;
    atomic_file::replace(path, &json, Options::DURABLE)?;
    Ok(json.len() as u64)
}

#[cfg(test)]
mod tests {
    use autoradio_placement::example::name;

    use super::*;

    /// The first version of the format. Later releases must still read it.
    const SAVED: &str = r#"{"/live.mp3":{"created":7,"entries":[{"song":{"started_ms":9000,"revision":1,"title":"Ann - Two\u001fhttps://a.test/2.png","streamer":"Late Show"}},{"song":{"started_ms":1000,"revision":0,"title":"Ann - One"},"ended_ms":5000}],"seen_ms":9500}}"#;

    #[test]
    fn saved_lists_keep_their_format() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(FILE_NAME);
        assert!(load(&path).unwrap().is_empty());
        std::fs::write(&path, SAVED).unwrap();
        let lists = load(&path).unwrap();
        let plays = lists[&name("/live.mp3")].plays(None);
        assert_eq!((plays[0].song.title.url(), plays[1].duration_ms), ("https://a.test/2.png", 4_000));
        save(&path, &lists).unwrap();
        assert_eq!(std::fs::read_to_string(&path).unwrap(), SAVED);
        std::fs::write(&path, &SAVED[..40]).unwrap();
        assert!(load(&path).is_err());
    }
}
