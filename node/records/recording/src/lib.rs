//! Records the frames of mounts on two nodes, repairs and expires the copies, and moves them to the archive.
//!
//! The daemon, the admin service and HLS rewind all use the handle [`Recordings`]. To understand the crate, read
//! `docs/architecture/recording.md`, and then the pure decisions in `rules`.

mod archive;
mod block;
mod disk;
mod error;
mod file_name;
mod format;
mod handle;
mod locked;
mod metrics;
mod notice;
mod peer_service;
mod read;
mod record;
mod rules;
#[cfg(test)]
mod sample;
mod shared;
mod upkeep;

pub use block::RecordedMark;
pub use error::RecordingError;
pub use format::FormatError;
pub use handle::Recordings;
pub use metrics::Metrics;
pub use read::{Download, Filter};
pub use shared::Context;
