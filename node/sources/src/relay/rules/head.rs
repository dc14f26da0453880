//! Repairs the response heads of radio servers, so that hyper accepts them.

/// Returns `received` with its head repaired, or `None` while the head is incomplete. Other protocols are not changed.
///
/// - `ICY 200 OK` becomes an HTTP status line.
/// - The version becomes 1.1, because some servers send chunks with HTTP/1.0.
/// - A `Content-Length` that is zero, invalid or repeated is removed. Live streams use 0 and -1 for "endless".
#[must_use]
pub fn repair_head(received: &[u8]) -> Option<Vec<u8>> {
    let text = received.trim_ascii_start();
    let may_start_with = |start: &&[u8]| text.iter().zip(*start).all(|(one, other)| one.eq_ignore_ascii_case(other));
    if ![&b"ICY "[..], b"HTTP/1"].iter().any(may_start_with) {
        return Some(received.to_vec());
    }
    let mut lines = text.split_inclusive(|byte| *byte == b'\n');
    let status_line = lines.next()?;
    let code = status_line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).nth(1).unwrap_or_default();
    let mut repaired = [&b"HTTP/1.1 "[..], code, b" \r\n"].concat();
    let (mut consumed, mut has_length) = (status_line.len(), false);
    for line in lines {
        if matches!(line, b"\n" | b"\r\n") {
            repaired.extend_from_slice(text.get(consumed..)?);
            return Some(repaired);
        }
        consumed += line.len();
        if let Some(value) = content_length(line) {
            if has_length || !value.parse::<i64>().is_ok_and(|length| length > 0 && !value.starts_with('+')) {
                continue;
            }
            has_length = true;
        }
        repaired.extend_from_slice(line);
    }
    None
}

/// The value of `line`, if it is a `Content-Length` header.
fn content_length(line: &[u8]) -> Option<String> {
    let line = String::from_utf8_lossy(line);
    let (name, value) = line.split_once(':')?;
    name.trim_end().eq_ignore_ascii_case("content-length").then(|| value.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_line_and_length_are_repaired() {
        for (received, expected) in [
            ("ICY 200 OK\r\na:b\r\n\r\nbody\n\n", "HTTP/1.1 200 \r\na:b\r\n\r\nbody\n\n"),
            ("\r\nHTTP/1.0  302\nContent-Length: -1\n\n", "HTTP/1.1 302 \r\n\n"),
            ("HTTP/1.1 200 OK\ncontent-length:4\nContent-Length: 5\n\n", "HTTP/1.1 200 \r\ncontent-length:4\n\n"),
            ("SSH-2.0", "SSH-2.0"),
        ] {
            assert_eq!(repair_head(received.as_bytes()).as_deref(), Some(expected.as_bytes()), "{received:?}");
        }
    }

    #[test]
    fn incomplete_head_needs_more_bytes() {
        let head = b"ICY 200 OK\r\nicy-name:x\r\n\r\n";
        assert!((0..head.len()).all(|length| repair_head(&head[..length]).is_none()));
    }
}
