//! The public HTTP server: source connections, listeners, HLS, playlists, pages and the admin pages that panels read.
//!
//! Read [`autoradio_icy::route::table`] first, which lists every route. [`start`] runs the server with a [`Context`].

mod bandwidth;
mod byte_range;
mod context;
mod downloads;
pub mod handover;
mod history;
pub mod hls;
mod https_ports;
mod metrics;
mod open_ports;
pub mod pages;
pub mod panel;
mod peer_service;
mod redirect;
mod response_extensions;
mod server;
mod show_cover;
pub mod status_json;

pub use bandwidth::Bandwidth;
pub use byte_range::requested_range;
pub use context::{Config, Context};
pub use hls::listeners::HlsListeners;
pub use hls::rewind::Rewind;
pub use https_ports::HttpsPorts;
pub use metrics::Metrics;
pub use open_ports::OpenPorts;
pub use peer_service::PeerService;
pub use response_extensions::{SharedResponse, Upgrade, Upgraded};
pub use server::{Listeners, start};
pub use show_cover::feed_problems;
