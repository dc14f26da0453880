//! Relaxed parsing rules for source requests and title updates. The rules accept every request that Icecast accepts.
//!
//! These rules cannot enable request smuggling, because the server never reads another request from such a connection.

use super::{RequestHead, Version};
use crate::paths::API_PREFIX;

/// The prefixes of the request targets that title updates use.
const TITLE_TARGETS: [&[u8]; 3] = [b"/admin/metadata?", b"/admin/metadata.xsl?", b"/admin.cgi?"];
const TITLE_MODE: &[u8] = b"mode=updinfo";

/// A header's name and its undecoded value.
pub(super) type RawHeader<'a> = (&'a str, &'a [u8]);

/// Whether a method starts a source. Icecast ignores the method's case.
pub(super) fn is_source_method(method: &[u8]) -> bool {
    method.eq_ignore_ascii_case(b"PUT") || method.eq_ignore_ascii_case(b"SOURCE")
}

/// Whether the relaxed rules apply to a request.
pub(super) fn applies(method: &[u8], target: &[u8]) -> bool {
    (is_source_method(method) && !target.starts_with(API_PREFIX.as_bytes()))
        || (method == b"GET"
            && TITLE_TARGETS.iter().any(|start| target.starts_with(start))
            && target.windows(TITLE_MODE.len()).any(|part| part == TITLE_MODE))
}

/// Reads any version of HTTP or ICE. Unknown versions of HTTP count as 1.0.
pub(super) fn version(text: &[u8]) -> Option<Version> {
    match text {
        b"HTTP/1.1" => Some(Version::Http11),
        [b'H', b'T', b'T', b'P', b'/', _, ..] => Some(Version::Http10),
        [b'I', b'C', b'E', b'/', _, ..] => Some(Version::Ice10),
        _ => None,
    }
}

/// Splits the bytes after the request line into headers. Returns the headers and their total length, including the
/// empty line at the end. Returns `None` if that line has not arrived. Lines that are not headers are skipped, such as
/// the second line of a description. `uses_crlf` is true if the request line ended in CRLF.
pub(super) fn headers(bytes: &[u8], uses_crlf: bool) -> Option<(Vec<RawHeader<'_>>, usize)> {
    // If the request uses CRLF, prefer an empty CRLF line as the end of the head. A stream description may contain two
    // bare line feeds in a row.
    let proper_end = uses_crlf.then(|| crlf_end(bytes)).flatten();
    let (mut found, mut length) = (Vec::new(), 0);
    for line in bytes.split_inclusive(|byte| *byte == b'\n') {
        length += line.len();
        let line = line.strip_suffix(b"\n")?;
        if line.iter().all(|byte| *byte == b'\r') && proper_end.is_none_or(|end| length >= end) {
            return Some((found, length));
        }
        found.extend(header(line));
    }
    None
}

/// The offset after the first CRLF CRLF sequence, provided that only text precedes that sequence.
fn crlf_end(bytes: &[u8]) -> Option<usize> {
    if bytes.starts_with(b"\r\n") {
        return None;
    }
    let text = bytes.split(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace()).next()?;
    text.windows(4).position(|part| part == b"\r\n\r\n").map(|at| at + 4)
}

/// Parses one header line. As in Icecast, the value ends at a carriage return or NUL. A header whose name contains a
/// space is skipped instead of trimmed, because a reverse proxy would not have recognized and replaced that header.
fn header(line: &[u8]) -> Option<RawHeader<'_>> {
    let (name, value) = line.split_at(line.iter().position(|byte| *byte == b':')?);
    if name.is_empty() || !name.iter().all(|byte| super::parse::is_token_byte(*byte)) {
        return None;
    }
    let value = value.get(1..)?.split(|byte| matches!(byte, b'\r' | 0)).next()?;
    Some((str::from_utf8(name).ok()?, value))
}

/// Removes invalid framing headers and ambiguous duplicates from a head, instead of rejecting the request. This follows
/// Icecast, which ignores the framing headers and keeps the last of several headers with the same name.
pub(super) fn normalize(head: &mut RequestHead) {
    head.method.make_ascii_uppercase();
    let is_chunked = head.has_token("transfer-encoding", "chunked");
    let mut kept: Vec<(String, String)> = Vec::with_capacity(head.headers.len());
    for (name, value) in head.headers.drain(..) {
        let is_single = matches!(name.as_str(), "authorization" | "host" | "content-type" | "content-length")
            || name.starts_with("ice-")
            || name.starts_with("icy-");
        let is_length = || value.bytes().all(|byte| byte.is_ascii_digit()) && value.parse::<u64>().is_ok();
        let is_ignored = name == "transfer-encoding"
            || (is_single && value.is_empty())
            || (name == "content-length" && (is_chunked || !is_length()));
        if is_ignored {
            continue;
        }
        kept.retain(|(earlier, _)| !is_single || *earlier != name);
        kept.push((name, value.replace(|letter: char| letter.is_ascii_control() && letter != '\t', " ")));
    }
    kept.extend(is_chunked.then(|| ("transfer-encoding".to_owned(), "chunked".to_owned())));
    head.headers = kept;
}

