//! The errors of this crate.

use std::io;

use tonic::{Code, Status};

/// Why a file cannot be encoded or decoded.
#[derive(Debug, thiserror::Error)]
pub enum FormatError {
    /// A checksum is wrong, or a part of the file is missing.
    #[error("the file is damaged")]
    Damaged,
    /// A later release wrote the file.
    #[error("the file has format version {0}, which this release cannot read; upgrade this node")]
    Version(u32),
    /// A record cannot be serialized.
    #[error("cannot encode a record: {0}")]
    Encode(String),
}

/// Why data cannot be read, written or moved.
#[derive(Debug, thiserror::Error)]
pub enum DataError {
    /// This node's disk failed.
    #[error("{0}")]
    Disk(#[from] io::Error),
    /// A file cannot be decoded.
    #[error(transparent)]
    Format(#[from] FormatError),
    /// A call to another node failed.
    #[error("node {node} failed: {reason}")]
    Peer {
        /// The node's name.
        node: String,
        /// The error that the call returned.
        reason: String,
    },
    /// Another node does not know a kind of files that a later release has added.
    #[error("node {0} failed: it runs an earlier version; upgrade it")]
    EarlierRelease(String),
    /// A request to the archive or to a backup's store failed.
    #[error("{0}")]
    Store(String),
    /// The cluster is in no state to do the work. The text says why.
    #[error("{0}")]
    Blocked(String),
}

impl From<DataError> for Status {
    fn from(error: DataError) -> Self {
        let code = if matches!(error, DataError::Format(_)) { Code::DataLoss } else { Code::FailedPrecondition };
        Self::new(code, error.to_string())
    }
}
