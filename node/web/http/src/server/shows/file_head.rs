//! Builds the response heads of a show's files.

use autoradio_icy::{head::RequestHead, response_heads::Response};
use autoradio_runtime::date;

use crate::byte_range::{Selection, select};

/// A cache shows a new episode, title or cover after this time.
pub(super) const DOCUMENT_MAX_AGE_S: u64 = 60;
/// A cache may serve a withdrawn episode for this long. Afterwards it only revalidates its copy.
pub(super) const AUDIO_MAX_AGE_S: u64 = 600;

/// Users choose the content, so a browser must not run it as a page. Scripts of any origin may read it.
const COMMON_HEADERS: [(&str, &str); 6] = [
    ("Server", "autoradio"),
    // ffmpeg recognizes only this spelling.
    ("Connection", "close"),
    ("X-Content-Type-Options", "nosniff"),
    ("Content-Security-Policy", "sandbox allow-downloads"),
    ("Access-Control-Allow-Origin", "*"),
    ("Access-Control-Expose-Headers", "Accept-Ranges, Content-Range, ETag"),
];

/// The description of a file.
pub(super) struct FileHead {
    pub(super) content_type: &'static str,
    /// A strong tag, with its quotes.
    pub(super) etag: String,
    pub(super) bytes: u64,
    pub(super) has_ranges: bool,
    /// How long any cache may use the file. With `None`, only the client may store it, and must ask before each use.
    pub(super) max_age_s: Option<u64>,
    /// Whether search engines must ignore the file.
    pub(super) is_unlisted: bool,
}

impl FileHead {
    /// The head of the response, and the part of the file that must follow it.
    pub(super) fn response_to(&self, request: &RequestHead) -> (Response, Selection) {
        let (selection, bytes) = (select(request, &self.etag, self.has_ranges.then_some(self.bytes)), self.bytes);
        let (status, phrase, length, range) = match &selection {
            Selection::Whole => (200, "OK", Some(bytes), None),
            Selection::Part(part) => {
                (206, "Partial Content", Some(part.end - part.start), Some(format!("{}-{}", part.start, part.end - 1)))
            }
            Selection::NotModified => (304, "Not Modified", None, None),
            Selection::OtherVersion => (412, "Precondition Failed", Some(0), None),
            Selection::Unsatisfiable => (416, "Range Not Satisfiable", Some(0), Some("*".to_owned())),
        };
        // Browsers do not resume a download of HTTP/1.0.
        let mut response = Response { version: "HTTP/1.1", ..Response::new(status, phrase) };
        response.add_headers(&COMMON_HEADERS);
        response.add_header("Date", date::now().to_string());
        response.add_header("ETag", self.etag.clone());
        response.add_header("Accept-Ranges", if self.has_ranges { "bytes" } else { "none" });
        let cache_control = match self.max_age_s {
            _ if status >= 400 => "no-store".to_owned(),
            Some(seconds) => format!("public, max-age={seconds}, must-revalidate"),
            None => "private, no-cache".to_owned(),
        };
        response.add_header("Cache-Control", cache_control);
        let optional = [
            ("Content-Type", (status < 300).then(|| self.content_type.to_owned())),
            ("Content-Length", length.map(|length| length.to_string())),
            ("Content-Range", range.map(|range| format!("bytes {range}/{bytes}"))),
            ("X-Robots-Tag", self.is_unlisted.then(|| "noindex".to_owned())),
        ];
        response.headers.extend(optional.into_iter().filter_map(|(name, value)| Some((name.into(), value?.into()))));
        (response, selection)
    }
}
