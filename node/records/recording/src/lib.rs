//! Records the frames of mounts on two nodes, reads them back, and expires them. `autoradio-files` looks after the copies.
//!
//! The daemon, the admin service and HLS rewind all use the handle [`Recordings`]. To understand the crate, read
//! `docs/architecture/recording.md`, and then the pure decisions in `rules`.

mod block;
mod builder;
mod disk;
mod error;
mod file_name;
mod format;
mod handle;
mod kind;
mod metrics;
mod read;
mod record;
mod rules;
#[cfg(test)]
mod sample;
mod shared;
mod upkeep;

pub use block::RecordedMark;
pub use error::RecordingError;
pub use file_name::RecordedSource;
pub use handle::Recordings;
pub use metrics::Metrics;
pub use read::{Download, Filter, SourceFilter};
pub use rules::retention::{EPISODES_KEEP_S, makes_episodes};
