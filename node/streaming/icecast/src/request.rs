//! Builds the request heads that are sent to Icecast. This module does no IO.

use std::{fmt::Write, net::SocketAddr};

use autoradio_icy::{head::basic_authorization, media_type};
use autoradio_runtime::child::Password;
use autoradio_text::Title;

use super::feed::StreamStart;

/// The maximum length of a header value, in bytes. Icecast's own listings truncate much earlier.
const MAX_VALUE: usize = 255;

/// Builds the request line and headers of a source connection. It uses `SOURCE` rather than `PUT`, because with
/// `SOURCE` the body is raw audio and the response is one line.
pub(super) fn source(mount: &str, address: SocketAddr, password: &Password, start: &StreamStart) -> String {
    let mut head = format!(
        "SOURCE {} HTTP/1.0\r\nHost: {address}\r\nAuthorization: {}\r\nUser-Agent: autoradio/{}\r\nContent-Type: {}\r\n",
        encode_path(mount),
        basic("source", password),
        env!("CARGO_PKG_VERSION"),
        media_type::for_listeners(&start.content_type),
    );
    for (name, value) in &start.ice {
        if name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-') && !name.is_empty() {
            let _ = write!(head, "ice-{name}: {}\r\n", header_value(value));
        }
    }
    head.push_str("\r\n");
    head
}

/// The head of a title update. It uses the admin password, because Icecast accepts the source password only from the
/// source's own address.
pub(super) fn metadata(mount: &str, address: SocketAddr, password: &Password, title: &Title) -> String {
    format!(
        "GET /admin/metadata?mode=updinfo&charset=UTF-8&mount={}&song={} HTTP/1.0\r\nHost: {address}\r\n\
         Authorization: {}\r\n\r\n",
        encode(mount),
        encode(title.text()),
        basic("admin", password),
    )
}

/// The head of a request for a public page. `target` must be percent-encoded.
pub(super) fn page(target: &str, address: SocketAddr) -> String {
    format!("GET {target} HTTP/1.0\r\nHost: {address}\r\nConnection: close\r\n\r\n")
}

/// Builds the request line and headers for a page below `/admin/`.
pub(super) fn admin(page: &str, query: &[(&str, &str)], address: SocketAddr, password: &Password) -> String {
    let pairs: Vec<_> = query.iter().map(|(name, value)| format!("{name}={}", encode(value))).collect();
    let query = if pairs.is_empty() { String::new() } else { format!("?{}", pairs.join("&")) };
    let admin = basic("admin", password);
    format!(
        "GET /admin/{page}{query} HTTP/1.0\r\nHost: {address}\r\nAuthorization: {admin}\r\nConnection: close\r\n\r\n"
    )
}

/// The head of a listener request that asks for ICY metadata.
pub(super) fn listen(path: &str, address: SocketAddr) -> String {
    format!("GET {} HTTP/1.0\r\nHost: {address}\r\nIcy-MetaData: 1\r\n\r\n", encode_path(path))
}

/// Parses the status code from a response head.
pub(super) fn status(response: &str) -> Option<u16> {
    let mut words = response.lines().next()?.split(' ');
    words.next().filter(|version| version.starts_with("HTTP/"))?;
    words.next()?.parse().ok()
}

/// Whether titles for this content type are sent separately from the stream.
pub(super) fn takes_titles(content_type: &str) -> bool {
    use autoradio_media::Container;
    matches!(Container::of_mime(content_type), Container::Mp3 | Container::Adts)
}

fn basic(user: &str, password: &Password) -> String {
    basic_authorization(user, password.reveal())
}

/// Removes control characters, which could end a header line, and truncates to [`MAX_VALUE`].
fn header_value(value: &str) -> String {
    let mut clean = String::new();
    for c in value.chars().filter(|c| !c.is_control()) {
        if clean.len() + c.len_utf8() > MAX_VALUE {
            break;
        }
        clean.push(c);
    }
    clean
}

fn encode_path(path: &str) -> String {
    path.split('/').map(encode).collect::<Vec<_>>().join("/")
}

/// Percent-encodes all but RFC 3986's unreserved characters.
fn encode(text: &str) -> String {
    autoradio_icy::target::percent_encode(text, b"-._~")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secrets::Secrets;

    #[test]
    fn untrusted_values_cannot_inject_headers() {
        let secrets = Secrets::random().unwrap();
        let start = StreamStart {
            content_type: "audio/mpeg\r\nX: y".into(),
            ice: vec![
                ("name".into(), "Rádio\r\nEvil: 1".into()),
                ("a b".into(), "dropped".into()),
                ("genre".into(), "x".repeat(10_000)),
            ],
            title: Title::default(),
        };
        let head = source("/a b\r\n.mp3", ([127, 0, 0, 1], 8000).into(), &secrets.source, &start);
        assert!(head.starts_with("SOURCE /a%20b%0D%0A.mp3 HTTP/1.0\r\n"), "{head}");
        assert!(head.ends_with("\r\n\r\n"));
        let names: Vec<&str> =
            head.trim_end().lines().skip(1).filter_map(|line| Some(line.split_once(':')?.0)).collect();
        assert_eq!(names, ["Host", "Authorization", "User-Agent", "Content-Type", "ice-name", "ice-genre"]);
        assert!(head.contains("\r\nContent-Type: application/octet-stream\r\n"), "{head}");
        assert!(head.lines().all(|line| line.len() < 300));
    }

    #[test]
    fn title_is_percent_encoded() {
        let secrets = Secrets::random().unwrap();
        let head = metadata("/live.mp3", ([127, 0, 0, 1], 8000).into(), &secrets.admin, &"A & B = ü\r\n".into());
        assert!(head.contains("mount=%2Flive.mp3&song=A%20%26%20B%20%3D%20%C3%BC HTTP/1.0\r\n"), "{head}");
    }

    #[test]
    fn the_longest_title_fits_into_a_request_that_icecast_reads() {
        let (secrets, address) = (Secrets::random().unwrap(), "[1111:2222:3333:4444:5555:6666:7777:8888]:65535");
        let (mount, title) = (format!("/_stream/{}", "é".repeat(127)), "é".repeat(Title::MAX_BYTES));
        let head = metadata(&mount, address.parse().unwrap(), &secrets.admin, &title.as_str().into());
        assert!((3 * Title::MAX_BYTES..4_096).contains(&head.len()), "{}", head.len());
    }

    #[test]
    fn status_and_title_support_are_detected() {
        assert_eq!(status("HTTP/1.0 200 OK\r\n\r\n"), Some(200));
        assert_eq!(status("HTTP/1.0 403 Forbidden\r\n"), Some(403));
        for bad in ["", "200", "HTTP/1.0", "ICY 200 OK", "HTTP/1.0 x"] {
            assert_eq!(status(bad), None, "{bad}");
        }
        assert!(takes_titles("audio/mpeg") && takes_titles("audio/aac") && !takes_titles("application/ogg"));
    }
}
