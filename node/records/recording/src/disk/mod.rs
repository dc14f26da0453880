//! Writes and reads the recording files on this node. All functions here block.

#[cfg(test)]
mod fixture_tests;
mod recover;
mod select;
#[cfg(test)]
mod tests;
mod writer;

pub(crate) use recover::{put, recover};
pub(crate) use select::{Selection, select};
pub(crate) use writer::OpenFile;

/// The folder `recordings` in the data folder.
pub(crate) type Store = autoradio_files::disk::Folder<crate::file_name::FileInfo>;
