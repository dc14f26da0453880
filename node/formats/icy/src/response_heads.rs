//! Builds HTTP/1.0 responses in the form that Icecast sends them.

use std::{borrow::Cow, collections::BTreeMap};

use crate::{
    audio_info,
    head::{MAX_HEAD_BYTES, bounded_text},
    media_type::{self, SANDBOX_HEADERS},
};

mod message;
pub use message::Response;

/// Bytes of audio between two metadata blocks. This is Icecast's value, and some players support no other.
pub const METAINT_BYTES: u32 = 16_000;
/// Maximum length of a response header value, because players read lines into small buffers.
const MAX_VALUE_BYTES: usize = 512;
/// The `Retry-After` value of a 503 response, in seconds.
pub const RETRY_AFTER_S: u32 = 5;
/// The name in `Server`.
const SERVER: &str = "autoradio";

/// The response to a source that sent `Expect: 100-continue`. As in Icecast, the 100 and 200 responses are sent
/// together.
pub const SOURCE_CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\nContent-Length: 0\r\n\r\nHTTP/1.0 200 OK\r\n\r\n";
/// The response to a source that did not send `Expect: 100-continue`.
pub const SOURCE_OK: &[u8] = b"HTTP/1.0 200 OK\r\n\r\n";

/// The inputs of [`listener_head`].
#[derive(Clone, Copy, Debug)]
pub struct ListenerResponse<'a> {
    /// The value of the `Date` header.
    pub date: &'a str,
    /// The media type that the source announced. It is served only if it is on the allow-list.
    pub content_type: &'a str,
    /// The stream's details (`stream_info::of_mount`).
    pub ice: &'a BTreeMap<String, String>,
    /// Whether the mount is offered to stream directories (`visibility::is_public`).
    pub is_public: bool,
    /// Whether the stream carries a metadata block after every [`METAINT_BYTES`] of audio.
    pub icy_metadata: bool,
    /// The measured bit rate, used if the source announced none. 0 while unknown.
    pub bitrate_bits_per_s: u64,
}

/// Builds the response head for a listener's GET or HEAD request. The status is always 200 and there is no length, even
/// for `Range: bytes=0-`. Icecast does the same, and players expect it of a live stream.
#[must_use]
pub fn listener_head(response: &ListenerResponse<'_>) -> Response {
    let ListenerResponse { date, content_type, ice, is_public, icy_metadata, bitrate_bits_per_s } = *response;
    let mut out = start(200, "OK", "Close", date);
    out.add_headers(&[("Content-Type", media_type::for_listeners(content_type)), ("Accept-Ranges", "none")]);
    out.add_headers(&SANDBOX_HEADERS);
    out.add_headers(&NO_CACHE_HEADERS);
    out.add_header("Access-Control-Expose-Headers", EXPOSE_HEADERS);
    let mut icy = |name: &'static str, value: Option<&str>| {
        if let Some(value) = value.map(clean).filter(|v| !v.is_empty()) {
            out.add_header(name, value.into_owned());
        }
    };
    let info = |key: &str| ice.get(key).map(String::as_str);
    icy("icy-br", bitrate_kbit_per_s(ice, bitrate_bits_per_s).map(|rate| rate.to_string()).as_deref());
    icy("icy-description", info("description"));
    icy("icy-genre", info("genre"));
    icy("icy-name", info("name"));
    icy("icy-pub", Some(if is_public { "1" } else { "0" }));
    icy("icy-url", info("url"));
    if icy_metadata {
        icy("icy-metadata", Some("1"));
        icy("icy-metaint", Some(&METAINT_BYTES.to_string()));
    }
    out
}

/// Headers that disable caching in proxies and browsers, and allow cross-origin playback.
const NO_CACHE_HEADERS: [(&str, &str); 4] = [
    ("Cache-Control", "no-cache, no-store"),
    ("Expires", "Mon, 26 Jul 1997 05:00:00 GMT"),
    ("Pragma", "no-cache"),
    ANY_ORIGIN,
];
const ANY_ORIGIN: (&str, &str) = ("Access-Control-Allow-Origin", "*");
const PLAIN_TEXT: &str = "text/plain; charset=utf-8";

/// Lets cross-origin scripts read the `icy-*` headers. A script that cannot read `icy-metaint` decodes the metadata as
/// audio, which causes clicks.
const EXPOSE_HEADERS: &str = "icy-br, icy-description, icy-genre, icy-metaint, icy-name, icy-pub, icy-url";

