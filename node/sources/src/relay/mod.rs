//! Relays: mounts that one node fetches from another station, using the first URL that works.
//!
//! From the top down:
//! - `index` and `job` list the relays of mounts and shows, and `reconciler` decides which node fetches each.
//! - `pull`, `connection` and `takeover` write the stream to the mount's log.
//! - `show_file` and `file_frames` do that for a show whose URL is a finished file.
//! - `choice` picks one of the URLs, and `fetch` follows it to the audio.
//! - `audio` reads streams and files, and `hls` reads HLS streams. Both write to a `sink`.
//! - `client` makes the HTTP requests, `icy_adapter` repairs the responses of radio servers, and `response` decodes
//!   the body.

mod audio;
mod choice;
mod client;
#[cfg(test)]
mod client_tests;
mod connection;
mod error;
mod fetch;
#[cfg(test)]
mod fetch_tests;
mod file_frames;
mod hls;
mod icy_adapter;
mod index;
mod job;
#[cfg(test)]
mod mock;
#[cfg(test)]
mod nginx_tests;
mod played_files;
mod pull;
mod reconciler;
mod response;
pub mod rules;
mod show_file;
mod sink;
mod stalled_playlists;
mod takeover;

pub(crate) use show_file::ends_with_show_file;

use autoradio_stream::origin::Claims;

/// Starts the relay reconciler. It runs until the node stops.
pub(crate) fn start(claims: Claims) {
    let lasting = claims.context().supervisor.clone();
    lasting.supervise("relay reconciler", claims, |claims, stop| Box::pin(reconciler::reconcile(claims, stop)));
}
