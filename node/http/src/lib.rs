//! The public HTTP server: source connections, listeners, HLS, playlists, pages and the admin pages that panels read.
//!
//! Start with [`route`], which maps a request to its handler, and with [`start`].

pub mod alias;
mod bandwidth;
mod context;
pub mod handover;
pub mod hls;
mod https_ports;
mod metrics;
pub mod panel;
mod peer_service;
mod redirect;
pub mod route;
mod server;
pub mod status_json;

pub use bandwidth::Bandwidth;
pub use context::{Config, Context};
pub use hls::listeners::HlsListeners;
pub use https_ports::HttpsPorts;
pub use metrics::Metrics;
pub use peer_service::PeerService;
pub use server::start;
