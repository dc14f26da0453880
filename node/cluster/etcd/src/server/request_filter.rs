//! Protects port 2379 from web pages (CSRF and DNS rebinding). The check runs before any service sees a request.
//!
//! Any web page can send form-like requests to the visitor's own machine without a CORS preflight. This port serves no
//! pages, so every request made on behalf of a page is rejected. gRPC is accepted only over HTTP/2 with its own content
//! type, which browsers cannot send without TLS.

use std::sync::Arc;

use autoradio_cluster::view::ViewHandle;
use axum::{
    extract::{Request, State},
    http::{
        HeaderMap, Method, StatusCode, Uri, Version,
        header::{ACCEPT_LANGUAGE, CONTENT_TYPE, HOST, ORIGIN, USER_AGENT},
    },
    middleware::Next,
    response::{IntoResponse, Response},
};

use super::transport::Encrypted;

/// gRPC's content type (<https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md>).
const GRPC: &str = "application/grpc";

/// The host names and addresses of this node. A name with a dot also covers its subdomains.
#[derive(Clone)]
pub struct Names {
    /// The node's own names.
    pub own: Arc<[String]>,
    /// Provides the cluster's domain.
    pub view: ViewHandle,
}

/// Why a request was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum Rejection {
    #[error("autoradio: requests from web pages are refused: do not send an Origin header")]
    Page,
    #[error(
        "autoradio: unknown host name {0:?}, rejected to prevent DNS rebinding; use this node's address, a name from \
        --advertise-client-urls, or the cluster's domain"
    )]
    Name(String),
    #[error("autoradio: this path takes gRPC: HTTP/2 with the content type application/grpc; for JSON see /v3/")]
    NoGrpc,
}

impl Rejection {
    fn to_response(&self, headers: &HeaderMap) -> Response {
        if is_grpc(headers) && *self == Self::Page {
            return tonic::Status::permission_denied(self.to_string()).into_http::<axum::body::Body>();
        }
        let code = match self {
            Self::Page => StatusCode::FORBIDDEN,
            // etcd returns the same status for a host that is not in its `--host-whitelist`.
            Self::Name(_) => StatusCode::MISDIRECTED_REQUEST,
            Self::NoGrpc => StatusCode::UNSUPPORTED_MEDIA_TYPE,
        };
        (code, format!("{self}\n")).into_response()
    }
}

/// Middleware for the whole port that rejects requests made on behalf of a web page.
pub async fn refuse_pages(State(names): State<Names>, request: Request, next: Next) -> Response {
    let encrypted = request.extensions().get::<Encrypted>().is_some();
    let info =
        RequestInfo { method: request.method(), version: request.version(), headers: request.headers(), encrypted };
    match info.check(&names.own, &names.view.now().settings.domain) {
        Ok(()) => next.run(request).await,
        Err(rejection) => rejection.to_response(request.headers()),
    }
}

/// Middleware for the gRPC services that rejects other protocols.
pub async fn only_grpc(request: Request, next: Next) -> Response {
    if request.version() == Version::HTTP_2 && is_grpc(request.headers()) {
        return next.run(request).await;
    }
    Rejection::NoGrpc.to_response(request.headers())
}

/// Rejects a request for an unknown path. tonic's default fallback would respond with status 200.
pub async fn unknown(uri: Uri, headers: HeaderMap) -> Response {
    if is_grpc(&headers) {
        let service = uri.path().trim_start_matches('/').split('/').next().unwrap_or_default();
        let status = tonic::Status::unimplemented(format!("unknown service {service}"));
        return status.into_http::<axum::body::Body>();
    }
    (StatusCode::NOT_FOUND, "404 page not found\n").into_response()
}

/// Whether the content type is gRPC. `application/grpc-web` does not count: it is a different protocol, which browsers
/// can send.
pub(super) fn is_grpc(headers: &HeaderMap) -> bool {
    let kind = headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    let rest = kind.and_then(|kind| kind.strip_prefix(GRPC));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['+', ';']))
}

/// The parts of a request that the checks need.
struct RequestInfo<'a> {
    method: &'a Method,
    version: Version,
    headers: &'a HeaderMap,
    encrypted: bool,
}

impl RequestInfo<'_> {
    fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    fn check(&self, names: &[String], domain: &str) -> Result<(), Rejection> {
        // Detect web pages by `Origin`. Browsers add it to every request that can change state, and scripts cannot
        // remove it.
        if self.headers.contains_key(ORIGIN) || !self.is_user_initiated() {
            return Err(Rejection::Page);
        }
        match self.host() {
            Some(host) if self.may_be_rebinding() && !is_known(host, names, domain) => {
                Err(Rejection::Name(host.to_owned()))
            }
            _ => Ok(()),
        }
    }

    /// Whether the user typed the address or followed a link, according to the browser
    /// (<https://www.w3.org/TR/fetch-metadata/>).
    fn is_user_initiated(&self) -> bool {
        match self.header("sec-fetch-site") {
            "" | "none" | "same-origin" => true,
            _ => {
                let (mode, target) = (self.header("sec-fetch-mode"), self.header("sec-fetch-dest"));
                *self.method == Method::GET && mode == "navigate" && target == "document"
            }
        }
    }

    /// Whether the request could come from a DNS rebinding attack, in which a web page could read the response. The
    /// attack is impossible over TLS, because the certificate would not match. It is also impossible over HTTP/2
    /// without TLS, which browsers do not use.
    fn may_be_rebinding(&self) -> bool {
        let is_browser =
            self.headers.contains_key(ACCEPT_LANGUAGE) || self.header(USER_AGENT.as_str()).starts_with("Mozilla/");
        is_browser && !self.encrypted && self.version != Version::HTTP_2
    }

    /// The `Host` header without its port.
    fn host(&self) -> Option<&str> {
        let host = self.headers.get(HOST)?.to_str().ok()?;
        let end = if host.starts_with('[') { host.find(']').map(|end| end + 1) } else { host.find(':') };
        Some(&host[..end.unwrap_or(host.len())])
    }
}

