//! Mounts that are fetched from another station: by one node, from the first of their URLs that can be had.
//!
//! From the bottom: `client` (one answer of a server that may be asked), `still` (what it was told in vain), `hls` (a stream that comes in
//! pieces), `fetch` (from a URL to bytes of sound), `choice` (of several URLs), `pull` (into the mount's log, with `carry` and `overtake`),
//! `keep` (whose turn it is).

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

pub use self::client::Client;
use autoradio_stream::origin::Claims;

/// Sees to the mounts that are fetched from elsewhere, until the node stops.
pub(crate) fn start(claims: Claims) {
    let lasting = claims.context().lasting.clone();
    lasting.keep("the keeper of relays", claims, |claims, stop| Box::pin(reconciler::reconcile(claims, stop)));
}
