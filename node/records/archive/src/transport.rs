//! Sends `object_store`'s requests with the daemon's HTTP client. Its own client would add a second TLS provider to the daemon.

use std::time::Duration;

use autoradio_http_client::{Client, tls::TlsError};
use http_body_util::{BodyExt, Limited};
use object_store::{
    ClientOptions,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody, HttpService,
    },
};

/// The connect timeout for each address of the store.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of a response. It bounds the memory that a faulty store can use, and exceeds every object that we write.
const RESPONSE_BYTES_MAX: usize = 1 << 30;

/// An HTTP client with a connection pool. It follows no redirects.
#[derive(Clone, Debug)]
pub(crate) struct Transport(Client);

impl Transport {
    /// Loads the CA certificates only for HTTPS, so that plain HTTP works on a machine without them.
    pub(crate) async fn new(is_https: bool) -> Result<Self, TlsError> {
        let client = Client::new(CONNECT_TIMEOUT);
        if is_https {
            client.load_certificates().await?;
        }
        Ok(Self(client))
    }
}

impl HttpConnector for Transport {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (head, body) = request.into_parts();
        let request = hyper::Request::from_parts(head, body.collect().await?.to_bytes());
        let response = self.0.send_pooled(request).await.map_err(|error| {
            let kind = if error.may_have_sent() { HttpErrorKind::Interrupted } else { HttpErrorKind::Connect };
            HttpError::new(kind, error)
        })?;
        let interrupted = |error| HttpError::new_boxed(HttpErrorKind::Interrupted, error);
        Ok(response.map(|body| HttpResponseBody::new(Limited::new(body, RESPONSE_BYTES_MAX).map_err(interrupted))))
    }
}