/// Whether `host` is safe from DNS rebinding: an IP address, a name without a dot, or one of this node's names.
fn is_known(host: &str, names: &[String], domain: &str) -> bool {
    let host = host.trim_end_matches('.');
    let is_address = host.starts_with('[') || host.parse::<std::net::IpAddr>().is_ok();
    let is_below = |name: &str| {
        let rest = host.len().checked_sub(name.len()).filter(|rest| host.is_char_boundary(*rest));
        // Do not trust subdomains of a name without a dot: it may be a top-level domain, open to anyone.
        let is_zone = name.contains('.') || name == "localhost";
        rest.is_some_and(|rest| {
            host[rest..].eq_ignore_ascii_case(name) && (rest == 0 || is_zone && host[..rest].ends_with('.'))
        })
    };
    is_address
        || !host.contains('.')
        || names.iter().map(String::as_str).chain([domain]).filter(|name| !name.is_empty()).any(is_below)
}

#[cfg(test)]
mod tests {
    use axum::http::{HeaderName, HeaderValue};

    use super::*;

    fn check(method: &Method, headers: &[(&'static str, &'static str)], encrypted: bool) -> Result<(), Rejection> {
        let headers = headers
            .iter()
            .map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)))
            .collect();
        let names = ["host1", "studio", "localhost"].map(str::to_owned);
        RequestInfo { method, version: Version::HTTP_11, headers: &headers, encrypted }.check(&names, "radio.example")
    }

    #[test]
    fn requests_from_web_pages_are_rejected() {
        for headers in [
            &[("origin", "http://evil.example")][..],
            &[("origin", "null")],
            &[("sec-fetch-site", "cross-site"), ("sec-fetch-mode", "no-cors"), ("sec-fetch-dest", "image")],
            &[("sec-fetch-site", "same-site"), ("sec-fetch-mode", "cors"), ("sec-fetch-dest", "empty")],
            &[("sec-fetch-site", "cross-site"), ("sec-fetch-mode", "navigate"), ("sec-fetch-dest", "iframe")],
        ] {
            assert_eq!(check(&Method::GET, headers, false), Err(Rejection::Page), "{headers:?}");
        }
        let link = [("sec-fetch-site", "cross-site"), ("sec-fetch-mode", "navigate"), ("sec-fetch-dest", "document")];
        assert_eq!(check(&Method::GET, &link, false), Ok(()));
        assert_eq!(check(&Method::POST, &link, false), Err(Rejection::Page), "a form");
        assert_eq!(check(&Method::GET, &[("sec-fetch-site", "none")], false), Ok(()), "it was typed");
    }

    #[test]
    fn dns_rebinding_is_rejected_only_for_browsers() {
        let rebound = [("host", "evil.example:2379"), ("accept-language", "en"), ("user-agent", "x")];
        assert_eq!(check(&Method::GET, &rebound, false), Err(Rejection::Name("evil.example".into())));
        assert_eq!(check(&Method::GET, &rebound, true), Ok(()), "the certificate was right");
        let program = [("host", "etcd.lan:2379"), ("user-agent", "Prometheus/3.1")];
        assert_eq!(check(&Method::GET, &program, false), Ok(()), "programs may use any host name");
        let by_agent = [("host", "evil.example"), ("user-agent", "Mozilla/5.0")];
        assert!(check(&Method::GET, &by_agent, false).is_err());
        for known in [
            "127.0.0.1:2379",
            "[::1]:2379",
            "localhost:2379",
            "x.localhost",
            "host1",
            "db:2379",
            "Radio.example.:2379",
            "host2.radio.example",
        ] {
            assert_eq!(check(&Method::GET, &[("host", known), ("accept-language", "en")], false), Ok(()), "{known}");
        }
        for foreign in ["notradio.example", "radio.example.evil.org", "evil.studio"] {
            assert!(check(&Method::GET, &[("host", foreign), ("accept-language", "en")], false).is_err(), "{foreign}");
        }
    }

    #[test]
    fn grpc_web_is_not_grpc() {
        let of = |kind: &'static str| is_grpc(&[(CONTENT_TYPE, HeaderValue::from_static(kind))].into_iter().collect());
        assert!(of("application/grpc") && of("application/grpc+proto") && of("application/grpc; charset=utf-8"));
        assert!(!of("application/grpc-web") && !of("application/grpc-web+proto") && !of("application/json") && !of(""));
    }
}
