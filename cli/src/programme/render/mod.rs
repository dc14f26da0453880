//! Formats replies as text. Performs no I/O.

mod downloads;
mod episodes;
mod library;
mod library_sync;
mod playlist_rules;
mod playlists;
mod programme;
mod queue;
mod shows;

pub(crate) use downloads::{download, downloads};
pub(crate) use episodes::{episode, episodes, upload, uploads};
pub(crate) use library::{
    changed_tracks, deleted_tracks, deletion_question, discarded, folders, track, tracks, unfinished, uploaded,
};
pub(crate) use library_sync::{removal_question, synchronized};
pub(crate) use playlists::{playlist, playlists, saved_playlist};
pub(crate) use programme::programme;
pub(crate) use queue::{queue, song};
pub(crate) use shows::{broadcasts, show_details, shows};