/// The path of the source request at the start of `bytes`, even if the request's head is invalid. `None` for any other
/// request. The path is empty if the request line has no path.
#[must_use]
pub fn source_path(bytes: &[u8]) -> Option<String> {
    let line = bytes.trim_ascii_start().split(|byte| matches!(byte, b'\r' | b'\n')).next()?;
    let mut words = line.split(|byte| *byte == b' ').filter(|word| !word.is_empty());
    words.next().filter(|method| is_source_method(method))?;
    // Take the last path, because Icecast 1 encoders send `SOURCE password /mount`.
    let path = words.rfind(|word| word.starts_with(b"/")).and_then(|word| word.split(|byte| *byte == b'?').next());
    Some(String::from_utf8_lossy(path.unwrap_or_default()).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::head::{HeadResult, parse_head};

    fn parse(text: &str) -> (RequestHead, &str) {
        let HeadResult::Head { head, body_offset } = parse_head(text.as_bytes()) else { panic!("{text:?}") };
        (head, &text[body_offset..])
    }

    #[test]
    fn unusable_framing_headers_are_ignored() {
        for (headers, is_chunked, length) in [
            ("Content-Length: -1", false, None),
            ("Content-Length: 99999999999999999999999", false, None),
            ("Content-Length: 5\r\nContent-Length: 6", false, Some(6)),
            ("Transfer-Encoding: identity\r\nContent-Length: 5", false, Some(5)),
            ("Transfer-Encoding: identity, Chunked\r\nContent-Length: 5", true, None),
        ] {
            let (head, _) = parse(&format!("PUT /a HTTP/1.0\r\n{headers}\r\n\r\n"));
            assert_eq!((head.is_chunked(), head.content_length()), (is_chunked, length), "{headers}");
        }
    }

    #[test]
    fn line_breaks_in_a_description_lose_no_header() {
        for text in ["one\ntwo", "one\r\ntwo words: x", "one\r\n two", "one\rtwo", "one\n\ntwo", "one\n", "one\0"] {
            let request = format!("SOURCE /a HTTP/1.0\r\nice-description: {text}\r\nice-name: n\r\n\r\nbody");
            let (head, body) = parse(&request);
            assert_eq!((&*head.ice()["description"], &*head.ice()["name"], body), ("one", "n", "body"), "{text:?}");
        }
    }

    #[test]
    fn audio_is_not_searched_for_the_end_of_the_head() {
        assert_eq!(parse("PUT /a HTTP/1.0\r\nA: b\n\n\0\r\n\r\n").1, "\0\r\n\r\n");
        assert_eq!(parse("PUT /a HTTP/1.0\r\n\r\ntext\r\n\r\n").1, "text\r\n\r\n");
    }

    #[test]
    fn sloppy_request_lines_are_accepted() {
        for line in ["source /a HTTP/1.0", "SOURCE  /a  ICE/2.0 ", "SOURCE /a HTTP/1.2\r"] {
            let (head, _) = parse(&format!("{line}\r\n\r\n"));
            assert_eq!((head.method.as_str(), head.path.as_str()), ("SOURCE", "/a"));
        }
    }

    #[test]
    fn malformed_forwarding_header_is_not_repaired() {
        let (head, _) = parse("PUT /a HTTP/1.1\r\nX-Forwarded-For : 192.0.2.1\r\nA: b\rX-Forwarded-For: c\r\n\r\n");
        assert_eq!(head.header("x-forwarded-for"), None);
    }

    #[test]
    fn only_sources_and_titles_are_relaxed() {
        assert!(applies(b"GET", b"/admin.cgi?pass=a&mode=updinfo"));
        for target in ["/a.m3u?mode=updinfo", "/admin.cgi?mode=viewxml", "/admin.cgi.m3u?mode=updinfo", "/healthz"] {
            assert!(!applies(b"GET", target.as_bytes()), "{target}");
        }
    }

    #[test]
    fn path_of_an_invalid_source_request_has_no_password() {
        assert_eq!(source_path(b"SOURCE secret /a?pass=secret\n").as_deref(), Some("/a"));
        assert_eq!(source_path(b"GET /a HTTP/1.0\n"), None);
    }
}
