//! Parses bytes into a [`RequestHead`].

use encoding_rs::Encoding;

use super::{HeadResult, MAX_HEAD_BYTES, MAX_HEADERS, RequestHead, Version, lenient};
use crate::{
    charset::{self, to_text},
    target::parse_target,
};

/// Maximum number of empty lines skipped before the request line. RFC 9112 §2.2 asks servers to skip at least one.
const MAX_LEADING_NEWLINES: usize = 4;
/// Maximum length of a method. `PROPPATCH` and `SOURCE` fit easily.
const MAX_METHOD_BYTES: usize = 24;

/// The status and the reason with which a request is rejected.
type Rejection = (u16, &'static str);

const TOO_LONG: Rejection = (431, "the request's head is longer than 16 KiB");
const TOO_MANY_HEADERS: Rejection = (431, "the request has more than 64 headers");
const MALFORMED_HEADER: Rejection = (400, "a header line is malformed");

/// Parses a head from the start of a connection's bytes. Cheap enough to call after every read.
///
/// Accepts any method, `HTTP/1.0`, `HTTP/1.1` and `ICE/1.0`, bare line feeds, a missing `Host`, and spaces in the
/// target (some encoders do not escape titles).
///
/// Rejects anything that two parsers could interpret differently: spaces before a colon, bare carriage returns, NUL,
/// conflicting lengths, a length together with chunked encoding, and duplicate `Host` headers. Sources and title updates
/// are exempt from these checks, so the caller must not read another request from their connections.
#[must_use]
pub fn parse_head(bytes: &[u8]) -> HeadResult {
    parse_head_with_charset(bytes, None)
}

/// Like [`parse_head`], but decodes titles and names that are not UTF-8 in the mount's `charset`, if it has one.
#[must_use]
pub fn parse_head_with_charset(bytes: &[u8], charset: Option<&str>) -> HeadResult {
    match read(bytes, charset.and_then(|name| charset::by_label(name.as_bytes()))) {
        Ok(Some((head, body_offset))) => HeadResult::Head { head, body_offset },
        Ok(None) if bytes.len() >= MAX_HEAD_BYTES => HeadResult::Bad { status: TOO_LONG.0, reason: TOO_LONG.1 },
        Ok(None) => HeadResult::Incomplete,
        Err((status, reason)) => HeadResult::Bad { status, reason },
    }
}

/// Builds a head from the parts of an HTTP/2 request, with the checks and limits of [`parse_head_with_charset`]. The
/// head's version is set to HTTP/1.0, because an HTTP/2 stream also carries a single request and has no chunked
/// encoding.
///
/// # Errors
/// The status and the reason with which to reject the request.
pub fn head_from_parts(
    method: &str,
    target: &str,
    headers: &[(&str, &[u8])],
    charset: Option<&str>,
) -> Result<RequestHead, (u16, &'static str)> {
    check_method_so_far(method.as_bytes())?;
    check_no_controls(target.as_bytes())?;
    let is_malformed = |(name, value): &(&str, &[u8])| {
        name.is_empty() || !name.bytes().all(is_token_byte) || value.iter().any(|b| b.is_ascii_control() && *b != b'\t')
    };
    if headers.iter().any(is_malformed) {
        return Err(MALFORMED_HEADER);
    }
    if headers.len() > MAX_HEADERS {
        return Err(TOO_MANY_HEADERS);
    }
    // The limit applies to the length that the head would have in HTTP/1.
    let header_bytes: usize = headers.iter().map(|(name, value)| name.len() + value.len() + ": \r\n".len()).sum();
    if method.len() + target.len() + "  HTTP/1.0\r\n\r\n".len() + header_bytes > MAX_HEAD_BYTES {
        return Err(TOO_LONG);
    }
    let line = (method.as_bytes(), target.as_bytes().trim_ascii(), Version::Http10);
    let headers = headers.iter().map(|(name, value)| (*name, value.trim_ascii()));
    decode(line, headers, charset.and_then(|name| charset::by_label(name.as_bytes())))
}

fn read(bytes: &[u8], fallback: Option<&'static Encoding>) -> Result<Option<(RequestHead, usize)>, Rejection> {
    let window = bytes.get(..MAX_HEAD_BYTES).unwrap_or(bytes);
    let blank = window.iter().take_while(|b| matches!(b, b'\r' | b'\n')).take(MAX_LEADING_NEWLINES * 2).count();
    let rest = window.get(blank..).unwrap_or_default();
    check_method_so_far(rest)?;
    let Some(line_end) = rest.iter().position(|b| *b == b'\n') else { return Ok(None) };
    let line = rest.get(..line_end).unwrap_or_default();
    let (uses_crlf, line) = (line.ends_with(b"\r"), request_line(line)?);
    let after_line = rest.get(line_end + 1..).unwrap_or_default();
    if lenient::applies(line.0, line.1) {
        let Some((raw, length)) = lenient::headers(after_line, uses_crlf) else { return Ok(None) };
        if raw.len() > MAX_HEADERS {
            return Err(TOO_MANY_HEADERS);
        }
        return Ok(Some((decode(line, raw.into_iter(), fallback)?, blank + line_end + 1 + length)));
    }
    let mut header_slots = [httparse::EMPTY_HEADER; MAX_HEADERS];
    let (length, raw) = match httparse::parse_headers(after_line, &mut header_slots) {
        Ok(httparse::Status::Complete(found)) => found,
        Ok(httparse::Status::Partial) => return Ok(None),
        Err(httparse::Error::TooManyHeaders) => return Err(TOO_MANY_HEADERS),
        Err(_) => return Err(MALFORMED_HEADER),
    };
    let head = decode(line, raw.iter().map(|header| (header.name, header.value)), fallback)?;
    Ok(Some((head, blank + line_end + 1 + length)))
}

/// Decodes the target and the headers, and checks that they are consistent.
fn decode<'a>(
    (method, target, version): (&[u8], &[u8], Version),
    headers: impl Iterator<Item = (&'a str, &'a [u8])>,
    fallback: Option<&'static Encoding>,
) -> Result<RequestHead, Rejection> {
    let headers = headers.map(|(name, value)| (name.to_ascii_lowercase(), trimmed(to_text(value, fallback)))).collect();
    let decoded = parse_target(target, fallback).map_err(|reason| (400, reason))?;
    let mut head = RequestHead {
        method: to_text(method, None),
        target: to_text(target, None),
        path: decoded.path,
        query: decoded.query,
        version,
        headers,
    };
    if lenient::applies(method, target) {
        lenient::normalize(&mut head);
    } else {
        check_framing(&head)?;
        check_host(&head)?;
    }
    Ok(head)
}

