//! The crate's error type.

use std::{error::Error as _, io};

use crate::{HEAD_BYTES_MAX, tls::TlsError};

/// An error of any type.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// Why a request failed. No message contains the URL's credentials, path or query.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The URL has no host, or is not HTTP or HTTPS.
    #[error("invalid URL: {0}")]
    Url(String),
    /// The DNS lookup failed.
    #[error("cannot resolve {0}: {1}")]
    Resolve(String, #[source] io::Error),
    /// The address filter rejected every address of the host.
    #[error("{0}")]
    Forbidden(BoxError),
    /// No address accepted the connection.
    #[error("cannot connect to {0}: {1}")]
    Connect(String, #[source] io::Error),
    /// TLS could not be set up.
    #[error(transparent)]
    TlsSetup(#[from] TlsError),
    /// The TLS handshake failed.
    #[error("TLS with {0} failed: {1}")]
    Handshake(String, #[source] io::Error),
    /// The response head exceeds [`HEAD_BYTES_MAX`].
    #[error("the response head is larger than the limit of {} KiB", HEAD_BYTES_MAX / 1024)]
    HeadTooLarge,
    /// The server closed the connection, or sent something other than HTTP.
    #[error("the server sent no valid HTTP response: {0}")]
    InvalidResponse(#[source] hyper::Error),
    /// The connection broke.
    #[error("the request failed: {0}")]
    Io(#[source] io::Error),
}

impl Error {
    /// Whether the server may have received the request.
    #[must_use]
    pub fn may_have_sent(&self) -> bool {
        matches!(self, Self::HeadTooLarge | Self::InvalidResponse(_) | Self::Io(_))
    }
}

impl From<hyper::Error> for Error {
    fn from(error: hyper::Error) -> Self {
        match io_cause(&error) {
            _ if error.is_parse_too_large() => Self::HeadTooLarge,
            Some(cause) => Self::Io(cause),
            None => Self::InvalidResponse(error),
        }
    }
}

/// Copies the IO error behind `error`, because hyper's own message names only the step that failed.
pub(crate) fn io_cause(error: &hyper::Error) -> Option<io::Error> {
    let cause: &io::Error = error.source()?.downcast_ref()?;
    Some(io::Error::new(cause.kind(), cause.to_string()))
}
