//! Serves the page that starts the console, with its content security policy.

use axum::{
    http::{HeaderName, header},
    response::{Html, IntoResponse, Response},
};

const PAGE: &str = include_str!(concat!(env!("OUT_DIR"), "/index.html"));

/// The page may connect to any host, because it must fail over to servers that join after it has loaded. Only its own
/// scripts can run, and they send the session's ticket only to the servers that the session lists.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; \
    connect-src 'self' http: https: ws: wss:; media-src 'self' blob: http: https:; \
    base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'";

/// The response for `/admin/`.
#[must_use]
pub fn shell() -> Response {
    let headers = [
        (header::CACHE_CONTROL, "no-store"),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (HeaderName::from_static("permissions-policy"), "microphone=(self), camera=(), geolocation=()"),
    ];
    (headers, Html(PAGE)).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_preloads_the_shared_modules() {
        assert!(PAGE.contains("<link rel=\"modulepreload\" href=\"/static/console/lib/api.js\">"));
    }
}
