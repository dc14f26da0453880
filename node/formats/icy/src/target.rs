//! Request targets: the path and the query of a request line, decoded.

use encoding_rs::Encoding;

use crate::charset::{self, to_text};

/// Maximum number of query parameters read. Further ones are ignored. A metadata update needs at most six.
pub const MAX_QUERY_PARAMETERS: usize = 64;

/// A decoded target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Target {
    pub(crate) path: String,
    pub(crate) query: Vec<(String, String)>,
}

/// Splits and decodes a request target. Accepts the origin form (`/a?b`), the absolute form (`http://host/a`) and `*`.
///
/// # Errors
/// The target is invalid. The error is a short message for the client.
pub(crate) fn parse_target(raw: &[u8], fallback: Option<&'static Encoding>) -> Result<Target, &'static str> {
    if raw == b"*" {
        return Ok(Target { path: "*".into(), query: Vec::new() });
    }
    let raw = origin_form(raw)?;
    // Strip the fragment. Clients must not send a fragment, but some do.
    let raw = raw.split(|b| *b == b'#').next().unwrap_or_default();
    let (path, query) = match raw.iter().position(|b| *b == b'?') {
        Some(at) => (raw.get(..at).unwrap_or_default(), raw.get(at + 1..).unwrap_or_default()),
        None => (raw, &b""[..]),
    };
    let path = percent_decode(path).ok_or("the path has a % that is not followed by two hex digits")?;
    let path = String::from_utf8(path).map_err(|_| "the path is not UTF-8")?;
    if path.chars().any(char::is_control) {
        return Err("the path has control characters");
    }
    Ok(Target { path, query: if query.is_empty() { Vec::new() } else { parse_query(query, fallback) } })
}

/// Strips a leading `http://host`. Servers must accept the absolute form (RFC 9112 §3.2.2).
fn origin_form(raw: &[u8]) -> Result<&[u8], &'static str> {
    if raw.first() == Some(&b'/') {
        return Ok(raw);
    }
    for scheme in [&b"http://"[..], b"https://"] {
        let (Some(start), Some(rest)) = (raw.get(..scheme.len()), raw.get(scheme.len()..)) else { continue };
        if start.eq_ignore_ascii_case(scheme) {
            return match rest.iter().position(|b| *b == b'/') {
                Some(at) => Ok(rest.get(at..).unwrap_or_default()),
                None => Ok(b"/"),
            };
        }
    }
    Err("the request target must be a path that starts with /")
}

/// Decodes `%XX` escapes. Returns `None` if a `%` is not followed by two hex digits.
pub fn percent_decode(raw: &[u8]) -> Option<Vec<u8>> {
    // Reject invalid escapes here, because the decoding library would pass them through unchanged.
    let starts_with_hex_pair = |rest: &[u8]| rest.get(..2).is_some_and(|pair| pair.iter().all(u8::is_ascii_hexdigit));
    let is_valid = raw.split(|byte| *byte == b'%').skip(1).all(starts_with_hex_pair);
    is_valid.then(|| percent_encoding::percent_decode(raw).collect())
}

/// Percent-encodes every byte except ASCII letters, digits and the ASCII characters in `plain`.
pub fn percent_encode(text: &str, plain: &[u8]) -> String {
    let mut out = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || plain.contains(&byte) {
            out.push(char::from(byte));
        } else {
            out.push_str(percent_encoding::percent_encode_byte(byte));
        }
    }
    out
}

