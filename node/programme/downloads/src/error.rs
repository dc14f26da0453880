//! The reasons why a check fails.

use std::io;

use autoradio_http_client::Error as HttpError;
use autoradio_library::LibraryError;
use autoradio_text::size;
use autoradio_timetable::UnknownTimeZone;

/// Why a check has failed. No message contains a URL's secrets.
#[derive(Debug, thiserror::Error)]
pub enum DownloadError {
    /// The URL, a redirect or an episode's URL is malformed.
    #[error("invalid URL: {0}")]
    Url(String),
    /// The URL leads to a forbidden address, or the connection failed.
    #[error(transparent)]
    Http(#[from] HttpError),
    /// The server returned an error status.
    #[error("the server returned HTTP {0}{hint}", hint = status_hint(*.0))]
    Status(u16),
    /// The limit on redirects was reached.
    #[error("too many redirects")]
    RedirectLoop,
    /// The server sends nothing.
    #[error("the server sent nothing for {0} s")]
    Stalled(u64),
    /// The response did not end in time.
    #[error("the download did not end within {0} minutes; for a live stream, use a relay show")]
    TimedOut(u64),
    /// The response comes from a streaming server.
    #[error("the URL is a live stream, not a file; use a relay show for it")]
    LiveStream,
    /// The connection broke within the body.
    #[error("the download was cut short: {0}")]
    Truncated(#[source] io::Error),
    /// A size limit was exceeded.
    #[error("the {what} is larger than the limit of {}", size::show(*.bytes_max))]
    TooLarge {
        /// `file` or `feed`.
        what: &'static str,
        /// The limit.
        bytes_max: u64,
    },
    /// The response is a document, but no feed.
    #[error("expected audio or a podcast feed, but got a web page or another document")]
    NotAudio,
    /// The feed is incomplete, or is not XML.
    #[error("the feed is damaged or incomplete")]
    DamagedFeed,
    /// The feed has nothing to fetch.
    #[error("the feed has no episode with audio; check that it is the podcast's feed, and not that of its blog")]
    NoEpisode,
    /// A date is needed to find the newest episode, or to know its age.
    #[error("cannot read the feed's date {0:?}, so a new episode looks like an old one; tell the publisher")]
    Date(String),
    /// The feed works, but its newest episode does not.
    #[error("cannot fetch the feed's newest episode: {0}")]
    Episode(Box<Self>),
    /// The file has arrived, but cannot be played in full.
    #[error("the file is unusable: {0}")]
    Unusable(String),
    /// The placeholders cannot be filled in.
    #[error(transparent)]
    TimeZone(#[from] UnknownTimeZone),
    /// This node or the cluster cannot store the file.
    #[error("cannot store the file: {0}")]
    Library(#[source] LibraryError),
    /// The download was edited or deleted, or the server is stopping.
    #[error("the check was stopped, because the download has changed or the server is stopping")]
    Stopped,
}

fn status_hint(status: u16) -> &'static str {
    match status {
        401 | 403 => "; check the login in the URL",
        404 | 410 => "; the URL is wrong, or the file is not published yet",
        _ => "",
    }
}

impl From<LibraryError> for DownloadError {
    fn from(error: LibraryError) -> Self {
        match error {
            LibraryError::Invalid(reason) => Self::Unusable(reason.to_string()),
            other => Self::Library(other),
        }
    }
}

impl From<io::Error> for DownloadError {
    fn from(error: io::Error) -> Self {
        Self::Library(error.into())
    }
}
