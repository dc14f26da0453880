//! Extractors that reject a request with a [`Problem`].

use std::time::Duration;

use axum::{
    extract::{FromRequest, FromRequestParts, OptionalFromRequest, Request},
    http::{StatusCode, header, request::Parts},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use serde::{Serialize, de::DeserializeOwned};

use super::Problem;

/// Maximum size of a JSON body. A mount with every setting at its limit needs a tenth of this.
const JSON_BYTES_MAX: usize = 256 << 10;
/// Timeout for receiving a JSON body.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// A JSON request or response body.
pub(crate) struct Json<T>(pub(crate) T);

/// The parameters in the query.
pub(crate) struct Query<T>(pub(crate) T);

/// The parameters in the path, percent-decoded.
pub(crate) struct Path<T>(pub(crate) T);

/// Reads a whole body into memory.
pub(crate) async fn read_body(request: Request, bytes_max: usize, timeout: Duration) -> Result<Bytes, Problem> {
    match tokio::time::timeout(timeout, Limited::new(request.into_body(), bytes_max).collect()).await {
        Ok(Ok(body)) => Ok(body.to_bytes()),
        Ok(Err(error)) if error.is::<LengthLimitError>() => {
            let detail = format!("the body is larger than the limit of {} KiB", bytes_max >> 10);
            Err(Problem::new(StatusCode::PAYLOAD_TOO_LARGE, detail))
        }
        Ok(Err(error)) => Err(Problem::invalid(format!("cannot read the body: {error}"))),
        Err(_) => {
            let detail = format!("the body did not arrive within {} s", timeout.as_secs());
            Err(Problem::new(StatusCode::REQUEST_TIMEOUT, detail))
        }
    }
}

/// Reads a body that must be a JSON object. This is not generic, so it is compiled only once.
async fn read_object(request: Request) -> Result<Bytes, Problem> {
    let content_type = request.headers().get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let media_type = content_type.and_then(|value| value.split(';').next()).unwrap_or_default();
    if !media_type.trim().eq_ignore_ascii_case("application/json") {
        let detail = "the body must be JSON; send the header Content-Type: application/json";
        return Err(Problem::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, detail));
    }
    let body = read_body(request, JSON_BYTES_MAX, BODY_TIMEOUT).await?;
    // serde would also accept an array, and assign its items to the fields in order.
    if !body.trim_ascii_start().starts_with(b"{") {
        return Err(Problem::invalid("the body must be a JSON object"));
    }
    Ok(body)
}

impl<S: Sync, T: DeserializeOwned> FromRequest<S> for Json<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, _: &S) -> Result<Self, Problem> {
        let body = read_object(request).await?;
        serde_json::from_slice(&body).map(Self).map_err(|error| Problem::invalid(format!("invalid JSON body: {error}")))
    }
}

/// A request without a body has none.
impl<S: Sync, T: DeserializeOwned> OptionalFromRequest<S> for Json<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, state: &S) -> Result<Option<Self>, Problem> {
        let (parts, body) = request.into_parts();
        let body = read_body(Request::new(body), JSON_BYTES_MAX, BODY_TIMEOUT).await?;
        if matches!(body.trim_ascii(), b"" | b"null") {
            return Ok(None);
        }
        <Self as FromRequest<S>>::from_request(Request::from_parts(parts, body.into()), state).await.map(Some)
    }
}

impl<T: Serialize> IntoResponse for Json<T> {
    fn into_response(self) -> Response {
        json_response(serde_json::to_vec(&self.0))
    }
}

fn json_response(body: serde_json::Result<Vec<u8>>) -> Response {
    match body {
        Ok(body) => ([(header::CONTENT_TYPE, "application/json")], body).into_response(),
        Err(error) => Problem::internal(format!("cannot encode the response: {error}")).into_response(),
    }
}

impl<S: Sync, T: DeserializeOwned> FromRequestParts<S> for Query<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        match axum::extract::Query::try_from_uri(&parts.uri) {
            Ok(query) => Ok(Self(query.0)),
            Err(rejection) => Err(Problem::invalid(rejection.body_text())),
        }
    }
}

impl<S: Send + Sync, T: DeserializeOwned + Send> FromRequestParts<S> for Path<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        match axum::extract::Path::from_request_parts(parts, state).await {
            Ok(path) => Ok(Self(path.0)),
            Err(rejection) => Err(Problem::new(rejection.status(), rejection.body_text())),
        }
    }
}
