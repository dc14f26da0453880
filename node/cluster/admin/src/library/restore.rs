//! Adds the tracks, playlists, episodes and uploads of a backup that a running cluster lacks.

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{
    Command, Response,
    library::{Library, LibraryWrite},
};
use tonic::Status;

use crate::{error::from_raft, mounts};

/// With the longest paths and tags, this many tracks still fit into one log entry.
const TRACKS_PER_WRITE: usize = 50;
/// The same for episodes with the longest chapters.
const EPISODES_PER_WRITE: usize = 6;

/// Returns the numbers of tracks and of playlists that were added. The audio of an episode or an upload counts as a track.
pub(crate) async fn restore(raft: &RaftHandle, asker: &Requester, saved: &Library) -> Result<(usize, usize), Status> {
    let running = mounts::current(raft).await?;
    let (start, own) = (|| LibraryWrite::new(None, running.revision), &running.library);
    let propose = async |write| match raft
        .propose_as(asker, Command::Library(write))
        .await
        .map_err(|it| from_raft(&it))?
        .response
    {
        Response::Txn { succeeded: true, .. } => Ok(()),
        _ => Err(Status::aborted("another client changed the library at the same time; run the command again")),
    };
    let tracks: Vec<_> = saved.tracks.iter().filter(|(id, _)| !own.tracks.contains_key(*id)).collect();
    for batch in tracks.chunks(TRACKS_PER_WRITE) {
        propose(batch.iter().fold(start(), |write, (id, track)| write.track(**id, track))).await?;
    }
    let playlists: Vec<_> = saved.playlists.iter().filter(|(name, _)| !own.playlists.contains_key(*name)).collect();
    for (name, playlist) in &playlists {
        propose(start().playlist(name, Some(playlist))).await?;
    }
    let episodes: Vec<_> = saved.episodes.iter().filter(|(key, _)| !own.episodes.contains_key(*key)).collect();
    for batch in episodes.chunks(EPISODES_PER_WRITE) {
        propose(batch.iter().fold(start(), |write, (key, it)| write.episode(**key, None, Some(it), 0))).await?;
    }
    let uploads: Vec<_> = saved.uploads.iter().filter(|(key, _)| !own.uploads.contains_key(*key)).collect();
    for batch in uploads.chunks(TRACKS_PER_WRITE) {
        propose(batch.iter().fold(start(), |write, (key, it)| write.upload(**key, None, Some(it), 0))).await?;
    }
    Ok((tracks.len() + episodes.len() + uploads.len(), playlists.len()))
}
