//! The response to a request that exceeds a limit.

use axum::{
    http::{HeaderValue, Request, StatusCode, header},
    response::{IntoResponse, Response},
};

use super::{request_filter::is_grpc, request_limits::Overload};

/// Returns 503, or `ResourceExhausted` for gRPC. An evicted gRPC connection gets `Unavailable`, so the client retries
/// at once.
pub(super) fn rejection<B>(request: &Request<B>, reason: &Overload) -> Response {
    if is_grpc(request.headers()) {
        let status = match reason {
            Overload::Evicted => tonic::Status::unavailable(reason.to_string()),
            _ => tonic::Status::resource_exhausted(reason.to_string()),
        };
        return status.into_http::<axum::body::Body>();
    }
    let mut response = (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")).into_response();
    response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("10"));
    response
}
