//! Errors as problem details (RFC 9457).

use autoradio_proto::{consent::Consequences, failure};
use autoradio_text::Message;
use axum::{
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use serde::Serialize;
use tonic::{Code, Status};
use utoipa::ToSchema;

use super::message::Advice;

/// An error, in the format of RFC 9457.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub(crate) struct Problem {
    /// Always `about:blank`. Programs tell problems apart by `code`.
    #[serde(rename = "type")]
    kind: &'static str,
    /// The name of the HTTP status.
    title: &'static str,
    status: u16,
    /// The reason, and how to fix it.
    detail: String,
    /// A stable name for the kind of problem, such as `stale` or `no_majority`.
    code: &'static str,
    #[serde(flatten)]
    parts: Box<Parts>,
    #[serde(skip)]
    retry_after_s: Option<u64>,
}

/// The parts of `detail`.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[schema(as = ProblemParts)]
struct Parts {
    /// `detail` without the advice.
    reason: String,
    /// The field of the request that was rejected, if one is to blame.
    field: Option<String>,
    advice: Option<Advice>,
    /// With the code `unconfirmed`: what else the change would do, the worst first.
    #[serde(skip_serializing_if = "Option::is_none")]
    consequences: Option<Vec<String>>,
}

fn default_code(status: StatusCode) -> &'static str {
    match status {
        StatusCode::UNAUTHORIZED => "unauthenticated",
        StatusCode::FORBIDDEN => "forbidden",
        StatusCode::NOT_FOUND => "not_found",
        StatusCode::METHOD_NOT_ALLOWED => "method_not_allowed",
        StatusCode::REQUEST_TIMEOUT | StatusCode::GATEWAY_TIMEOUT => "timeout",
        StatusCode::CONFLICT => "conflict",
        StatusCode::PRECONDITION_FAILED => "stale",
        StatusCode::PAYLOAD_TOO_LARGE => "too_large",
        StatusCode::UNSUPPORTED_MEDIA_TYPE => "unsupported_media_type",
        StatusCode::RANGE_NOT_SATISFIABLE => "range",
        StatusCode::TOO_MANY_REQUESTS => "limit",
        StatusCode::SERVICE_UNAVAILABLE => "unavailable",
        _ if status.is_server_error() => "internal",
        _ => "invalid",
    }
}

impl Problem {
    pub(crate) const MEDIA_TYPE: &str = "application/problem+json";

    pub(crate) fn new(status: StatusCode, detail: impl Into<Message>) -> Self {
        let message: Message = detail.into();
        let detail = message.to_string();
        let Message { reason, field, advice } = message;
        Self {
            kind: "about:blank",
            title: status.canonical_reason().unwrap_or("Error"),
            status: status.as_u16(),
            detail,
            parts: Box::new(Parts { reason, field, advice: advice.map(Into::into), consequences: None }),
            code: default_code(status),
            retry_after_s: None,
        }
    }

    pub(crate) fn invalid(detail: impl Into<Message>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, detail)
    }

    pub(crate) fn unauthenticated(detail: impl Into<Message>) -> Self {
        Self::new(StatusCode::UNAUTHORIZED, detail)
    }

    pub(crate) fn forbidden(detail: impl Into<Message>) -> Self {
        Self::new(StatusCode::FORBIDDEN, detail)
    }

    pub(crate) fn not_found(detail: impl Into<Message>) -> Self {
        Self::new(StatusCode::NOT_FOUND, detail)
    }

    pub(crate) fn conflict(detail: impl Into<Message>) -> Self {
        Self::new(StatusCode::CONFLICT, detail)
    }

    pub(crate) fn internal(detail: impl Into<Message>) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, detail)
    }

    #[must_use]
    pub(crate) fn with_code(self, code: &'static str) -> Self {
        Self { code, ..self }
    }

    #[must_use]
    pub(crate) fn retry_after(self, seconds: u64) -> Self {
        Self { retry_after_s: Some(seconds), ..self }
    }

    pub(crate) fn status(&self) -> StatusCode {
        StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }
}

impl From<Status> for Problem {
    fn from(status: Status) -> Self {
        if let Some(Consequences { sentences, .. }) = Consequences::of_status(&status) {
            let mut problem = Self::conflict(status.message().to_owned()).with_code("unconfirmed");
            problem.detail += " To make the change, repeat the request with the header Autoradio-Confirm: yes";
            problem.parts.consequences = Some(sentences);
            return problem;
        }
        let http_status = match status.code() {
            _ if failure::is_stale(&status) => StatusCode::PRECONDITION_FAILED,
            Code::InvalidArgument | Code::OutOfRange => StatusCode::BAD_REQUEST,
            Code::Unauthenticated => StatusCode::UNAUTHORIZED,
            Code::PermissionDenied => StatusCode::FORBIDDEN,
            Code::NotFound => StatusCode::NOT_FOUND,
            Code::AlreadyExists | Code::FailedPrecondition | Code::Aborted => StatusCode::CONFLICT,
            Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
            Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled => StatusCode::SERVICE_UNAVAILABLE,
            Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
            Code::Ok | Code::Unknown | Code::Internal | Code::DataLoss => StatusCode::INTERNAL_SERVER_ERROR,
        };
        let problem = Self::new(http_status, failure::message(&status));
        if failure::is_partly_done(&status) { problem.with_code("partly_done") } else { problem }
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let status = self.status();
        let mut response = (status, [(header::CONTENT_TYPE, Self::MEDIA_TYPE)], axum::Json(&self)).into_response();
        if status == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        if let Some(seconds) = self.retry_after_s {
            response.headers_mut().insert(header::RETRY_AFTER, seconds.into());
        }
        response
    }
}
