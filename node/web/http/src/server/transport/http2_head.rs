//! Converts between HTTP/2 headers and the server's own request and response types.

use std::io;

use autoradio_icy::{
    head::{RequestHead, head_from_parts},
    response_heads::Response,
};
use hyper::http::request::Parts;

/// HTTP/1's connection-specific headers, which HTTP/2 forbids (RFC 9113 §8.2.2).
const CONNECTION_HEADERS: [&str; 5] = ["connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade"];

/// Builds the head of a request. The error is the status and the reason for rejecting the request.
pub(crate) fn request(parts: &Parts, charset: Option<&str>) -> Result<RequestHead, (u16, &'static str)> {
    let target = parts.uri.path_and_query().map_or("/", |target| target.as_str());
    let host = parts.uri.authority().map(|authority| ("host", authority.as_str().as_bytes()));
    // Join the cookies into one header. Browsers send each cookie separately, which could exceed the limit on the
    // number of headers.
    let cookies =
        parts.headers.get_all("cookie").iter().map(|value| value.as_bytes()).collect::<Vec<_>>().join(&b"; "[..]);
    let others = parts.headers.iter().map(|(name, value)| (name.as_str(), value.as_bytes()));
    let others =
        others.filter(|(name, _)| !matches!(*name, "cookie" | "expect") && (*name != "host" || host.is_none()));
    let headers: Vec<_> =
        host.into_iter().chain(others).chain((!cookies.is_empty()).then_some(("cookie", &cookies[..]))).collect();
    head_from_parts(parts.method.as_str(), target, &headers, charset)
}

/// Builds the head of a response, without its connection-specific headers.
pub(crate) fn response(response: &Response) -> io::Result<hyper::Response<()>> {
    let is_allowed = |name: &str| !CONNECTION_HEADERS.iter().any(|other| other.eq_ignore_ascii_case(name));
    let headers = response.headers.iter().filter(|(name, _)| is_allowed(name));
    let builder = hyper::Response::builder().status(response.status);
    let builder = headers.fold(builder, |builder, (name, value)| builder.header(name.as_bytes(), value.as_bytes()));
    builder.body(()).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use autoradio_icy::head::{HeadResult, parse_head};

    use super::*;

    #[test]
    fn request_has_one_host_and_one_cookie_header() {
        let builder = hyper::Request::get("https://a.test/x?y")
            .header("host", "b")
            .header("cookie", "a=1")
            .header("cookie", "b=2");
        let (parts, ()) = builder.header("icy-metadata", "1").body(()).unwrap().into_parts();
        let text = "GET /x?y HTTP/1.0\r\nhost: a.test\r\nicy-metadata: 1\r\ncookie: a=1; b=2\r\n\r\n";
        let HeadResult::Head { head, .. } = parse_head(text.as_bytes()) else { panic!("{text}") };
        assert_eq!(request(&parts, None), Ok(head));
    }

    #[test]
    fn response_loses_its_connection_headers() {
        let mut http1 = Response::new(403, "Mountpoint in use");
        http1.add_header("Connection", "Close");
        http1.add_header("icy-name", "Café");
        let head = response(&http1).unwrap();
        assert_eq!((head.status().as_u16(), head.headers().len()), (403, 1));
        assert_eq!(head.headers()["icy-name"].as_bytes(), "Café".as_bytes());
    }
}
