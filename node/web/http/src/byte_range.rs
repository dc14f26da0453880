//! Evaluates a request's conditions and its `Range` header (RFC 9110 §13 and §14). This module does no IO.

use std::ops::Range;

use autoradio_icy::head::RequestHead;

/// The response that a request for a file gets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Selection {
    /// 200.
    Whole,
    /// 206.
    Part(Range<u64>),
    /// 304.
    NotModified,
    /// 412.
    OtherVersion,
    /// 416.
    Unsatisfiable,
}

/// Parses a `Range` header. An empty range cannot be satisfied. `None` means that the header is ignored, which
/// RFC 9110 allows for several ranges and for invalid ones.
#[must_use]
pub fn requested_range(header: &str, bytes: u64) -> Option<Range<u64>> {
    let number = |text: &str| {
        let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        is_number.then(|| text.parse().unwrap_or(u64::MAX))
    };
    match header.strip_prefix("bytes=")?.trim().split_once('-')? {
        ("", suffix) => Some(bytes.saturating_sub(number(suffix)?)..bytes),
        (first, "") => Some(number(first)?..bytes),
        (first, last) => {
            let (first, last) = (number(first)?, number(last)?);
            (first <= last).then(|| first..last.saturating_add(1).min(bytes))
        }
    }
}

/// `etag` is a strong tag with its quotes. `ranged_bytes` is the file's size, or `None` if ranges are not offered.
pub(crate) fn select(head: &RequestHead, etag: &str, ranged_bytes: Option<u64>) -> Selection {
    let lists = |list: &str, weak_prefix: &str| {
        list.split(',').map(str::trim).any(|tag| tag == "*" || tag.strip_prefix(weak_prefix).unwrap_or(tag) == etag)
    };
    if head.header("if-match").is_some_and(|list| !lists(list, "")) {
        return Selection::OtherVersion;
    }
    if head.header("if-none-match").is_some_and(|list| lists(list, "W/")) {
        return Selection::NotModified;
    }
    let header = head.header("range").filter(|_| head.header("if-range").is_none_or(|tag| tag == etag));
    match header.zip(ranged_bytes).and_then(|(header, bytes)| requested_range(header, bytes)) {
        None => Selection::Whole,
        Some(range) if range.is_empty() => Selection::Unsatisfiable,
        Some(range) => Selection::Part(range),
    }
}

#[cfg(test)]
mod tests {
    use autoradio_icy::head::{HeadResult, parse_head};

    use super::*;

    #[test]
    fn ranges_are_clamped_to_the_file() {
        for (header, expected) in [("0-", 0..10), ("2-4", 2..5), ("8-99", 8..10), ("-3", 7..10), ("-99", 0..10)] {
            assert_eq!(requested_range(&format!("bytes={header}"), 10), Some(expected), "{header}");
        }
        for unsatisfiable in ["bytes=10-", "bytes=11-12", "bytes=-0", "bytes=99999999999999999999-"] {
            assert!(requested_range(unsatisfiable, 10).unwrap().is_empty(), "{unsatisfiable}");
        }
        for ignored in ["bytes=4-2", "bytes=0-1,3-4", "bytes=-", "bytes=+1-", "lines=0-1", ""] {
            assert_eq!(requested_range(ignored, 10), None, "{ignored}");
        }
    }

    #[test]
    fn conditions_precede_the_range() {
        for (condition, expected) in [
            ("If-Range: \"a\"", Selection::Part(2..10)),
            ("If-Range: \"b\"", Selection::Whole),
            ("If-Range: W/\"a\"", Selection::Whole),
            ("If-Range: Tue, 05 Jan 2027 20:00:00 GMT", Selection::Whole),
            ("If-None-Match: \"b\", W/\"a\"", Selection::NotModified),
            ("If-None-Match: *", Selection::NotModified),
            ("If-None-Match: \"b\"", Selection::Part(2..10)),
            ("If-Match: \"a\"", Selection::Part(2..10)),
            ("If-Match: W/\"a\"", Selection::OtherVersion),
        ] {
            let text = format!("GET /a HTTP/1.1\r\nRange: bytes=2-\r\n{condition}\r\n\r\n");
            let HeadResult::Head { head, .. } = parse_head(text.as_bytes()) else { panic!("{text}") };
            assert_eq!(select(&head, "\"a\"", Some(10)), expected, "{condition}");
        }
    }
}
