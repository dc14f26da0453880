//! The HTTP client for webhooks. Each request has its own connection, and redirects are not followed.

use std::{convert::Infallible, error::Error, future::ready, io, iter, net::SocketAddr, sync::Arc, time::Duration};

use autoradio_cluster::tls::provider;
use autoradio_icy::response::authorization;
use http_body_util::Full;
use hyper::{
    Request, StatusCode,
    body::Bytes,
    header::{AUTHORIZATION, CONNECTION, CONTENT_TYPE, USER_AGENT},
};
use hyper_rustls::{ConfigBuilderExt, HttpsConnector};
use hyper_util::{
    client::legacy::{
        self, Client,
        connect::{HttpConnector, dns::Name},
    },
    rt::TokioExecutor,
};
use rustls::{ClientConfig, RootCertStore};
use tokio::{
    sync::{OnceCell, Semaphore},
    task::spawn_blocking,
    time::timeout,
};
use url::{Position, Url};

/// The timeout of one attempt, from the DNS lookup to the response head.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The connect timeout for each address of the receiver.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1_500);
/// Limits concurrent DNS lookups, because they share the blocking threads with disk IO.
static DNS_LOOKUPS: Semaphore = Semaphore::const_new(32);

/// Why a webhook request failed. No message contains the URL's credentials, path or query.
#[derive(Debug, thiserror::Error)]
pub(super) enum PostError {
    #[error("invalid URL: {0}")]
    Url(#[from] url::ParseError),
    #[error("invalid request: {0}")]
    InvalidRequest(#[from] hyper::http::Error),
    #[error("cannot resolve the host: {0}")]
    Resolve(io::Error),
    #[error("cannot load the trusted CA certificates: {0}; install the package ca-certificates")]
    Certificates(io::Error),
    #[error("cannot set up TLS: {0}")]
    Tls(#[from] rustls::Error),
    #[error("the request failed: {}", root_cause(.0))]
    Transport(#[from] legacy::Error),
    #[error("no response within {RESPONSE_TIMEOUT:?}")]
    TimedOut,
    #[error("the receiver returned HTTP {}", .0.as_u16())]
    Status(StatusCode),
}

impl PostError {
    /// Whether another attempt may succeed.
    pub(super) fn is_retryable(&self) -> bool {
        match self {
            Self::Url(_) | Self::InvalidRequest(_) => false,
            Self::Status(status) => matches!(status.as_u16(), 408 | 429 | 500..),
            Self::Resolve(_) | Self::Certificates(_) | Self::Tls(_) | Self::Transport(_) | Self::TimedOut => true,
        }
    }
}

/// Returns the message of the innermost error, because hyper's own message names only the step that failed.
fn root_cause(error: &legacy::Error) -> String {
    let causes = iter::successors(error.source(), |cause| (*cause).source());
    causes.last().map_or_else(|| error.to_string(), ToString::to_string)
}

/// Posts JSON to webhook receivers. Cheap to clone.
///
/// Private addresses are allowed: only owners can add webhooks, and most receivers are on private networks.
#[derive(Clone, Default)]
pub(super) struct WebhookClient {
    /// The TLS configuration. It is loaded for the first HTTPS request, so that plain HTTP works on a machine without
    /// CA certificates.
    tls: Arc<OnceCell<Arc<ClientConfig>>>,
}

impl WebhookClient {
    /// Makes one attempt, which succeeds on a 2xx status. Credentials in the URL are sent as Basic authentication.
    pub(super) async fn post(&self, url: &Url, json: &str) -> Result<(), PostError> {
        let status = timeout(RESPONSE_TIMEOUT, self.send(url, json)).await.map_err(|_| PostError::TimedOut)??;
        if status.is_success() { Ok(()) } else { Err(PostError::Status(status)) }
    }

    async fn send(&self, url: &Url, json: &str) -> Result<StatusCode, PostError> {
        let request = request(url, json)?;
        let tls = self.tls_config(url).await?;
        let addresses = resolve(url.clone()).await.map_err(PostError::Resolve)?;
        // Scale the connect timeout by the size of the larger address family. hyper divides the timeout among the
        // addresses of each family, and tries both families at once.
        let ipv4 = addresses.iter().filter(|address| address.is_ipv4()).count();
        let per_family = ipv4.max(addresses.len() - ipv4);
        let connect_timeout = CONNECT_TIMEOUT.saturating_mul(u32::try_from(per_family).unwrap_or(u32::MAX));
        let resolver = tower::service_fn(move |_: Name| ready(Ok::<_, Infallible>(addresses.clone().into_iter())));
        let mut tcp = HttpConnector::new_with_resolver(resolver);
        tcp.enforce_http(false);
        tcp.set_connect_timeout(Some(connect_timeout));
        let client = Client::builder(TokioExecutor::new())
            .pool_max_idle_per_host(0)
            // Send header names in title case, because simple receivers match them case-sensitively.
            .http1_title_case_headers(true)
            // A malformed header in a successful response must not cause the event to be sent again.
            .http1_ignore_invalid_headers_in_responses(true)
            .http1_allow_spaces_after_header_name_in_responses(true)
            .http1_allow_obsolete_multiline_headers_in_responses(true)
            .build(HttpsConnector::from((tcp, tls)));
        Ok(client.request(request).await?.status())
    }

    async fn tls_config(&self, url: &Url) -> Result<Arc<ClientConfig>, PostError> {
        let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()?;
        if url.scheme() != "https" {
            return Ok(Arc::new(builder.with_root_certificates(RootCertStore::empty()).with_no_client_auth()));
        }
        let load = || async {
            let builder = spawn_blocking(|| builder.with_native_roots()).await??;
            Ok(Arc::new(builder.with_no_client_auth()))
        };
        self.tls.get_or_try_init(load).await.cloned().map_err(PostError::Certificates)
    }
}

fn request(url: &Url, json: &str) -> Result<Request<Full<Bytes>>, hyper::http::Error> {
    let mut request = Request::post(format!("{}://{}", url.scheme(), &url[Position::BeforeHost..Position::AfterQuery]))
        .header(USER_AGENT, concat!("autoradio/", env!("CARGO_PKG_VERSION")))
        .header(CONTENT_TYPE, "application/json")
        .header(CONNECTION, "close");
    if let Some(credentials) = authorization(url) {
        request = request.header(AUTHORIZATION, credentials);
    }
    request.body(Full::from(json.to_owned()))
}

async fn resolve(url: Url) -> io::Result<Vec<SocketAddr>> {
    let permit = DNS_LOOKUPS.acquire().await.map_err(io::Error::other)?;
    // An unresponsive name server blocks the thread even after the caller times out. The permit therefore moves into
    // the thread, and is released only when the lookup ends.
    spawn_blocking(move || {
        let _permit = permit;
        url.socket_addrs(|| None)
    })
    .await?
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use super::*;

    /// Posts to a receiver that sends this response head. Returns the raw request and the result.
    async fn exchange(head: &str) -> (String, Result<(), PostError>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://me:se%63ret@{}/secret?a=b#c", listener.local_addr().unwrap());
        let receive = async {
            let (mut stream, mut request) = (listener.accept().await.unwrap().0, Vec::new());
            while !request.ends_with(b"{}") && stream.read_buf(&mut request).await.unwrap() > 0 {}
            stream.write_all(format!("{head}\r\n\r\n").as_bytes()).await.unwrap();
            String::from_utf8(request).unwrap()
        };
        let (client, url) = (WebhookClient::default(), Url::parse(&url).unwrap());
        tokio::join!(receive, client.post(&url, "{}"))
    }

    #[tokio::test]
    async fn request_has_credentials_and_title_case_headers() {
        let (request, result) = exchange("HTTP/1.0 200 OK").await;
        result.unwrap();
        assert!(request.starts_with("POST /secret?a=b HTTP/1.1\r\n"), "{request}");
        for header in [
            "Host: 127.0.0.1:",
            "User-Agent: autoradio/",
            "Content-Type: application/json\r\n",
            "Content-Length: 2\r\n",
            "Authorization: Basic bWU6c2VjcmV0\r\n",
            "Connection: close\r\n",
        ] {
            assert!(request.contains(&format!("\r\n{header}")), "{header} is missing from {request}");
        }
    }

    #[tokio::test]
    async fn redirect_is_not_followed_and_only_transient_statuses_are_retried() {
        for (code, is_retryable) in [(302, false), (404, false), (408, true), (429, true), (503, true)] {
            let error = exchange(&format!("HTTP/1.1 {code} X\r\nLocation: /other")).await.1.unwrap_err();
            assert!(matches!(error, PostError::Status(status) if status == code), "{error}");
            assert_eq!(error.is_retryable(), is_retryable, "{code}");
        }
    }

    #[tokio::test]
    async fn invalid_response_is_retried_and_its_error_has_no_secret() {
        let error = exchange("not HTTP").await.1.unwrap_err();
        assert!(error.is_retryable() && !error.to_string().contains("secret"), "{error}");
    }
}
