//! Extractors for requests that change the configuration, and the responses to them.

use autoradio_admin::IfMatch;
use axum::{
    extract::FromRequestParts,
    http::{HeaderName, StatusCode, header, request::Parts},
};

use crate::{
    auth::Login,
    web::{Api, Json, Problem},
};

/// The caller of a change to a resource that has an `ETag`. Extracting it fails without a majority.
pub(super) struct Editor {
    pub(super) login: Login,
    expected: IfMatch,
}

impl Editor {
    pub(super) fn request<T>(&self, message: T) -> tonic::Request<T> {
        let mut request = self.login.request(message);
        request.extensions_mut().insert(self.expected.clone());
        request
    }
}

impl FromRequestParts<Api> for Editor {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &Api) -> Result<Self, Problem> {
        let login = Login::from_request_parts(parts, api).await?;
        api.require_majority().await?;
        let lines = parts.headers.get_all(header::IF_MATCH).iter();
        let lines: Vec<_> = lines.map(|line| String::from_utf8_lossy(line.as_bytes())).collect();
        let expected = if lines.is_empty() { IfMatch::default() } else { IfMatch::parse(&lines.join(",")) };
        Ok(Self { login, expected })
    }
}

/// The caller of any other change. It is like [`Editor`], but rejects a condition that would otherwise be ignored.
pub(super) struct Writer(pub(super) Login);

impl FromRequestParts<Api> for Writer {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &Api) -> Result<Self, Problem> {
        let Editor { login, expected } = Editor::from_request_parts(parts, api).await?;
        if !expected.is_any() {
            let detail = "this route has no ETag; repeat the request without If-Match";
            return Err(Problem::new(StatusCode::PRECONDITION_FAILED, detail));
        }
        Ok(Self(login))
    }
}

/// A JSON response with an `ETag`.
pub(super) type Tagged<T> = ([(HeaderName, String); 1], Json<T>);

pub(super) fn tagged<T>(etag: impl ToString, body: T) -> Tagged<T> {
    ([(header::ETAG, etag.to_string())], Json(body))
}

/// The response for a new resource.
pub(super) type Created<T> = (StatusCode, Json<T>);

pub(super) fn created<T>(body: T) -> Created<T> {
    (StatusCode::CREATED, Json(body))
}
