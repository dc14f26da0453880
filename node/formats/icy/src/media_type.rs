//! The media types and headers that stop a browser from interpreting a stream as a web page.

/// The media type served for a stream whose announced type is not in [`ALLOWED`]. Browsers download such a response
/// instead of rendering it.
const OPAQUE: &str = "application/octet-stream";

/// The MIME types that browsers play or download, and never render as a document. Playlist types are omitted on
/// purpose, because a player would open the URLs in such a stream.
const ALLOWED: &[&str] = &[
    "application/ogg",
    "application/x-ogg",
    "audio/aac",
    "audio/aacp",
    "audio/ac3",
    "audio/basic",
    "audio/eac3",
    "audio/flac",
    "audio/mp3",
    "audio/mp4",
    "audio/mpeg",
    "audio/mpeg3",
    "audio/ogg",
    "audio/opus",
    "audio/wav",
    "audio/webm",
    "audio/x-aac",
    "audio/x-flac",
    "audio/x-hx-aac-adts",
    "audio/x-matroska",
    "audio/x-mp3",
    "audio/x-mpeg",
    "audio/x-ogg",
    "audio/x-wav",
    "video/mp2t",
    "video/mp4",
    "video/mpeg",
    "video/nsv",
    "video/ogg",
    "video/webm",
    "video/x-matroska",
];

/// Headers for every response that contains data from a source. They make browsers sandbox the response, which disables
/// scripts and assigns it a unique web origin.
pub(crate) const SANDBOX_HEADERS: [(&str, &str); 2] =
    [("X-Content-Type-Options", "nosniff"), ("Content-Security-Policy", "sandbox")];

/// The security headers that make browsers sandbox the local Icecast's responses. They include `allow-downloads`,
/// because the playlist links on Icecast's status page need it.
pub const ICECAST_SANDBOX_HEADERS: [(&str, &str); 2] =
    [("X-Content-Type-Options", "nosniff"), ("Content-Security-Policy", "sandbox allow-downloads")];

/// The `Content-Type` that listeners receive for a stream of the announced type. Parameters are dropped.
#[must_use]
pub fn for_listeners(announced: &str) -> &'static str {
    let essence = announced.split(';').next().unwrap_or_default().trim();
    ALLOWED.iter().copied().find(|allowed| allowed.eq_ignore_ascii_case(essence)).unwrap_or(OPAQUE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listed_types_are_served() {
        assert_eq!(for_listeners(" Audio/AACP ; rate=44100"), "audio/aacp");
        assert_eq!(for_listeners("audio/mpeg;, text/html"), "audio/mpeg");
        let documents = ["text/html", "application/xhtml+xml", "image/svg+xml", "audio/x+xml", "application/pdf"];
        let others = ["", "text/javascript", "audio/x-mpegurl", "audio/mpeg, text/html", "multipart/x-mixed-replace"];
        for announced in documents.into_iter().chain(others) {
            assert_eq!(for_listeners(announced), OPAQUE, "{announced}");
        }
    }
}
