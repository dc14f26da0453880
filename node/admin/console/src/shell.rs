//! Serves the page that starts the console, with its content security policy.

use std::collections::BTreeSet;

use axum::{
    http::{HeaderName, Uri, header},
    response::{Html, IntoResponse, Response},
};

const PAGE: &str = include_str!(concat!(env!("OUT_DIR"), "/index.html"));

/// The response for `/admin/`. The page may connect only to its own origin and to `node_urls`, the nodes' base URLs.
#[must_use]
pub fn shell(node_urls: &[String]) -> Response {
    let headers = [
        (header::CACHE_CONTROL, "no-store"),
        (HeaderName::from_static("permissions-policy"), "microphone=(self), camera=(), geolocation=()"),
    ];
    (headers, [(header::CONTENT_SECURITY_POLICY, policy(node_urls))], Html(PAGE)).into_response()
}

fn policy(node_urls: &[String]) -> String {
    let origins: BTreeSet<_> = node_urls.iter().filter_map(|url| source_expression(url)).collect();
    let http: String = origins.iter().map(|origin| format!(" {origin}")).collect();
    let websocket: String = origins.iter().map(|origin| format!(" {}", origin.replacen("http", "ws", 1))).collect();
    format!(
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; \
         connect-src 'self'{http}{websocket}; media-src 'self' blob:{http}; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"
    )
}

/// The policy's expression for a node's origin. `None` if the URL is invalid, so that it cannot add directives.
fn source_expression(url: &str) -> Option<String> {
    let url: Uri = url.parse().ok()?;
    let scheme = url.scheme_str().filter(|scheme| ["http", "https"].contains(scheme))?;
    let port = url.port_u16().map(|port| format!(":{port}")).unwrap_or_default();
    let is_name = |host: &str| host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte));
    match url.host()? {
        // The policy's grammar has no IPv6 addresses, so only a wildcard lets the console fail over to such a node.
        host if host.starts_with('[') => Some(format!("{scheme}://*{port}")),
        host => is_name(host).then(|| format!("{scheme}://{host}{port}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn directive(node_urls: &[&str], name: &str) -> String {
        let response = shell(&node_urls.iter().map(|&url| url.to_owned()).collect::<Vec<_>>());
        let policy = response.headers()[header::CONTENT_SECURITY_POLICY].to_str().unwrap();
        policy.split("; ").find_map(|directive| directive.strip_prefix(name)).unwrap().trim().to_owned()
    }

    #[test]
    fn page_may_connect_only_to_the_nodes() {
        let nodes = ["https://a.radio.example/", "http://192.0.2.1:8000", "https://a.radio.example"];
        assert_eq!(
            directive(&nodes, "connect-src"),
            "'self' http://192.0.2.1:8000 https://a.radio.example ws://192.0.2.1:8000 wss://a.radio.example"
        );
        assert_eq!(directive(&nodes, "media-src"), "'self' blob: http://192.0.2.1:8000 https://a.radio.example");
        assert_eq!(directive(&nodes, "script-src"), "'self'");
    }

    #[test]
    fn invalid_node_url_cannot_change_the_policy() {
        let nodes = ["http://a;script-src", "http://a *", "http://*", "http://a\r\nX: y", "ftp://a", "a", ""];
        assert_eq!(directive(&nodes, "connect-src"), "'self'");
    }

    #[test]
    fn ipv6_node_is_allowed_by_its_port() {
        assert_eq!(directive(&["http://[2001:db8::1]:8000"], "connect-src"), "'self' http://*:8000 ws://*:8000");
    }

    #[test]
    fn page_preloads_the_shared_modules() {
        assert!(PAGE.contains("<link rel=\"modulepreload\" href=\"/static/console/lib/api.js\">"));
    }
}
