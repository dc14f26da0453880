//! Sends `object_store`'s requests with hyper. Its own client would add a second TLS provider to the daemon.

use std::{io, time::Duration};

use autoradio_cluster::tls::provider;
use http_body_util::{BodyExt, Limited};
use hyper_rustls::{ConfigBuilderExt, HttpsConnector};
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector as TcpConnector},
    rt::{TokioExecutor, TokioTimer},
};
use object_store::{
    ClientOptions,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse,
        HttpResponseBody, HttpService,
    },
};
use rustls::{ClientConfig, RootCertStore};
use tokio::task::spawn_blocking;

/// The connect timeout, which is divided among the store's addresses.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Stores close idle connections after about 20 s.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);
/// Maximum size of a response. It bounds the memory that a faulty store can use, and exceeds every object that we write.
const RESPONSE_BYTES_MAX: usize = 1 << 30;

/// An HTTP client with a connection pool. It follows no redirects.
#[derive(Clone, Debug)]
pub(crate) struct Transport(Client<HttpsConnector<TcpConnector>, HttpRequestBody>);

impl Transport {
    /// Loads the CA certificates only for HTTPS, so that plain HTTP works on a machine without them.
    pub(crate) async fn new(is_https: bool) -> io::Result<Self> {
        let tls = ClientConfig::builder_with_provider(provider());
        let tls = tls.with_safe_default_protocol_versions().map_err(io::Error::other)?;
        let tls = if is_https {
            spawn_blocking(|| tls.with_native_roots()).await??
        } else {
            tls.with_root_certificates(RootCertStore::empty())
        };
        let mut tcp = TcpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
        let mut client = Client::builder(TokioExecutor::new());
        client.pool_timer(TokioTimer::new()).pool_idle_timeout(IDLE_TIMEOUT);
        Ok(Self(client.build(HttpsConnector::from((tcp, tls.with_no_client_auth())))))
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
        let response: hyper::Response<_> = self.0.request(request).await.map_err(|error| {
            let kind = if error.is_connect() { HttpErrorKind::Connect } else { HttpErrorKind::Interrupted };
            HttpError::new(kind, error)
        })?;
        let interrupted = |error| HttpError::new_boxed(HttpErrorKind::Interrupted, error);
        Ok(response.map(|body| HttpResponseBody::new(Limited::new(body, RESPONSE_BYTES_MAX).map_err(interrupted))))
    }
}
