//! Heads between HTTP/2 and HTTP/1.0, which has no framing of its own to be undone.

use std::io;

use autoradio_icy::head::MAX_HEADERS;
use bytes::Bytes;
use hyper::{Response, http::request::Parts};

/// What is about a connection of HTTP/1, and forbidden in HTTP/2 (RFC 9113 §8.2.2).
const OF_CONNECTION: [&str; 5] = ["connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade"];

/// A request's head. None of its parts can hold a line's end: their types see to it.
pub(crate) fn request(parts: &Parts) -> Bytes {
    let target = parts.uri.path_and_query().map_or("/", |target| target.as_str());
    let mut head = format!("{} {target} HTTP/1.0\r\n", parts.method).into_bytes();
    let host = parts.uri.authority().map(|authority| ("host", authority.as_str().as_bytes()));
    let headers = parts.headers.iter().map(|(name, value)| (name.as_str(), value.as_bytes()));
    // Browsers send each cookie as a header of its own, which may be more than a head may have.
    let cookies =
        parts.headers.get_all("cookie").iter().map(|value| value.as_bytes()).collect::<Vec<_>>().join(&b"; "[..]);
    let headers =
        headers.filter(|(name, _)| !matches!(*name, "cookie" | "expect") && (*name != "host" || host.is_none()));
    for (name, value) in
        host.into_iter().chain(headers).chain((!cookies.is_empty()).then_some(("cookie", &cookies[..])))
    {
        head.extend([name.as_bytes(), b": ", value, b"\r\n"].concat());
    }
    head.extend(b"\r\n");
    head.into()
}

/// The head that these bytes of an answer begin with, and its length; `None` while it is not whole.
pub(crate) fn response(bytes: &[u8]) -> io::Result<Option<(Response<()>, usize)>> {
    let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
    let mut parsed = httparse::Response::new(&mut headers);
    let httparse::Status::Complete(length) = parsed.parse(bytes).map_err(io::Error::other)? else { return Ok(None) };
    let kept =
        parsed.headers.iter().filter(|header| !OF_CONNECTION.iter().any(|name| name.eq_ignore_ascii_case(header.name)));
    let response = Response::builder().status(parsed.code.unwrap_or_default());
    let response = kept.fold(response, |response, header| response.header(header.name, header.value));
    Ok(Some((response.body(()).map_err(io::Error::other)?, length)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_has_one_host_and_one_line_of_cookies() {
        let asked = hyper::Request::get("https://a.test/x?y")
            .header("host", "b")
            .header("cookie", "a=1")
            .header("cookie", "b=2");
        let (parts, ()) = asked.header("icy-metadata", "1").body(()).unwrap().into_parts();
        assert_eq!(request(&parts), "GET /x?y HTTP/1.0\r\nhost: a.test\r\nicy-metadata: 1\r\ncookie: a=1; b=2\r\n\r\n");
    }

    #[test]
    fn an_answer_loses_what_is_about_its_connection() {
        let answer = "HTTP/1.0 403 Mountpoint in use\r\nConnection: Close\r\nicy-name: Café\r\n\r\nbody".as_bytes();
        assert!(response(&answer[..40]).unwrap().is_none());
        let (head, length) = response(answer).unwrap().unwrap();
        assert_eq!((head.status().as_u16(), head.headers().len(), &answer[length..]), (403, 1, &b"body"[..]));
        assert_eq!(head.headers()["icy-name"].as_bytes(), "Café".as_bytes());
    }
}
