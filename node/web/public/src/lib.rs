//! The listeners' side of a station: the public page, the web player, the now-playing API in AzuraCast's format,
//! recent songs, covers and song requests.
//!
//! The daemon creates a [`Public`] from a [`Context`], starts it, and merges its router into the HTTP server's. Read
//! `rules/stations.rs` first, which decides what is listed, and then `songs/mod.rs`.

mod context;
mod handle;
mod http;
mod requests;
mod rules;
mod songs;

pub use context::Context;
pub use handle::Public;
pub use http::player_script;
