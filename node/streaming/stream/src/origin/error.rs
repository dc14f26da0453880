//! Errors from claiming a mount and from reading a source's body.

use autoradio_icy::chunked::ChunkedError;
use autoradio_media::SenderProtocolError;

use super::StoreError;

/// Why a mount could not be claimed.
#[derive(Debug, thiserror::Error)]
pub enum ClaimError {
    /// Another source holds the mount.
    #[error("another source is sending to the mount")]
    MountInUse,
    /// The claim could not be recorded. A later attempt may succeed.
    #[error(transparent)]
    NotRecorded(StoreError),
}

/// Why a writer cannot continue its stream after it lost its claim.
#[derive(Debug, thiserror::Error)]
pub enum ReclaimError {
    /// The last attempt to claim the mount failed.
    #[error(transparent)]
    Claim(#[from] ClaimError),
    /// The log has another source's frames after the writer's own.
    #[error("another source was on air meanwhile")]
    Interrupted,
}

/// Why a source's body cannot be read any further.
#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    /// Reading from the connection failed.
    #[error("the connection broke: {0}")]
    Io(#[from] std::io::Error),
    /// The chunked transfer encoding is invalid.
    #[error("the source's request body is malformed: {0}")]
    Chunked(#[from] ChunkedError),
    /// A numbered frame from `radioctl send` is invalid.
    #[error("the source's request body is malformed: {0}")]
    Numbered(SenderProtocolError),
}
