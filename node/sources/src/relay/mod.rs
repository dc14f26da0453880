//! Relays: mounts that one node fetches from another station, using the first URL that works.
//!
//! From the top down:
//! - `reconciler` decides which node fetches a mount.
//! - `pull`, `connection` and `takeover` write the stream to the mount's log.
//! - `choice` picks one of the URLs, and `fetch` follows it to the audio.
//! - `hls` and `stalled_playlists` handle HLS streams.
//! - `client` makes the HTTP requests.

mod choice;
mod client;
#[cfg(test)]
mod client_tests;
mod connection;
mod error;
mod fetch;
mod hls;
mod index;
mod pull;
mod reconciler;
pub mod rules;
mod stalled_playlists;
mod takeover;

use autoradio_stream::origin::Claims;

/// Starts the relay reconciler. It runs until the node stops.
pub(crate) fn start(claims: Claims) {
    let lasting = claims.context().supervisor.clone();
    lasting.supervise("relay reconciler", claims, |claims, stop| Box::pin(reconciler::reconcile(claims, stop)));
}
