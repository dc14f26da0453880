//! Converts between the server's own request and response types and those of the router.

use std::io;

use autoradio_icy::{head::RequestHead, response_heads::Response};
use autoradio_runtime::date;
use axum::{
    body::{Body, to_bytes},
    extract::Request,
    response::IntoResponse,
};
use hyper::{
    StatusCode,
    header::{CONNECTION, CONTENT_LENGTH, CONTENT_TYPE},
    http::response::Parts,
};

use super::PageResponse;

/// The largest body of a short response. It is copied for each client, and must be read within the write timeout.
pub(super) const SHORT_BODY_BYTES_MAX: usize = 256 * 1024;

const PROBLEM_JSON: &str = "application/problem+json";

/// Builds the router's request. The target stays encoded, so that `%2F` does not split a segment.
pub(super) fn request(head: &RequestHead, body: Body) -> Result<Request, hyper::http::Error> {
    let builder = Request::builder().method(head.method.as_str()).uri(head.target.as_str());
    head.headers.iter().fold(builder, |builder, (name, value)| builder.header(name, value.as_bytes())).body(body)
}

/// Converts a response's head. `connection` is the value of its `Connection` header.
pub(super) fn response_head(parts: &Parts, connection: &'static str) -> Response {
    let mut response = Response::new(parts.status.as_u16(), parts.status.canonical_reason().unwrap_or_default());
    response.version = "HTTP/1.1";
    response.add_header("Connection", connection);
    response.add_header("Date", date::now());
    let has_length = !has_no_content(parts.status);
    for (name, value) in &parts.headers {
        if name != CONNECTION && (has_length || name != CONTENT_LENGTH) {
            response.add_header(name.to_string(), String::from_utf8_lossy(value.as_bytes()).into_owned());
        }
    }
    response
}

fn has_no_content(status: StatusCode) -> bool {
    status.is_informational() || matches!(status, StatusCode::NO_CONTENT | StatusCode::NOT_MODIFIED)
}

/// Converts a response whose body is complete and at most [`SHORT_BODY_BYTES_MAX`] long.
pub(super) async fn short_response(page: PageResponse, request: &RequestHead) -> io::Result<Response> {
    let (mut parts, body) = page.into_parts();
    if request.method == "HEAD" || has_no_content(parts.status) {
        return Ok(response_head(&parts, "Close"));
    }
    let body = to_bytes(body, SHORT_BODY_BYTES_MAX).await.map_err(io::Error::other)?;
    parts.headers.insert(CONTENT_LENGTH, body.len().into());
    Ok(Response { body: body.into(), ..response_head(&parts, "Close") })
}

fn problem_json(status: StatusCode, detail: &str) -> String {
    let (title, status) = (status.canonical_reason(), status.as_u16());
    let problem = serde_json::json!({
        "type": "about:blank", "title": title, "status": status, "detail": detail, "code": "invalid",
        "reason": detail, "field": null, "advice": null,
    });
    problem.to_string()
}

/// An error in the API's format (RFC 9457), for a request that cannot be passed to the router.
pub(super) fn problem(status: StatusCode, detail: &str) -> PageResponse {
    (status, [(CONTENT_TYPE, PROBLEM_JSON)], problem_json(status, detail)).into_response()
}

/// The response to an API request whose head is invalid.
pub(crate) fn api_refusal(status: u16, reason: &str) -> Response {
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_REQUEST);
    let (parts, _) = problem(status, reason).into_parts();
    let mut response = response_head(&parts, "Close");
    response.body = problem_json(status, reason).into();
    response.add_header("Content-Length", response.body.len().to_string());
    response
}
