//! Reads a backup of AzuraCast: a ZIP file, a tar file with gzip or zstd, or an unpacked folder.
//!
//! [`Backup::open`] reads the whole backup once, as a stream. It checks every member, and keeps only the rows that an
//! import needs. [`Backup::read_files`] then reads the chosen files again, one at a time.

mod archive;
mod backup;
mod database;
#[cfg(any(test, feature = "generate"))]
pub mod generate;
mod media_folders;
mod model;
mod row;
mod schema;
mod sql;
#[cfg(test)]
mod tests;
mod zstd;

use std::{io, path::PathBuf};

pub use self::{
    backup::{Backup, LocalFile, StoredFile, is_backup},
    database::Database,
    model::{
        Broadcaster, Cues, Episode, Location, Media, Mount, Playlist, Podcast, Remote, Schedule, Station, User, Webhook,
    },
    row::Config,
    schema::Schema,
};

/// The reason why a backup cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A local file or folder is not accessible.
    #[error("cannot read {path}: {1}", path = .0.display())]
    Unreadable(PathBuf, io::Error),
    /// The archive or its dump is incomplete, or fails a check.
    #[error("the backup is damaged: {0}; copy it again, or make a new one in AzuraCast")]
    Damaged(String),
    /// A member or a row names a file outside its folder.
    #[error("the path {0:?} leaves its folder; make a new backup in AzuraCast, or correct the path there")]
    PathEscapes(String),
    /// The input is something else.
    #[error("this is not a backup of AzuraCast: {0}; make one under Administration > Backups")]
    NotABackup(&'static str),
    /// The database predates storage locations.
    #[error("the backup is from an AzuraCast before 0.11; update AzuraCast, and make a new backup")]
    TooOld,
    /// A limit is exceeded.
    #[error("the backup is too large: {0}")]
    TooLarge(String),
    /// A separate media folder has none of the files that the database names.
    #[error(
        "{} has none of the backup's music or episodes; give a station's media folder, or a copy of \
        /var/azuracast/stations",
        .0.display()
    )]
    WrongMediaFolder(PathBuf),
    /// A member could not be copied out of the archive.
    #[error("cannot write a temporary file: {0}; set TMPDIR to a folder that has room for four of the largest files")]
    Temporary(io::Error),
}

/// Every read of an archive passes through a decoder, so a failure means damage.
impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        Self::Damaged(error.to_string())
    }
}

/// Removes empty parts and `.` from a relative path. Rejects a path that could leave its folder.
fn relative_path(path: &str) -> Result<String, Error> {
    let parts = Vec::from_iter(path.split('/').filter(|part| !matches!(*part, "" | ".")));
    if path.starts_with('/') || parts.contains(&"..") {
        return Err(Error::PathEscapes(path.into()));
    }
    Ok(parts.join("/"))
}
