//! An HTTP client for the certificate authority. Unlike instant-acme's own client, it has timeouts and a size limit.

use std::{sync::Arc, time::Duration};

use autoradio_cluster::tls::provider;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{Request, Response, client::conn::http1, header::HOST};
use hyper_util::rt::TokioIo;
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use rustls::{ClientConfig, RootCertStore, pki_types::ServerName};
use tokio::{
    net::{TcpStream, lookup_host},
    time::timeout,
};
use tokio_rustls::TlsConnector;

/// Timeout for one request to the CA, including the response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(40);
/// Timeout for connecting to one of the CA's addresses. It applies per address, so that IPv4 is tried when IPv6 is
/// broken.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of a response from the CA. The largest real response is a certificate chain of a few kilobytes.
const RESPONSE_BYTES_MAX: usize = 256 * 1024;

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// An HTTPS client that opens a connection per request. An order takes only about a dozen requests, once every two
/// months.
#[derive(Clone)]
pub(super) struct Client(TlsConnector);

impl Client {
    /// Loads the system's CA certificates. Blocks on disk IO.
    pub(super) fn with_system_roots() -> Result<Self, crate::error::Error> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        if roots.is_empty() {
            return Err(Error::Other("no trusted CA certificates found: apt install ca-certificates".into()).into());
        }
        let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
        let config =
            builder.map_err(|error| Error::Other(error.into()))?.with_root_certificates(roots).with_no_client_auth();
        Ok(Self(Arc::new(config).into()))
    }

    async fn send(self, mut request: Request<BodyWrapper<Bytes>>) -> Result<BytesResponse, BoxError> {
        let uri = request.uri().clone();
        let authority = uri.authority().filter(|_| uri.scheme_str() == Some("https")).ok_or("not an https:// URL")?;
        let host = authority.host().trim_matches(['[', ']']);
        let stream = connect(host, authority.port_u16().unwrap_or(443)).await?;
        let stream = self.0.connect(ServerName::try_from(host.to_owned())?, stream).await?;
        request.headers_mut().insert(HOST, authority.as_str().parse()?);
        *request.uri_mut() = uri.path_and_query().map_or("/", |path| path.as_str()).parse()?;
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        let response = async {
            let (head, body) = sender.send_request(request).await?.into_parts();
            let body = Limited::new(body, RESPONSE_BYTES_MAX).collect().await?.to_bytes();
            Ok(Response::from_parts(head, Full::new(body)).into())
        };
        tokio::select! {
            biased;
            response = response => response,
            Err(error) = connection => Err(error.into()),
        }
    }
}

async fn connect(host: &str, port: u16) -> std::io::Result<TcpStream> {
    let mut last = std::io::ErrorKind::NotFound.into();
    for address in lookup_host((host, port)).await? {
        match timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return stream.set_nodelay(true).map(|()| stream),
            Ok(Err(error)) => last = error,
            Err(elapsed) => last = elapsed.into(),
        }
    }
    Err(last)
}

impl HttpClient for Client {
    fn request(&self, request: Request<BodyWrapper<Bytes>>) -> BoxFuture<'static, Result<BytesResponse, Error>> {
        let (client, uri) = (self.clone(), request.uri().clone());
        Box::pin(async move {
            let response = timeout(REQUEST_TIMEOUT, client.send(request)).await.unwrap_or_else(|late| Err(late.into()));
            response.map_err(|error| Error::Other(format!("request to {uri} failed: {error}").into()))
        })
    }
}