/// Splits a query at `&` and decodes `+` and `%XX`. An invalid escape is kept as it is, because some encoders send
/// titles with a bare `%`. The `charset` parameter selects the charset of titles that are not UTF-8.
fn parse_query(raw: &[u8], fallback: Option<&'static Encoding>) -> Vec<(String, String)> {
    let pairs: Vec<(Vec<u8>, Vec<u8>)> = raw
        .split(|b| *b == b'&')
        .filter(|pair| !pair.is_empty())
        .take(MAX_QUERY_PARAMETERS)
        .map(|pair| {
            let at = pair.iter().position(|b| *b == b'=').unwrap_or(pair.len());
            let (name, value) = pair.split_at(at);
            (decode_form(name), decode_form(value.get(1..).unwrap_or_default()))
        })
        .collect();
    let declared = pairs.iter().find(|(name, _)| name == b"charset").and_then(|(_, value)| charset::by_label(value));
    let is_title = |name: &[u8]| {
        matches!(name, b"song" | b"artist" | b"title" | b"album" | b"label" | b"organization" | b"publisher")
    };
    // Detect the charset on all these fields together, because more text makes detection more reliable.
    let words: Vec<&[u8]> = pairs.iter().filter(|(name, _)| is_title(name)).map(|(_, value)| &value[..]).collect();
    let title_charset = charset::detect(&words.join(&b' '), declared, fallback);
    let text = |name, value| match is_title(name) {
        true => title_charset.decode(value).0.into_owned(),
        false => to_text(value, fallback),
    };
    pairs.iter().map(|(name, value)| (to_text(name, None), text(name, value))).collect()
}

fn decode_form(raw: &[u8]) -> Vec<u8> {
    let with_spaces: Vec<u8> = raw.iter().map(|byte| if *byte == b'+' { b' ' } else { *byte }).collect();
    percent_encoding::percent_decode(&with_spaces).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ok(raw: &str) -> (String, Vec<(String, String)>) {
        let target = parse_target(raw.as_bytes(), None).unwrap();
        (target.path, target.query)
    }

    #[test]
    fn targets_are_decoded() {
        assert_eq!(ok("/live.ogg"), ("/live.ogg".into(), vec![]));
        assert_eq!(ok("*"), ("*".into(), vec![]));
        assert_eq!(ok("http://radio.example/a%20b?x=1#f"), ("/a b".into(), vec![("x".into(), "1".into())]));
        assert_eq!(ok("HTTP://radio.example").0, "/");
        assert_eq!(ok("/caf%C3%A9.mp3").0, "/café.mp3");
        let query = vec![("song".to_owned(), "A+B & 100% é".to_owned()), ("mode".into(), "updinfo".into())];
        assert_eq!(ok("/a?song=A%2BB+%26+100%+%E9&&mode=updinfo").1, query);
        assert_eq!(ok("/a?charset=ISO-8859-1&song=%C3%A9").1[1].1, "é", "UTF-8 is tried first");
        assert_eq!(ok("/a?charset=KOI8-R&song=%ee%cf%cb%d4%c0%d2%ce").1[1].1, "Ноктюрн");
        assert_eq!(ok("/a?charset=utf-8&song=%d0%9d%d0%be").1[1].1, "Но");
        assert_eq!(ok("/a?charset=UTF-16&song=%fe%ff%00%e9").1[1].1, "é", "the byte order mark decides");
        assert_eq!(ok("/a?song=%cd%ee%ea%f2%fe%f0%ed").1[0].1, "Ноктюрн", "an undeclared charset is guessed");
        assert_eq!(ok("/a?song=Sch%f6n%20%93%e9t%e9%94").1[0].1, "Schön “été”");
        assert_eq!(ok("/a?flag&song=").1, vec![("flag".into(), String::new()), ("song".into(), String::new())]);
    }

    #[test]
    fn bad_targets_are_refused() {
        for raw in [&b""[..], b"live", b"/a%", b"/a%2", b"/a%zz", b"/%ff", b"/a%00", b"/a%0d%0a", b"ftp://x/", b"x:80"]
        {
            assert!(parse_target(raw, None).is_err(), "{raw:?}");
        }
    }

    #[test]
    fn parameters_are_bounded() {
        let many = format!("/a?{}", "x=1&".repeat(1000));
        assert_eq!(ok(&many).1.len(), MAX_QUERY_PARAMETERS);
    }

    proptest::proptest! {
        #[test]
        fn never_panics(raw in proptest::collection::vec(proptest::num::u8::ANY, 0..200)) {
            let _ = parse_target(&raw, None);
            let _ = parse_query(&raw, None);
        }
    }
}
