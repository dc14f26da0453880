//! The settings of mounts, shows, playlists, DJs and alerts, shared by the daemon and `radioctl`. It does no IO.
//!
//! Read `tables/playlist.rs` first. Each [`Resource`] has a table with one [`Setting`] for each field of its message in
//! the API. radioctl's options, the keys of a file for `apply`, the checks of limits, the console's fields and
//! `docs/reference/settings.md` all follow from that table.
//!
//! - [`change`] and [`Resource::read`] change and read a stored resource.
//! - [`Json`] is the public JSON form of settings. [`Setting::value_in`] reads one setting from it.
//! - [`ETag`] is the version of a resource.

mod definition;
mod etag;
mod json;
pub mod redacted_urls;
mod resource;
mod stored;
mod tables;
#[cfg(test)]
mod tests;
mod value;

pub use definition::{Kind, Setting};
pub use etag::ETag;
pub use json::Json;
pub use resource::{Resource, Settings, change, clear, clearable, omitted, restrictions};
pub use tables::{TABLES, mount::apply};
