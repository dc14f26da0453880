//! Which requests port 2379 looks at: one look at each, before any service has it.
//!
//! Any web page can send to the port of the machine that it is looked at with, and needs to ask nobody first as long as it
//! sends what a form could. So what a browser sends for a page is refused, whatever it is for; this port has no pages.
//! gRPC is taken in its own form only, which no browser can send without TLS.

use std::sync::Arc;

use autoradio_cluster::view::ViewHandle;
use axum::{
    extract::{Request, State},
    http::{
        HeaderMap, Method, StatusCode, Version,
        header::{ACCEPT_LANGUAGE, CONTENT_TYPE, HOST, ORIGIN, USER_AGENT},
    },
    middleware::Next,
    response::{IntoResponse, Response},
};

use super::http::Encrypted;

/// gRPC's content type (<https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md>).
const GRPC: &str = "application/grpc";

/// Names and addresses that this node is known by; those with a dot with all below them.
#[derive(Clone)]
pub(super) struct Names {
    /// Its own.
    pub(super) own: Arc<[String]>,
    /// Where the cluster's domain is.
    pub(super) view: ViewHandle,
}

/// Why a request is not looked at further.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum Unfit {
    #[error("autoradio: requests from web pages are refused: send none with an Origin")]
    Page,
    #[error(
        "autoradio: this node does not know itself as {0:?}, and a browser may have been led here by a name that is somebody \
         else's; use its address, or a name that --advertise-client-urls or the cluster's domain tells"
    )]
    Name(String),
    #[error("autoradio: this path takes gRPC: HTTP/2 with the content type application/grpc; for JSON see /v3/")]
    NoGrpc,
}

impl Unfit {
    fn answer(&self, headers: &HeaderMap) -> Response {
        if is_grpc(headers) && *self == Self::Page {
            return tonic::Status::permission_denied(self.to_string()).into_http::<axum::body::Body>();
        }
        let code = match self {
            Self::Page => StatusCode::FORBIDDEN,
            // As etcd's `--host-whitelist`.
            Self::Name(_) => StatusCode::MISDIRECTED_REQUEST,
            Self::NoGrpc => StatusCode::UNSUPPORTED_MEDIA_TYPE,
        };
        (code, format!("{self}\n")).into_response()
    }
}

/// Refuses what a browser sends for a web page; for the whole port.
pub(super) async fn refuse_pages(State(names): State<Names>, request: Request, next: Next) -> Response {
    let encrypted = request.extensions().get::<Encrypted>().is_some();
    let asked = Asked { method: request.method(), version: request.version(), headers: request.headers(), encrypted };
    match asked.check(&names.own, &names.view.now().settings.domain) {
        Ok(()) => next.run(request).await,
        Err(unfit) => unfit.answer(request.headers()),
    }
}

/// Refuses what is not gRPC; for its services.
pub(super) async fn only_grpc(request: Request, next: Next) -> Response {
    if request.version() == Version::HTTP_2 && is_grpc(request.headers()) {
        return next.run(request).await;
    }
    Unfit::NoGrpc.answer(request.headers())
}

/// Whether a request is one of gRPC's. `application/grpc-web` is another protocol, which browsers speak.
pub(super) fn is_grpc(headers: &HeaderMap) -> bool {
    let kind = headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    let rest = kind.and_then(|kind| kind.strip_prefix(GRPC));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['+', ';']))
}

/// What a request's head says.
struct Asked<'a> {
    method: &'a Method,
    version: Version,
    headers: &'a HeaderMap,
    encrypted: bool,
}

