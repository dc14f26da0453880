//! The SHOUTcast v1 source protocol: its handshake and its title requests.
//!
//! The encoder connects to the source port and sends a password on one line. The server responds with [`ACCEPTED`]. The
//! encoder then sends `icy-*` headers, an empty line and the audio. It sends titles to `/admin.cgi` on the source port
//! minus 1.

use crate::{
    charset::{self, to_text},
    head::{HeadResult, MAX_AUTHORIZATION_BYTES, RequestHead, bounded_text, parse_head_with_charset},
};

/// The maximum length of a rejection message, because encoders read the response into small buffers.
const REJECTION_BYTES_MAX: usize = 200;

/// The response to a correct password, as Icecast sends it.
pub const ACCEPTED: &[u8] = b"OK2\r\nicy-caps:11\r\n\r\n";
/// The response to a wrong password. Encoders look for these words.
pub const INVALID_PASSWORD: &str = "invalid password";
/// The password with which libshout probes a server before it logs in. It expects a rejection.
pub const PROBE_PASSWORD: &str = "!POKE";

/// Whether a connection's first bytes start an HTTP request instead of a password.
#[must_use]
pub fn is_http(first_bytes: &[u8]) -> bool {
    ["GET /", "HEAD /", "PUT /", "SOURCE /", "OPTIONS "].iter().any(|start| first_bytes.starts_with(start.as_bytes()))
}

/// The result of parsing one step of the handshake from the bytes received so far.
#[derive(Clone, PartialEq, Eq)]
pub enum Parsed<T> {
    /// More bytes are needed.
    Incomplete,
    /// The parsed value, and the number of bytes consumed.
    Complete(T, usize),
    /// The input is invalid, for this reason.
    Invalid(&'static str),
}

/// Parses the password line, which may end in LF, CRLF or CRCRLF.
#[must_use]
pub fn parse_password(bytes: &[u8]) -> Parsed<String> {
    // Detect SHOUTcast v2 (Ultravox's sync byte and a zero) and TLS (a handshake record) by their first bytes, because
    // neither sends a password line.
    match bytes {
        [0x5a, 0, ..] => return Parsed::Invalid("SHOUTcast v2 is not supported; choose SHOUTcast v1 or Icecast"),
        [0x16, 3, ..] => return Parsed::Invalid("the SHOUTcast port has no TLS; turn TLS off in the encoder"),
        _ => {}
    }
    match bytes.iter().take(MAX_AUTHORIZATION_BYTES).position(|byte| *byte == b'\n') {
        Some(end) => Parsed::Complete(to_text(&bytes[..end], None).trim_end_matches('\r').to_owned(), end + 1),
        None if bytes.len() >= MAX_AUTHORIZATION_BYTES => Parsed::Invalid("the password line is longer than 1 KiB"),
        None => Parsed::Incomplete,
    }
}

/// Parses the headers that follow the password, with the rules for an Icecast source. `charset` is the mount's setting.
#[must_use]
pub fn parse_headers(bytes: &[u8], charset: Option<&str>) -> Parsed<RequestHead> {
    const REQUEST_LINE: &[u8] = b"SOURCE / HTTP/1.0\n";
    // Some encoders send an empty line after the password. It ends the headers only if no header follows.
    let blank = bytes.iter().take(MAX_AUTHORIZATION_BYTES).take_while(|byte| matches!(byte, b'\r' | b'\n')).count();
    let Some(start) = bytes.get(blank..blank + 3) else { return Parsed::Incomplete };
    let is_header = [b"icy", b"ice", b"con"].iter().any(|name| start.eq_ignore_ascii_case(*name));
    let skipped = if is_header { blank } else { 0 };
    match parse_head_with_charset(&[REQUEST_LINE, &bytes[skipped..]].concat(), charset) {
        HeadResult::Incomplete => Parsed::Incomplete,
        HeadResult::Head { head, body_offset } => Parsed::Complete(head, skipped + body_offset - REQUEST_LINE.len()),
        HeadResult::Bad { reason, .. } => Parsed::Invalid(reason),
    }
}

/// The line that rejects a source. It never contains `OK`, because libshout treats `OK` anywhere in the response as
/// success.
#[must_use]
pub fn rejection(reason: &str) -> Vec<u8> {
    format!("{}\r\n", bounded_text(reason, REJECTION_BYTES_MAX).replace("OK", "Ok")).into_bytes()
}

/// Decodes a title request's query again, in the charset of the mount that the password has selected.
#[must_use]
pub fn with_charset(head: &RequestHead, charset: Option<&str>) -> RequestHead {
    let charset = charset.and_then(|name| charset::by_label(name.as_bytes()));
    let query = crate::target::parse_target(head.target.as_bytes(), charset).map(|target| target.query);
    RequestHead { query: query.unwrap_or_else(|_| head.query.clone()), ..head.clone() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn handshake_accepts_every_line_ending() {
        for end in ["\n", "\r\n", "\r\r\n"] {
            let line = format!("a b{end}");
            assert!(parse_password(format!("{line}icy").as_bytes()) == Parsed::Complete("a b".into(), line.len()));
            for lead in ["", end] {
                let text = format!("{lead}icy-name:Radio{end}icy-irc:{end}{end}audio");
                let Parsed::Complete(head, length) = parse_headers(text.as_bytes(), None) else { panic!("{text:?}") };
                assert_eq!((head.ice()["name"].as_str(), &text[length..]), ("Radio", "audio"));
            }
        }
        assert!(matches!(parse_headers(b"\r\n\xff\xfb\x90", None), Parsed::Complete(_, 2)));
    }

    #[test]
    fn other_protocols_and_endless_lines_are_invalid() {
        for bytes in [&b"\x5a\0\x10\x09"[..], b"\x16\x03\x01", &[b'a'; MAX_AUTHORIZATION_BYTES]] {
            assert!(matches!(parse_password(bytes), Parsed::Invalid(_)));
        }
        assert_eq!(rejection("DJ OKAN\nis early"), b"DJ OkANis early\r\n");
    }
}
