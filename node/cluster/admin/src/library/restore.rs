//! Adds the tracks and playlists of a backup that a running cluster lacks.

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{
    Command, Response,
    library::{Library, LibraryWrite},
};
use tonic::Status;

use crate::{error::from_raft, mounts};

/// With the longest paths and tags, this many tracks still fit into one log entry.
const TRACKS_PER_WRITE: usize = 50;

/// Returns the numbers of tracks and of playlists that were added.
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
    Ok((tracks.len(), playlists.len()))
}
