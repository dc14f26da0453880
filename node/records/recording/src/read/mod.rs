//! Reads recordings from wherever they are stored: this node, other nodes or the archive.

mod cursor;
mod download;
mod listing;
mod locate;
mod rewind;

pub(crate) use cursor::Cursor;
pub use download::Download;
pub(crate) use listing::list;
pub use locate::Filter;
pub(crate) use locate::files_on;
pub(crate) use rewind::RewindCache;