impl Asked<'_> {
    fn word(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    fn check(&self, names: &[String], domain: &str) -> Result<(), Unfit> {
        // Browsers put it on whatever can change something, and scripts cannot take it away.
        if self.headers.contains_key(ORIGIN) || !self.is_own_wish() {
            return Err(Unfit::Page);
        }
        match self.host() {
            Some(host) if self.may_be_led() && !is_known(host, names, domain) => Err(Unfit::Name(host.to_owned())),
            _ => Ok(()),
        }
    }

    /// Whether it is the wish of who sits before the browser, as far as that says so (<https://www.w3.org/TR/fetch-metadata/>):
    /// an address that was typed, or a link that was followed.
    fn is_own_wish(&self) -> bool {
        match self.word("sec-fetch-site") {
            "" | "none" | "same-origin" => true,
            _ => {
                let (mode, target) = (self.word("sec-fetch-mode"), self.word("sec-fetch-dest"));
                *self.method == Method::GET && mode == "navigate" && target == "document"
            }
        }
    }

    /// Whether a browser may have sent it that was told another address for a page's own name (DNS rebinding), so that the
    /// page may read the answer. With TLS the certificate would be another's, and without it no browser speaks HTTP/2.
    fn may_be_led(&self) -> bool {
        let is_browser =
            self.headers.contains_key(ACCEPT_LANGUAGE) || self.word(USER_AGENT.as_str()).starts_with("Mozilla/");
        is_browser && !self.encrypted && self.version != Version::HTTP_2
    }

    /// The name that it was sent to.
    fn host(&self) -> Option<&str> {
        let host = self.headers.get(HOST)?.to_str().ok()?;
        let end = if host.starts_with('[') { host.find(']').map(|end| end + 1) } else { host.find(':') };
        Some(&host[..end.unwrap_or(host.len())])
    }
}

/// Whether a name cannot be a stranger's: an address, a name without a dot, or one that this node is known by.
fn is_known(host: &str, names: &[String], domain: &str) -> bool {
    let host = host.trim_end_matches('.');
    let is_address = host.starts_with('[') || host.parse::<std::net::IpAddr>().is_ok();
    let is_below = |name: &str| {
        let rest = host.len().checked_sub(name.len()).filter(|rest| host.is_char_boundary(*rest));
        // A name without a dot may be a top-level domain, too: whoever is below that is anybody.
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

    fn check(method: &Method, headers: &[(&'static str, &'static str)], encrypted: bool) -> Result<(), Unfit> {
        let headers = headers
            .iter()
            .map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)))
            .collect();
        let names = ["host1", "studio", "localhost"].map(str::to_owned);
        Asked { method, version: Version::HTTP_11, headers: &headers, encrypted }.check(&names, "radio.example")
    }

    #[test]
    fn what_a_page_sends_is_refused_whatever_it_is_for() {
        for headers in [
            &[("origin", "http://evil.example")][..],
            &[("origin", "null")],
            &[("sec-fetch-site", "cross-site"), ("sec-fetch-mode", "no-cors"), ("sec-fetch-dest", "image")],
            &[("sec-fetch-site", "same-site"), ("sec-fetch-mode", "cors"), ("sec-fetch-dest", "empty")],
            &[("sec-fetch-site", "cross-site"), ("sec-fetch-mode", "navigate"), ("sec-fetch-dest", "iframe")],
        ] {
            assert_eq!(check(&Method::GET, headers, false), Err(Unfit::Page), "{headers:?}");
        }
        let link = [("sec-fetch-site", "cross-site"), ("sec-fetch-mode", "navigate"), ("sec-fetch-dest", "document")];
        assert_eq!(check(&Method::GET, &link, false), Ok(()));
        assert_eq!(check(&Method::POST, &link, false), Err(Unfit::Page), "a form");
        assert_eq!(check(&Method::GET, &[("sec-fetch-site", "none")], false), Ok(()), "it was typed");
    }

    #[test]
    fn a_browser_that_was_led_here_is_told_from_programs() {
        let led = [("host", "evil.example:2379"), ("accept-language", "en"), ("user-agent", "x")];
        assert_eq!(check(&Method::GET, &led, false), Err(Unfit::Name("evil.example".into())));
        assert_eq!(check(&Method::GET, &led, true), Ok(()), "the certificate was right");
        let program = [("host", "etcd.lan:2379"), ("user-agent", "Prometheus/3.1")];
        assert_eq!(check(&Method::GET, &program, false), Ok(()), "whatever name it has");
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
        for stranger in ["notradio.example", "radio.example.evil.org", "evil.studio"] {
            assert!(
                check(&Method::GET, &[("host", stranger), ("accept-language", "en")], false).is_err(),
                "{stranger}"
            );
        }
    }

    #[test]
    fn grpcs_type_is_told_from_that_of_browsers() {
        let of = |kind: &'static str| is_grpc(&[(CONTENT_TYPE, HeaderValue::from_static(kind))].into_iter().collect());
        assert!(of("application/grpc") && of("application/grpc+proto") && of("application/grpc; charset=utf-8"));
        assert!(!of("application/grpc-web") && !of("application/grpc-web+proto") && !of("application/json") && !of(""));
    }
}
