//! Rewrites tonic's errors into etcd's wording, which clients and test suites match on.

use axum::{body::Body, response::Response};
use tonic::{Code, Status};

/// The prefix of tonic's error for an oversized message.
const TOO_LARGE: &str = "Error, decoded message length too large: found ";

/// Rewrites an oversized-message error into etcd's wording. Any other status is returned unchanged.
pub(super) fn to_etcd_wording(status: Status) -> Status {
    let sizes = |rest: &str| {
        let (found, limit) = rest.strip_suffix(" bytes")?.split_once(" bytes, the limit is: ")?;
        Some((found.parse::<u64>().ok()?, limit.parse::<u64>().ok()?))
    };
    match status.message().strip_prefix(TOO_LARGE).and_then(sizes) {
        Some((found, limit)) => {
            let text = format!("grpc: received message larger than max ({found} vs. {limit})");
            Status::new(Code::ResourceExhausted, text)
        }
        None => status,
    }
}

/// Applies [`to_etcd_wording`] to a response whose headers carry an error.
pub(super) fn translate(response: Response) -> Response {
    // Pass the response through if its headers have no status. A successful response has its status in the trailers.
    if !response.headers().contains_key(Status::GRPC_STATUS) {
        return response;
    }
    match Status::from_header_map(response.headers()) {
        Some(status) if status.message().starts_with(TOO_LARGE) => to_etcd_wording(status).into_http::<Body>(),
        _ => response,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_kept_and_other_errors_are_unchanged() {
        let library = Status::out_of_range(format!("{TOO_LARGE}3000000 bytes, the limit is: 2097152 bytes"));
        let translated = to_etcd_wording(library);
        assert_eq!(translated.code(), Code::ResourceExhausted);
        assert_eq!(translated.message(), "grpc: received message larger than max (3000000 vs. 2097152)");
        assert_eq!(to_etcd_wording(Status::not_found("x")).message(), "x");
        assert_eq!(to_etcd_wording(Status::out_of_range(format!("{TOO_LARGE}?"))).code(), Code::OutOfRange);
    }
}
