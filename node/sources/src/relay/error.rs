//! The errors of fetching a relay's URL.

use autoradio_http_client::{Error as HttpError, HEAD_BYTES_MAX};
use autoradio_media::UnplayableError;

/// Why a URL delivered no stream.
#[derive(Debug, thiserror::Error)]
pub(super) enum FetchError {
    /// The URL is malformed, or is not HTTP or HTTPS.
    #[error("invalid stream URL: {0}")]
    Url(String),
    /// The URL leads to an address that relays may not use, or the connection failed.
    #[error(transparent)]
    Http(HttpError),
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
    /// A size limit was exceeded.
    #[error("{what} is larger than the limit of {}", autoradio_text::size::show(*.bytes_max as u64))]
    TooLarge { what: &'static str, bytes_max: usize },
    /// The response does not contain the requested byte range.
    #[error("the server did not send the requested byte range")]
    WrongRange,
    /// The connection ended before the declared end of a file.
    #[error("the server sent only a part of the file")]
    Truncated,
    /// The audio is in a format that can only be played from its beginning.
    #[error("the station sends {0}, which a relay cannot play; use the URL of an MP3, AAC, Ogg, FLAC or HLS stream")]
    FileFormat(String),
    /// The station uses a feature that relays lack.
    #[error("{0}")]
    Unsupported(String),
    /// The connection broke, or the body's chunks or compression are damaged.
    #[error("cannot read the response: {0}")]
    Io(#[from] std::io::Error),
}

impl From<HttpError> for FetchError {
    fn from(error: HttpError) -> Self {
        match error {
            HttpError::Url(why) => Self::Url(why),
            HttpError::HeadTooLarge => Self::TooLarge { what: "the response head", bytes_max: HEAD_BYTES_MAX },
            HttpError::InvalidResponse(_) => Self::InvalidResponse,
            HttpError::Io(cause) => Self::Io(cause),
            other => Self::Http(other),
        }
    }
}

impl From<UnplayableError> for FetchError {
    fn from(error: UnplayableError) -> Self {
        match error {
            UnplayableError::FileFormat(name) => Self::FileFormat(name),
            UnplayableError::NoFrames => Self::NotAudio("data that is not MP3, AAC, Ogg, WebM or FLAC".into()),
            UnplayableError::NotConverted { .. } => Self::Unsupported(error.to_string()),
        }
    }
}
