//! Request heads from sources and players. Parsing is lenient, except where that would allow request smuggling.

use std::collections::BTreeMap;

use autoradio_text::{base64, sanitize};
use data_encoding::BASE64;

use crate::charset::to_text;

mod lenient;
mod parse;
pub use lenient::source_path;
pub use parse::{head_from_parts, parse_head, parse_head_with_charset};

/// Maximum size of a head. hyper and nginx have similar limits, and encoders send less than 1 KiB.
pub const MAX_HEAD_BYTES: usize = 16 * 1024;
/// Maximum number of headers. Browsers send about 20.
pub const MAX_HEADERS: usize = 64;
/// Maximum length of an `Authorization` value. Real credentials are far shorter.
pub const MAX_AUTHORIZATION_BYTES: usize = 1024;
/// Maximum length of an `ice-*` header value. Longer values are truncated, because they are stored with the source's
/// claim.
pub const MAX_ICE_VALUE_BYTES: usize = 512;
/// Maximum number of `ice-*` headers kept per source.
pub const MAX_ICE_HEADERS: usize = 24;

/// The result of parsing the bytes received so far.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HeadResult {
    /// More bytes are needed.
    Incomplete,
    /// The head is complete.
    Head {
        /// The parsed head.
        head: RequestHead,
        /// Offset of the body in the input.
        body_offset: usize,
    },
    /// The request is invalid. Respond with this status and close the connection.
    Bad {
        /// The HTTP status: 400, 413, 431, 501 or 505.
        status: u16,
        /// The error message for the client.
        reason: &'static str,
    },
}

/// The protocol version of a request line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// `HTTP/1.0`
    Http10,
    /// `HTTP/1.1`
    Http11,
    /// `ICE/1.0`, sent by old encoders.
    Ice10,
}

/// A parsed request line and its headers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestHead {
    /// The method as sent (`GET`, `PUT`, `SOURCE`, …).
    pub method: String,
    /// The undecoded request target. If it is not UTF-8, its charset is guessed.
    pub target: String,
    /// The path, percent-decoded; without control characters. `*` for `OPTIONS *`.
    pub path: String,
    /// The query's parameters in order, decoded.
    pub query: Vec<(String, String)>,
    /// The protocol version from the request line.
    pub version: Version,
    /// The headers in order, names in lower case, values trimmed.
    pub headers: Vec<(String, String)>,
}