/// A stream's bit rate as announced by its source, or else as measured.
pub fn bitrate_kbit_per_s(ice: &BTreeMap<String, String>, measured_bits_per_s: u64) -> Option<u64> {
    let in_audio_info = audio_info::entries(ice).find(|(name, _)| matches!(*name, "bitrate" | "ice-bitrate"));
    let announced =
        [ice.get("bitrate").map(String::as_str), in_audio_info.map(|(_, value)| value)].into_iter().flatten();
    announced
        .filter_map(|announced| announced.parse().ok())
        .chain([measured_bits_per_s.saturating_add(500) / 1_000])
        .find(|rate| *rate > 0)
}

/// Sanitizes a header value: removes control characters and truncates it to [`MAX_VALUE_BYTES`].
fn clean(value: &str) -> Cow<'_, str> {
    if value.len() <= MAX_VALUE_BYTES && value.bytes().all(|byte| (b' '..=b'~').contains(&byte)) {
        return value.trim_ascii().into();
    }
    bounded_text(value, MAX_VALUE_BYTES).trim().to_owned().into()
}

/// Why a source or listener is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RefusalReason {
    /// 401: no credentials, or wrong ones.
    Unauthorized,
    /// 403: another source is sending.
    MountInUse,
    /// 403: the DJ's password is right, but the DJ may not send now. The text says when the time slot is.
    OutsideSlot(String),
    /// 404: no such mount.
    UnknownMount,
    /// 404: the mount exists but has no source.
    NoSource,
    /// 503, with a reason: the node is full, is stopping, or has no quorum to claim the mount.
    Busy(String),
    /// Anything else, with its status (400 to 599) and reason.
    Other(u16, String),
}

impl RefusalReason {
    /// The HTTP status.
    #[must_use]
    pub fn status(&self) -> u16 {
        match self {
            Self::Unauthorized => 401,
            Self::MountInUse | Self::OutsideSlot(_) => 403,
            Self::UnknownMount | Self::NoSource => 404,
            Self::Busy(_) => 503,
            Self::Other(status, _) => *status,
        }
    }

    /// The message for the response body.
    #[must_use]
    pub fn text(&self) -> String {
        match self {
            Self::Unauthorized => "You need to authenticate with the mount's username and password".into(),
            Self::MountInUse => "Mountpoint in use: another source is sending to it".into(),
            Self::UnknownMount => "The file you requested could not be found: there is no such mount".into(),
            Self::NoSource => "The mount exists, but no source is sending to it now; try again later".into(),
            Self::OutsideSlot(reason) | Self::Busy(reason) | Self::Other(_, reason) => {
                bounded_text(reason, MAX_VALUE_BYTES)
            }
        }
    }
}

/// Builds a complete error response. The caller closes the connection after it. `with_body` is false for HEAD.
#[must_use]
pub fn refusal(refuse: &RefusalReason, date: &str, with_body: bool) -> Response {
    // Encoders show the reason phrase to their users, so it matches Icecast's.
    let phrase = match refuse {
        RefusalReason::MountInUse => "Mountpoint in use",
        RefusalReason::OutsideSlot(_) => "Outside your time slot",
        _ => reason_phrase(refuse.status()),
    };
    let mut out = start(refuse.status(), phrase, "Close", date);
    match refuse {
        RefusalReason::Unauthorized => out.add_header("WWW-Authenticate", format!("Basic realm=\"{SERVER}\"")),
        RefusalReason::Busy(_) => out.add_header("Retry-After", RETRY_AFTER_S.to_string()),
        RefusalReason::Other(405, _) => out.add_header("Allow", ALLOW),
        _ => {}
    }
    finish(out, PLAIN_TEXT, &format!("{}\n", refuse.text()), with_body)
}

/// The response to libshout's `GET /admin/!POKE`: a 400, as in Icecast.
#[must_use]
pub fn poke(date: &str) -> Response {
    refusal(&RefusalReason::Other(400, "unknown admin command".into()), date, true)
}

const ALLOW: &str = "GET, HEAD, PUT, SOURCE, OPTIONS";

/// The response to OPTIONS, including CORS preflight requests.
#[must_use]
pub fn options(date: &str) -> Response {
    let mut out = start(200, "OK", "Close", date);
    out.add_headers(&[
        ("Allow", ALLOW),
        ("Access-Control-Allow-Methods", "GET, HEAD, OPTIONS"),
        (
            "Access-Control-Allow-Headers",
            "Origin, Accept, X-Requested-With, Content-Type, Icy-MetaData, Range, Authorization, X-API-Key",
        ),
        ("Access-Control-Max-Age", "600"),
    ]);
    finish(out, PLAIN_TEXT, "", true)
}

/// Icecast's response to a successful title update.
#[must_use]
pub fn metadata(message: &str, date: &str) -> Response {
    document(date, crate::xml::XML, &crate::xml::response(message, true), true)
}

/// The message that [`metadata`] returns for a successful title update.
pub const METADATA_UPDATED: &str = "Metadata update successful";

