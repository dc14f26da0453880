//! Errors from reading a source's body.

use autoradio_icy::chunked::ChunkedError;
use autoradio_media::NumberedError;

/// Why a source's body cannot be read any further.
#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    /// Reading from the connection failed.
    #[error("the connection broke: {0}")]
    Io(#[from] std::io::Error),
    /// The chunked transfer encoding is invalid.
    #[error("the source's body is damaged: {0}")]
    Chunked(#[from] ChunkedError),
    /// A numbered frame from `radioctl send` is invalid.
    #[error("the source's body is damaged: {0}")]
    Numbered(NumberedError),
}
