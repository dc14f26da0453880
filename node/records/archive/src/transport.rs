//! Sends `object_store`'s requests with the daemon's HTTP client. Its own client would add a second TLS provider to the daemon.

use std::time::Duration;

use autoradio_http_client::{Client, tls::TlsError};
use autoradio_runtime::backoff::Backoff;
use http_body_util::{BodyExt, Limited};
use hyper::{Response, StatusCode, header::RETRY_AFTER};
use object_store::client::{HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody};
use tokio::time::{Instant, sleep};

/// The connect timeout for each address of the store.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of a response. It bounds the memory that a faulty store can use, and exceeds every object that we write.
const RESPONSE_BYTES_MAX: usize = 1 << 30;
/// The first and the longest pause before a busy store gets a request again. Backblaze B2 asks for at least a second.
const BUSY_BACKOFF: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(15));

/// An HTTP client with a connection pool. It follows no redirects.
#[derive(Clone, Debug)]
pub(crate) struct Transport {
    client: Client,
    /// How long a request is repeated while the store is busy.
    pub(crate) busy_timeout: Duration,
}

/// The time that a busy store asks a client to wait, which may be zero. `None` if the store is not busy.
fn requested_pause<B>(response: &Response<B>) -> Option<Duration> {
    let is_busy = matches!(
        response.status(),
        StatusCode::REQUEST_TIMEOUT
            | StatusCode::TOO_MANY_REQUESTS
            | StatusCode::INTERNAL_SERVER_ERROR
            | StatusCode::BAD_GATEWAY
            | StatusCode::SERVICE_UNAVAILABLE
            | StatusCode::GATEWAY_TIMEOUT
    );
    let seconds = response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.trim().parse().ok());
    is_busy.then(|| Duration::from_secs(seconds.unwrap_or(0)))
}

impl Transport {
    /// Loads the CA certificates only for HTTPS, so that plain HTTP works on a machine without them.
    pub(crate) async fn new(is_https: bool, busy_timeout: Duration) -> Result<Self, TlsError> {
        let client = Client::new(CONNECT_TIMEOUT);
        if is_https {
            client.load_certificates().await?;
        }
        Ok(Self { client, busy_timeout })
    }

    /// Sends an idempotent request.
    pub(crate) async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (head, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        let (deadline, mut backoff) =
            (Instant::now() + self.busy_timeout, Backoff::new(BUSY_BACKOFF.0, BUSY_BACKOFF.1));
        loop {
            let request = hyper::Request::from_parts(head.clone(), body.clone());
            let response = self.client.send_pooled(request).await.map_err(|error| {
                let kind = if error.may_have_sent() { HttpErrorKind::Interrupted } else { HttpErrorKind::Connect };
                HttpError::new(kind, error)
            })?;
            let left = deadline.saturating_duration_since(Instant::now());
            let Some(pause) = requested_pause(&response).filter(|_| !left.is_zero()) else {
                let interrupted = |error| HttpError::new_boxed(HttpErrorKind::Interrupted, error);
                let limited = |body| HttpResponseBody::new(Limited::new(body, RESPONSE_BYTES_MAX).map_err(interrupted));
                return Ok(response.map(limited));
            };
            drop(response);
            sleep(pause.max(backoff.next_delay()).min(left)).await;
        }
    }
}
