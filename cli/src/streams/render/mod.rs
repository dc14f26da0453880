//! Formats replies as text. Performs no I/O.

mod files;
mod format;
mod listener_urls;
pub(crate) mod mount;
pub(crate) mod playing;

pub(crate) use files::files;
pub(crate) use mount::{created, list, reset, show};
pub(crate) use playing::{impaired_mounts, playing_sentence};
