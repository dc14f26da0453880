//! Reads recordings from wherever they are stored: this node, other nodes or the archive.

mod cursor;
mod download;
mod listing;
mod locate;
mod repeated_pictures;
mod rewind;

pub use download::Download;
pub(crate) use listing::{expiring_bytes, list};
pub(crate) use locate::local_marks;
pub use locate::{Filter, SourceFilter};
pub(crate) use rewind::RewindCache;
