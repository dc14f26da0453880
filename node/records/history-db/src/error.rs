//! Errors of the history database, classified by how the caller should react.

use std::io;

use autoradio_text::Action;
use rusqlite::ErrorCode;

/// The result of a database operation.
pub type Result<T> = std::result::Result<T, Error>;

/// A failed database operation. A failed write changes nothing.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file is corrupt. Set it aside and refill a new one from another node.
    #[error("the history database is damaged: {0}")]
    Damaged(String),
    /// The disk is full, or the database has reached its size limit.
    #[error("no space for the history database: free some disk space or raise the size limit")]
    Full,
    /// A later release wrote the data.
    #[error("the history data has format version {0}, which this release cannot read: upgrade this node")]
    TooNew(u32),
    /// A batch starts after the last record that the database holds.
    #[error("a batch of history records starts after number {after}, but this node only has records up to {have}")]
    Gap {
        /// The sequence number to fetch from.
        have: u64,
        /// The start of the rejected batch.
        after: u64,
    },
    /// The request is malformed or exceeds a limit.
    #[error("{0}")]
    Invalid(String),
    /// The requested mount does not exist, and has no records.
    #[error("there is no mount {0}, and no history of it{advice}", advice = Action::ListMounts)]
    UnknownMount(String),
    /// Another thread interrupted the query.
    #[error("the history query was cancelled")]
    Interrupted,
    /// A file operation failed, or the output was closed.
    #[error("history input or output failed: {0}")]
    Io(#[from] io::Error),
    /// Any other failure of SQLite, such as a disk error.
    #[error("the history database failed: {0}")]
    Sqlite(#[source] rusqlite::Error),
}

impl From<rusqlite::Error> for Error {
    fn from(error: rusqlite::Error) -> Self {
        use rusqlite::Error::{FromSqlConversionFailure, IntegralValueOutOfRange, InvalidColumnType, Utf8Error};
        // The tables are STRICT, so only damage produces a value of the wrong type.
        let bad_value = matches!(
            error,
            FromSqlConversionFailure(..) | IntegralValueOutOfRange(..) | InvalidColumnType(..) | Utf8Error(..)
        );
        match error.sqlite_error_code() {
            Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase) => Self::Damaged(error.to_string()),
            Some(ErrorCode::DiskFull) => Self::Full,
            Some(ErrorCode::OperationInterrupted) => Self::Interrupted,
            _ if bad_value => Self::Damaged(error.to_string()),
            _ => Self::Sqlite(error),
        }
    }
}

impl From<rusqlite::types::FromSqlError> for Error {
    fn from(error: rusqlite::types::FromSqlError) -> Self {
        Self::Damaged(error.to_string())
    }
}

impl From<csv::Error> for Error {
    fn from(error: csv::Error) -> Self {
        Self::Io(error.into())
    }
}

impl From<jiff::Error> for Error {
    fn from(error: jiff::Error) -> Self {
        Self::Invalid(format!("invalid date or time: {error}"))
    }
}