fn check_no_controls(line: &[u8]) -> Result<(), Rejection> {
    if line.iter().any(u8::is_ascii_control) {
        return Err((400, "the request line has control characters"));
    }
    Ok(())
}

fn trimmed(text: String) -> String {
    if text.trim().len() == text.len() { text } else { text.trim().to_owned() }
}

/// Rejects non-HTTP input from its first bytes, such as a TLS ClientHello on the plain port.
fn check_method_so_far(rest: &[u8]) -> Result<(), Rejection> {
    let end = rest.iter().position(|b| *b == b' ');
    let method = rest.get(..end.unwrap_or(rest.len())).unwrap_or_default();
    if rest.first() == Some(&0x16) {
        return Err((400, "TLS was sent to a plain HTTP port; use http:// here"));
    }
    let well_formed = method.iter().all(|b| is_token_byte(*b)) && !(end.is_some() && method.is_empty());
    if !well_formed || method.len() > MAX_METHOD_BYTES {
        return Err((
            400,
            "this is not an HTTP request; a SHOUTcast encoder needs a mount with --shoutcast, and that mount's port",
        ));
    }
    Ok(())
}

pub(super) fn is_token_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte)
}

/// Splits `METHOD target VERSION` at the first and last space, so the target may contain spaces.
fn request_line(line: &[u8]) -> Result<(&[u8], &[u8], Version), Rejection> {
    let mut words = line.split(|b| *b == b' ').filter(|word| !word.is_empty());
    let is_lenient = words.next().zip(words.next()).is_some_and(|(method, target)| lenient::applies(method, target));
    let line = if is_lenient { line.trim_ascii_end() } else { line.strip_suffix(b"\r").unwrap_or(line) };
    check_no_controls(line)?;
    let malformed = (400, "the request line must be METHOD /path HTTP/1.x");
    let first = line.iter().position(|b| *b == b' ').ok_or(malformed)?;
    let last = line.iter().rposition(|b| *b == b' ').filter(|last| *last > first).ok_or(malformed)?;
    let (method, target) = (line.get(..first).unwrap_or_default(), line.get(first + 1..last).unwrap_or_default());
    let version = match line.get(last + 1..).unwrap_or_default() {
        other if is_lenient => lenient::version(other).ok_or(malformed)?,
        b"HTTP/1.0" => Version::Http10,
        b"HTTP/1.1" => Version::Http11,
        b"ICE/1.0" => Version::Ice10,
        other if other.starts_with(b"HTTP/") => {
            return Err((505, "only HTTP/1.0, HTTP/1.1 and ICE/1.0 are supported"));
        }
        _ => return Err(malformed),
    };
    Ok((method, target.trim_ascii(), version))
}

/// Rejects heads in which the length of the body is ambiguous (RFC 9112 §6.3).
fn check_framing(head: &RequestHead) -> Result<(), Rejection> {
    let values = |name: &'static str| head.headers.iter().filter(move |(n, _)| n == name).map(|(_, v)| v.as_str());
    let mut lengths = values("content-length");
    let length = lengths.next();
    if let Some(length) = length {
        if length.is_empty() || !length.bytes().all(|b| b.is_ascii_digit()) || length.parse::<u64>().is_err() {
            return Err((400, "Content-Length is not a number"));
        }
        if lengths.any(|other| other != length) {
            return Err((400, "the request has conflicting Content-Length headers"));
        }
    }
    let mut encodings = values("transfer-encoding");
    if let Some(encoding) = encodings.next() {
        if length.is_some() {
            return Err((400, "the request has both Content-Length and Transfer-Encoding"));
        }
        if head.version != Version::Http11 {
            return Err((400, "Transfer-Encoding needs HTTP/1.1"));
        }
        if encodings.next().is_some() || !encoding.eq_ignore_ascii_case("chunked") {
            return Err((501, "the only supported Transfer-Encoding is chunked"));
        }
    }
    Ok(())
}

fn check_host(head: &RequestHead) -> Result<(), Rejection> {
    let hosts = head.headers.iter().filter(|(n, _)| n == "host").count();
    if hosts > 1 {
        return Err((400, "the request has more than one Host header"));
    }
    if head.headers.iter().filter(|(n, _)| n == "authorization").count() > 1 {
        return Err((400, "the request has more than one Authorization header"));
    }
    Ok(())
}
