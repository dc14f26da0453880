//! Why nothing could be fetched from a URL.

use autoradio_stream::origin::BodyError;

/// Why nothing could be fetched from a URL.
#[derive(Debug, thiserror::Error)]
pub(super) enum FetchError {
    /// It leads where relays may not go.
    #[error("{0}")]
    Forbidden(String),
    /// No URL of HTTP's.
    #[error("it is no URL of a stream: {0}")]
    Url(String),
    /// No address.
    #[error("{host} has no address: {why}")]
    Address { host: String, why: String },
    /// No connection.
    #[error("{host} cannot be reached: {why}")]
    Connection { host: String, why: String },
    /// No trust.
    #[error("no TLS with {host}: {why}")]
    Tls { host: String, why: String },
    /// It took too long.
    #[error("{what} took too long")]
    Slow { what: &'static str },
    /// What answers speaks no HTTP.
    #[error("what answers there is no server of HTTP or SHOUTcast")]
    NoHttp,
    /// It has no stream there now.
    #[error("the server answers {0}")]
    Status(u16),
    /// It goes in circles.
    #[error("it leads from one URL to the next and to no stream")]
    Circle,
    /// A page, a picture.
    #[error("there is no stream but {0}")]
    NoSound(String),
    /// Nothing in it can be played.
    #[error("{0}")]
    Playlist(String),
    /// It broke off.
    #[error(transparent)]
    Body(#[from] BodyError),
}

impl From<std::io::Error> for FetchError {
    fn from(error: std::io::Error) -> Self {
        Self::Body(error.into())
    }
}