impl RequestHead {
    /// The first header of this (lower-case) name.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        first_header(&self.headers, name)
    }

    /// The first query parameter of this name.
    #[must_use]
    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.query.iter().find(|(n, _)| n == name).map(|(_, v)| v.as_str())
    }

    /// User and password from an `Authorization: Basic` header (RFC 7617).
    /// Returns `None` if the header is missing or malformed. Both cases get a 401.
    #[must_use]
    pub fn basic_auth(&self) -> Option<(String, String)> {
        let value = self.header("authorization").filter(|v| v.len() <= MAX_AUTHORIZATION_BYTES)?;
        let (scheme, encoded) = value.split_once(' ')?;
        if !scheme.eq_ignore_ascii_case("basic") {
            return None;
        }
        // Accept Base64 without padding, because embedded encoders omit the padding.
        let bytes = base64::decode_with_optional_padding(encoded.trim().as_bytes())?;
        let text = to_text(&bytes, None);
        if text.chars().any(char::is_control) {
            return None;
        }
        text.split_once(':').map(|(user, password)| (user.to_owned(), password.to_owned()))
    }

    /// Whether the player asked for titles in the stream (`Icy-MetaData: 1`).
    #[must_use]
    pub fn wants_icy_metadata(&self) -> bool {
        self.header("icy-metadata").is_some_and(|v| v.parse::<u32>().is_ok_and(|n| n > 0))
    }

    /// The number of audio bytes between two metadata blocks, if the source sends inline titles.
    #[must_use]
    pub fn metaint_bytes(&self) -> Option<usize> {
        self.header("icy-metaint").and_then(|v| v.parse().ok()).filter(|bytes| *bytes > 0)
    }

    /// Whether the client waits for `100 Continue` before it sends its body. HTTP/1.0 has no such response, but
    /// Liquidsoap's PUT asks for it there too, and Icecast sends it.
    #[must_use]
    pub fn expects_continue(&self) -> bool {
        (self.version == Version::Http11 || self.method == "PUT") && self.has_token("expect", "100-continue")
    }

    /// Whether the body uses chunked transfer coding.
    #[must_use]
    pub fn is_chunked(&self) -> bool {
        self.header("transfer-encoding").is_some()
    }

    /// The `Content-Length` in bytes, if present.
    #[must_use]
    pub fn content_length(&self) -> Option<u64> {
        self.header("content-length").and_then(|v| v.parse().ok())
    }

    /// The `User-Agent`, or an empty string.
    #[must_use]
    pub fn user_agent(&self) -> &str {
        self.header("user-agent").unwrap_or_default()
    }

    /// The body's MIME type without parameters, in lower case.
    #[must_use]
    pub fn content_type(&self) -> Option<String> {
        mime_type(&self.headers)
    }

    /// The stream information from the `ice-*`, `icy-*` and `x-audiocast-*` headers.
    ///
    /// Keys are in lower case without the prefix (`ice-name` becomes `name`). Values are truncated and have no control
    /// characters. If a key occurs with several prefixes, `ice-` takes precedence, then `icy-`. `icy-br` and `icy-pub`
    /// get the keys of their `ice-` equivalents, `bitrate` and `public`.
    #[must_use]
    pub fn ice(&self) -> BTreeMap<String, String> {
        ice_headers(&self.headers)
    }

    /// Whether `Accept` allows this MIME type. Wildcards match, and a missing header allows every type.
    #[must_use]
    pub fn accepts(&self, mime: &str) -> bool {
        let Some(accept) = self.header("accept") else { return true };
        let family = mime.split('/').next().unwrap_or_default();
        accept.split(',').map(|item| item.split(';').next().unwrap_or_default().trim()).any(|item| {
            item == "*/*"
                || item.eq_ignore_ascii_case(mime)
                || item.strip_suffix("/*").is_some_and(|f| f.eq_ignore_ascii_case(family))
        })
    }

    /// Whether a comma-separated header has this token.
    #[must_use]
    pub fn has_token(&self, name: &str, token: &str) -> bool {
        self.headers
            .iter()
            .filter(|(n, _)| n == name)
            .any(|(_, value)| value.split(',').any(|item| item.trim().eq_ignore_ascii_case(token)))
    }
}

/// The value of an `Authorization` header with these credentials (RFC 7617).
#[must_use]
pub fn basic_authorization(user: impl AsRef<[u8]>, password: impl AsRef<[u8]>) -> String {
    format!("Basic {}", BASE64.encode(&[user.as_ref(), password.as_ref()].join(&b':')))
}

/// The value of the first header with this lower-case name.
pub(crate) fn first_header<'a>(headers: &'a [(String, String)], name: &str) -> Option<&'a str> {
    headers.iter().find(|(n, _)| n == name).map(|(_, v)| v.as_str())
}

/// The `Content-Type` in lower case, without parameters.
pub(crate) fn mime_type(headers: &[(String, String)]) -> Option<String> {
    let mime = first_header(headers, "content-type")?.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    (!mime.is_empty()).then_some(mime)
}

/// Extracts stream information from request or response headers. See [`RequestHead::ice`].
pub(crate) fn ice_headers(headers: &[(String, String)]) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    for prefix in ["ice-", "icy-", "x-audiocast-"] {
        for (name, value) in headers {
            let Some(name) =
                name.strip_prefix(prefix).filter(|n| !n.is_empty() && !["metadata", "metaint", "password"].contains(n))
            else {
                continue;
            };
            let name = match name {
                "br" => "bitrate",
                "pub" => "public",
                other => other,
            };
            if found.len() < MAX_ICE_HEADERS && !found.contains_key(name) {
                found.insert(name.to_owned(), bounded_text(value, MAX_ICE_VALUE_BYTES));
            }
        }
    }
    found
}

/// Truncates `text` to at most `max_chars` characters.
#[must_use]
pub fn first_chars(text: &str, max_chars: usize) -> &str {
    if text.len() <= max_chars {
        text
    } else {
        text.char_indices().nth(max_chars).map_or(text, |(end, _)| &text[..end])
    }
}

/// Removes control and bidirectional characters from untrusted text, and truncates it to `limit` bytes at a character
/// boundary.
pub fn bounded_text(text: &str, limit: usize) -> String {
    let mut out = String::with_capacity(text.len().min(limit));
    for c in text.chars().filter(|c| !sanitize::is_unsafe(*c)) {
        if out.len() + c.len_utf8() > limit {
            break;
        }
        out.push(c);
    }
    out
}

#[cfg(test)]
mod tests;
