//! Sends requests to the certificate authority. Unlike instant-acme's own client, this one has timeouts and a size limit,
//! and it honours `Retry-After` in error responses.

use std::time::{Duration, SystemTime};

use autoradio_http_client::{self as http_client, BoxError};
use autoradio_runtime::watched::WatchExt;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{
    HeaderMap, Method, Request, Response,
    header::{DATE, RETRY_AFTER, USER_AGENT},
};
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient, Problem};
use serde::de::DeserializeOwned;
use tokio::{
    sync::watch,
    time::{Instant, sleep_until, timeout},
};

use crate::rules::RETRY_AFTER_MAX_S;

/// Timeout for one request to the CA, including the response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(40);
/// Timeout for connecting to one of the CA's addresses.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of a response from the CA. The largest real response is a certificate chain of a few kilobytes.
const RESPONSE_BYTES_MAX: usize = 256 * 1024;
/// The longest `Retry-After` that is waited for within an order. A longer one ends the attempt.
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// An HTTPS client that opens a connection per request. An order takes only about a dozen requests, once every two
/// months.
#[derive(Clone)]
pub(super) struct Client {
    http: http_client::Client,
    /// The delay in the last response's `Retry-After`, in seconds.
    last_retry_after_s: watch::Sender<Option<i64>>,
    /// No request is sent before this time, which comes from the `Retry-After` of an error response.
    paused_until: watch::Sender<Instant>,
}

impl Client {
    /// Creates a client that trusts the system's CA certificates.
    pub(super) async fn new() -> Result<Self, crate::error::Error> {
        let http = http_client::Client::new(CONNECT_TIMEOUT);
        http.load_certificates().await.map_err(|error| Error::Other(error.into()))?;
        Ok(Self {
            http,
            last_retry_after_s: watch::Sender::new(None),
            paused_until: watch::Sender::new(Instant::now()),
        })
    }

    /// The delay in the last response's `Retry-After`, in seconds.
    pub(super) fn last_retry_after_s(&self) -> Option<i64> {
        self.last_retry_after_s.value()
    }

    /// The number of seconds that the CA wants the next attempt to wait, after an attempt has ended with `error`.
    pub(super) fn demanded_wait_s(&self, error: &crate::error::Error) -> Option<i64> {
        if matches!(error, crate::error::Error::Acme(error) if matches!(**error, Error::Timeout(Some(_)))) {
            return self.last_retry_after_s();
        }
        let left = self.paused_until.value().checked_duration_since(Instant::now())?;
        // Add a second for each of the two times that are rounded down: this one and the caller's current time.
        i64::try_from(left.as_secs() + 2).ok()
    }

    /// Fetches a resource that needs no account.
    pub(super) async fn get_json<T: DeserializeOwned>(&self, url: &str) -> Result<T, Error> {
        let request = Request::get(url).header(USER_AGENT, http_client::USER_AGENT).body(BodyWrapper::default())?;
        Ok(serde_json::from_slice(self.exchange(request).await?.body())?)
    }

    /// Sends a request once the CA allows it. Only a POST can return an error status, with an ACME problem as its body.
    async fn exchange(&self, request: Request<BodyWrapper<Bytes>>) -> Result<Response<Bytes>, Error> {
        let (uri, is_post) = (request.uri().clone(), request.method() == Method::POST);
        let failed = |why: String| Error::Other(format!("request to {uri} failed: {why}").into());
        let paused_until = self.paused_until.value();
        if paused_until > Instant::now() + PAUSE_MAX {
            return Err(failed("the CA is busy or has reached a rate limit, and sent Retry-After".into()));
        }
        sleep_until(paused_until).await;
        let response = timeout(REQUEST_TIMEOUT, self.send(request)).await.unwrap_or_else(|late| Err(late.into()));
        let mut response = response.map_err(|error| failed(error.to_string()))?;
        let (status, delay_s) = (response.status(), retry_after_s(response.headers(), SystemTime::now()));
        self.last_retry_after_s.send_replace(delay_s);
        // Pass on only the bounded value, because instant-acme panics on a huge one.
        match delay_s {
            Some(delay_s) => response.headers_mut().insert(RETRY_AFTER, delay_s.into()),
            None => response.headers_mut().remove(RETRY_AFTER),
        };
        if status.is_success() {
            return Ok(response);
        }
        if let Some(delay_s) = delay_s {
            self.paused_until.send_replace(Instant::now() + Duration::from_secs(delay_s.unsigned_abs()));
        }
        match serde_json::from_slice::<Problem>(response.body()) {
            Ok(_) if is_post => Ok(response),
            Ok(problem) => Err(failed(format!("HTTP {status}: {problem}"))),
            Err(_) => Err(failed(format!("HTTP {status}"))),
        }
    }

    async fn send(&self, request: Request<BodyWrapper<Bytes>>) -> Result<Response<Bytes>, BoxError> {
        if request.uri().scheme_str() != Some("https") {
            return Err("not an https:// URL".into());
        }
        let (head, body) = request.into_parts();
        let request = Request::from_parts(head, body.collect().await?.to_bytes());
        let (head, body) = self.http.send(request).await?.into_parts();
        Ok(Response::from_parts(head, Limited::new(body, RESPONSE_BYTES_MAX).collect().await?.to_bytes()))
    }
}

/// Parses `Retry-After` (RFC 9110 §10.2.3) into a bounded number of seconds. A date is compared with the response's own
/// `Date`, so that a wrong local clock has no effect.
fn retry_after_s(headers: &HeaderMap, now: SystemTime) -> Option<i64> {
    let value = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    let seconds = if !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_digit()) {
        value.parse().unwrap_or(u64::MAX)
    } else {
        let sent = headers.get(DATE).and_then(|date| httpdate::parse_http_date(date.to_str().ok()?).ok());
        httpdate::parse_http_date(value).ok()?.duration_since(sent.unwrap_or(now)).unwrap_or_default().as_secs()
    };
    Some(i64::try_from(seconds).unwrap_or(i64::MAX).min(RETRY_AFTER_MAX_S))
}

impl HttpClient for Client {
    fn request(&self, request: Request<BodyWrapper<Bytes>>) -> BoxFuture<'static, Result<BytesResponse, Error>> {
        let client = self.clone();
        Box::pin(async move { Ok(client.exchange(request).await?.map(Full::new).into()) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date_and_is_bounded() {
        let parse = |value: &str, date: &str| {
            let headers = [(RETRY_AFTER, value.parse().unwrap()), (DATE, date.parse().unwrap())];
            retry_after_s(&HeaderMap::from_iter(headers), SystemTime::UNIX_EPOCH)
        };
        assert_eq!(parse("120", ""), Some(120));
        assert_eq!(parse("99999999999999999999999", ""), Some(RETRY_AFTER_MAX_S));
        assert_eq!(parse("Thu, 01 Jan 1970 01:00:00 GMT", ""), Some(3_600));
        assert_eq!(parse("Thu, 01 Jan 1970 01:00:00 GMT", "Thu, 01 Jan 1970 00:59:00 GMT"), Some(60));
        assert_eq!(parse("Thu, 01 Jan 1970 01:00:00 GMT", "Fri, 02 Jan 1970 00:00:00 GMT"), Some(0));
        assert_eq!(["", "-5", "soon"].map(|value| parse(value, "")), [None; 3]);
    }
}
