//! Why no more of a source's body comes.

use autoradio_icy::chunked::ChunkedError;
use autoradio_media::NumberedError;

/// Why no more of a source's body comes.
#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    /// The other side is gone.
    #[error("the connection broke: {0}")]
    Io(#[from] std::io::Error),
    /// Its framing.
    #[error("the source's body is damaged: {0}")]
    Chunked(#[from] ChunkedError),
    /// Its numbered frames.
    #[error("the source's body is damaged: {0}")]
    Numbered(NumberedError),
}