/// Redirects a listener to another node. Uses 302, the only redirect that Icecast's relays and old players follow.
#[must_use]
pub fn redirect(location: &str, date: &str, with_body: bool) -> Response {
    // The location may carry a listener's token, so it can be as long as the request was.
    let location = bounded_text(location, MAX_HEAD_BYTES);
    let body = ["This stream is at ", &location, "\n"].concat();
    let mut out = start(302, "Found", "Close", date);
    out.add_header("Location", location);
    finish(out, PLAIN_TEXT, &body, with_body)
}

/// Like [`redirect`], but with 301, after which a client may store the new URL.
#[must_use]
pub fn permanent_redirect(location: &str, date: &str, with_body: bool) -> Response {
    Response { status: 301, phrase: "Moved Permanently", ..redirect(location, date, with_body) }
}

/// Redirects a source with 307, which preserves the request method (RFC 9110 §15.4.8).
#[must_use]
pub fn redirect_source(location: &str, date: &str) -> Response {
    let body = "Sources must connect to Icecast's port. If your encoder does not follow redirects, configure it with that port, or put /_stream before the mount name.\n";
    let mut out = start(307, "Temporary Redirect", "Close", date);
    out.add_header("Location", clean(location).into_owned());
    finish(out, PLAIN_TEXT, body, true)
}

/// Builds a complete 200 response with a small body, such as a playlist. `with_body` is false for HEAD.
#[must_use]
pub fn document(date: &str, content_type: &str, body: &str, with_body: bool) -> Response {
    finish(start(200, "OK", "Close", date), content_type, body, with_body)
}

/// How long a cache may keep a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Caching {
    /// The response must not be cached.
    Never,
    /// The response may be cached for one second. Used for live playlists.
    Briefly,
    /// May be cached for a day without revalidation. Used where the URL contains a checksum of the content.
    Immutable,
}

/// Builds the head of a 200 response that closes the connection. Without `length_bytes`, the body is streamed.
/// `is_private` forbids shared caches to store the response. Set it if the request has credentials, because a proxy in
/// front of the node may be checking them.
#[must_use]
pub fn file_head(
    date: &str,
    content_type: &'static str,
    length_bytes: Option<usize>,
    caching: Caching,
    is_private: bool,
) -> Response {
    // Write `close` in lower case, because ffmpeg recognizes no other spelling.
    let mut out = start(200, "OK", "close", date);
    out.add_header("Content-Type", content_type);
    if let Some(bytes) = length_bytes {
        out.add_header("Content-Length", bytes.to_string());
    }
    out.add_header("Accept-Ranges", "none");
    out.add_headers(&SANDBOX_HEADERS);
    let cache_control = match (caching, is_private) {
        (Caching::Never, _) => {
            // Turn off nginx's buffering, which would delay the stream until the buffer is full. The header also
            // disables nginx's cache.
            out.add_header("X-Accel-Buffering", "no");
            out.add_headers(&NO_CACHE_HEADERS);
            return out;
        }
        (Caching::Briefly, true) => "private, max-age=1",
        (Caching::Briefly, false) => "public, max-age=1",
        (Caching::Immutable, true) => "private, max-age=86400, immutable",
        (Caching::Immutable, false) => "public, max-age=86400, immutable",
    };
    // The CORS header does not depend on the request, so no response needs `Vary`.
    out.add_headers(&[("Cache-Control", cache_control), ANY_ORIGIN]);
    out
}

/// Starts a response with the headers that come first in every response.
fn start(status: u16, phrase: &'static str, connection: &'static str, date: &str) -> Response {
    let mut out = Response::new(status, phrase);
    out.add_headers(&[("Server", SERVER), ("Connection", connection)]);
    out.add_header("Date", clean(date).into_owned());
    out
}

/// Completes a response that must not be cached. `with_body` is false for HEAD.
fn finish(mut out: Response, mime: &str, body: &str, with_body: bool) -> Response {
    out.add_header("Content-Type", clean(mime).into_owned());
    out.add_header("Content-Length", body.len().to_string());
    out.add_headers(&SANDBOX_HEADERS);
    out.add_headers(&NO_CACHE_HEADERS);
    if with_body {
        out.body = body.into();
    }
    out
}

fn reason_phrase(status: u16) -> &'static str {
    match status {
        400 => "Bad Request",
        401 => "Authentication Required",
        403 => "Forbidden",
        404 => "File Not Found",
        405 => "Method Not Allowed",
        408 => "Request Timeout",
        413 => "Content Too Large",
        415 => "Unsupported Media Type",
        429 => "Too Many Requests",
        431 => "Request Header Fields Too Large",
        500 => "Internal Server Error",
        501 => "Not Implemented",
        503 => "Service Unavailable",
        505 => "HTTP Version Not Supported",
        _ => "Error",
    }
}

#[cfg(test)]
mod tests;
