//! The library, playlists, the queue, downloads, shows and episodes.

pub(crate) mod day;
pub(crate) mod download;
pub(crate) mod episode;
mod json;
pub(crate) mod library;
pub(crate) mod playlist;
pub(crate) mod queue;
mod render;
pub(crate) mod show;
