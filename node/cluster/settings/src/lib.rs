//! The definition of each mount setting, shared by the daemon and `radioctl`. It does no IO.
//!
//! Read `table.rs` first: [`ALL`] has one [`Setting`] for each field of the API's `MountSettings` and of the stored
//! `Mount`. radioctl's options, the keys of a mounts file, the rows of `show-mount` and `docs/reference/settings.md`
//! all follow from that table.
//!
//! - [`apply`], [`clear`] and [`to_wire`] change and read a stored mount.
//! - [`Json`] is the public JSON form of a mount's settings. [`Setting::value_in`] reads one setting from it.

mod definition;
mod etag;
mod json;
pub mod redacted_urls;
mod stored;
mod table;
#[cfg(test)]
mod tests;

pub use definition::{Kind, Setting};
pub use etag::ETag;
pub use json::Json;
pub use stored::{MountSettingError, apply, clear, clearable, to_wire};
pub use table::ALL;
