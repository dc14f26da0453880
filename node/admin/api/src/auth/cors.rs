//! Lets scripts on any origin call the API with a bearer token. The console needs this to fail over to another node.
//!
//! Credentials are not allowed, so a browser never shows a script the response to a cross-origin request with a cookie.

use axum::{
    extract::Request,
    http::{HeaderValue, Method, StatusCode, header},
    middleware::Next,
    response::{IntoResponse, Response},
};

const ALLOWED_METHODS: &str = "GET, HEAD, POST, PUT, PATCH, DELETE";
const ALLOWED_HEADERS: &str =
    "Authorization, Autoradio-Confirm, Content-Type, If-Match, If-None-Match, Range, X-CSRF-Token";
const EXPOSED_HEADERS: &str = "Content-Disposition, Content-Range, ETag, Location, Retry-After";
/// How long a browser may cache a preflight response, in seconds.
const PREFLIGHT_MAX_AGE_S: &str = "600";

/// Middleware that answers preflight requests and adds the CORS headers to all other responses.
pub(crate) async fn cors(request: Request, next: Next) -> Response {
    let is_preflight =
        request.method() == Method::OPTIONS && request.headers().contains_key(header::ACCESS_CONTROL_REQUEST_METHOD);
    let mut response = if is_preflight {
        let headers = [
            (header::ACCESS_CONTROL_ALLOW_METHODS, ALLOWED_METHODS),
            (header::ACCESS_CONTROL_ALLOW_HEADERS, ALLOWED_HEADERS),
            (header::ACCESS_CONTROL_MAX_AGE, PREFLIGHT_MAX_AGE_S),
        ];
        (StatusCode::NO_CONTENT, headers).into_response()
    } else {
        next.run(request).await
    };
    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static(EXPOSED_HEADERS));
    response
}
