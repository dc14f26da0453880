//! The errors of fetching a relay's URL.

use autoradio_stream::origin::BodyError;

/// Why a URL delivered no stream.
#[derive(Debug, thiserror::Error)]
pub(super) enum FetchError {
    /// The URL leads to an address that relays may not use.
    #[error("{0}")]
    Forbidden(String),
    /// The URL is malformed, or is not HTTP or HTTPS.
    #[error("invalid stream URL: {0}")]
    Url(String),
    /// The DNS lookup failed.
    #[error("cannot resolve {host}: {why}")]
    Resolve { host: String, why: String },
    /// No address accepted the connection.
    #[error("cannot connect to {host}: {why}")]
    Connection { host: String, why: String },
    /// The TLS setup or handshake failed.
    #[error("TLS with {host} failed: {why}")]
    Tls { host: String, why: String },
    /// A step timed out.
    #[error("timed out waiting for {what}")]
    TimedOut { what: &'static str },
    /// The response could not be parsed.
    #[error("the server sent no valid HTTP or SHOUTcast response")]
    InvalidResponse,
    /// The server returned an error status.
    #[error("the server returned HTTP {0}")]
    Status(u16),
    /// The limit on redirects or nested playlists was reached.
    #[error("too many redirects or nested playlists")]
    RedirectLoop,
    /// The response is not audio, but for example a web page.
    #[error("expected audio but got {0}")]
    NotAudio(String),
    /// The playlist has nothing playable.
    #[error("{0}")]
    Playlist(String),
    /// Reading or writing failed.
    #[error(transparent)]
    Body(#[from] BodyError),
}

impl From<std::io::Error> for FetchError {
    fn from(error: std::io::Error) -> Self {
        Self::Body(error.into())
    }
}
