//! [`Client`]: its options, and its choice of a connection for each request.

use std::{
    fmt,
    net::{IpAddr, SocketAddr},
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use futures_util::future::BoxFuture;
use hyper::{Method, Request, Response, Uri, body::Bytes, header, http::request::Builder};
use tokio::{
    sync::{OnceCell, Semaphore},
    task::spawn_blocking,
    time::Instant,
};
use tokio_rustls::TlsConnector;
use url::{Position, Url};

use crate::{
    Body, BoxError, Connection, Error, dial,
    exchange::{Sender, exchange, handshake, to_origin_form},
    tls::{self, TlsError},
};

/// The value of the `User-Agent` header.
pub const USER_AGENT: &str = concat!("autoradio/", env!("CARGO_PKG_VERSION"));
/// How long a connection may be reused after a response. S3 stores close idle connections after about 20 s.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);

/// A connection, and the server's address.
pub type Connected = (Box<dyn Connection>, IpAddr);
type AddressFilter = dyn Fn(&str, IpAddr) -> Result<(), BoxError> + Send + Sync;

/// An HTTP and HTTPS client. Clones share the CA certificates and the open connections.
#[derive(Clone)]
pub struct Client {
    connect_timeout: Duration,
    addresses_max: usize,
    address_filter: Arc<AddressFilter>,
    lookup_limits: Arc<[Arc<Semaphore>]>,
    /// Loaded for the first HTTPS request, so that plain HTTP works on a machine without CA certificates.
    tls: Arc<OnceCell<TlsConnector>>,
    pool: Arc<Mutex<Vec<PooledConnection>>>,
}

struct PooledConnection {
    /// The URI of the last request.
    uri: Uri,
    used_at: Instant,
    sender: Sender,
}

impl Client {
    /// Creates a client that may connect to any address. `connect_timeout` applies to each address of a host.
    #[must_use]
    pub fn new(connect_timeout: Duration) -> Self {
        Self {
            connect_timeout,
            addresses_max: usize::MAX,
            address_filter: Arc::new(|_, _| Ok(())),
            lookup_limits: Arc::new([]),
            tls: Arc::default(),
            pool: Arc::default(),
        }
    }

    /// Considers only the first `addresses_max` addresses of a host, and tries those that `filter` allows. The client
    /// connects to exactly the address that was checked, because a second DNS lookup could return a different one.
    #[must_use]
    pub fn with_address_filter(
        self,
        addresses_max: usize,
        filter: impl Fn(&str, IpAddr) -> Result<(), BoxError> + Send + Sync + 'static,
    ) -> Self {
        Self { addresses_max, address_filter: Arc::new(filter), pool: Arc::default(), ..self }
    }

    /// Makes each DNS lookup hold a permit from each of `limits`. Lookups share the blocking threads with disk IO.
    #[must_use]
    pub fn with_lookup_limits(self, limits: &[Arc<Semaphore>]) -> Self {
        Self { lookup_limits: limits.into(), ..self }
    }

    /// Loads the system's CA certificates, if they are not loaded yet.
    ///
    /// # Errors
    /// The machine has no usable CA certificates.
    pub async fn load_certificates(&self) -> Result<&TlsConnector, TlsError> {
        let load = || async {
            let config = spawn_blocking(|| tls::client_config(tls::system_roots(), None)).await??;
            Ok(TlsConnector::from(Arc::new(config)))
        };
        self.tls.get_or_try_init(load).await
    }

    /// Connects to the URI's host.
    pub fn connect<'a>(&'a self, uri: &'a Uri) -> BoxFuture<'a, Result<Connected, Error>> {
        Box::pin(async move {
            let is_https = is_https(uri.scheme_str().unwrap_or_default())?;
            let name = uri.host().ok_or_else(|| Error::Url("no host".into()))?.trim_matches(['[', ']']);
            let (host, port) = (name.trim_end_matches('.'), uri.port_u16().unwrap_or(if is_https { 443 } else { 80 }));
            let found = dial::resolve(name, port, &self.lookup_limits).await;
            let allowed = self.allowed(host, found.map_err(|error| Error::Resolve(host.into(), error))?)?;
            let connected = dial::connect(allowed, self.connect_timeout).await;
            let (stream, address) = connected.map_err(|error| Error::Connect(host.into(), error))?;
            let connection: Box<dyn Connection> = if is_https {
                let secured = tls::handshake(self.load_certificates().await?, host, stream).await;
                Box::new(secured.map_err(|error| Error::Handshake(host.into(), error))?)
            } else {
                Box::new(stream)
            };
            Ok((connection, address))
        })
    }

    fn allowed(&self, host: &str, found: Vec<SocketAddr>) -> Result<Vec<SocketAddr>, Error> {
        let (mut allowed, mut forbidden) = (Vec::new(), None);
        for address in found.into_iter().take(self.addresses_max) {
            match (self.address_filter)(host, address.ip()) {
                Ok(()) => allowed.push(address),
                Err(why) => forbidden = Some(why),
            }
        }
        forbidden.filter(|_| allowed.is_empty()).map_or(Ok(allowed), |why| Err(Error::Forbidden(why)))
    }

    /// Sends a request with an absolute URI on a connection of its own.
    pub fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Response<Body>, Error>> {
        Box::pin(async move {
            let (connection, _) = self.connect(request.uri()).await?;
            exchange(connection, request).await
        })
    }

    /// Like [`Self::send`], but reuses an idle connection to the same server, and leaves the connection open.
    pub fn send_pooled(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Response<Body>, Error>> {
        Box::pin(async move {
            let (uri, mut request) = (request.uri().clone(), to_origin_form(request));
            let (sender, response) = loop {
                let Some(mut sender) = self.take_idle(&uri) else {
                    let (mut sender, driver) = handshake(self.connect(&uri).await?.0).await?;
                    tokio::spawn(driver);
                    let response = sender.send_request(request).await?;
                    break (sender, response);
                };
                match sender.try_send_request(request).await {
                    Ok(response) => break (sender, response),
                    // hyper returns the request if the connection closed before any of it was written.
                    Err(mut error) => request = error.take_message().ok_or_else(|| error.into_error())?,
                }
            };
            let pooled = PooledConnection { uri, used_at: Instant::now(), sender };
            self.pool.lock().unwrap_or_else(PoisonError::into_inner).push(pooled);
            Ok(response.map(|incoming| Body { incoming, driver: None }))
        })
    }

    /// Also closes the expired connections. Until the next request, they stay open but unused.
    fn take_idle(&self, uri: &Uri) -> Option<Sender> {
        let mut pool = self.pool.lock().unwrap_or_else(PoisonError::into_inner);
        pool.retain(|it| !it.sender.is_closed() && it.used_at.elapsed() < IDLE_TIMEOUT);
        let is_same_server = |other: &Uri| (other.scheme(), other.authority()) == (uri.scheme(), uri.authority());
        let at = pool.iter().rposition(|it| it.sender.is_ready() && is_same_server(&it.uri))?;
        Some(pool.remove(at).sender)
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").finish_non_exhaustive()
    }
}

fn is_https(scheme: &str) -> Result<bool, Error> {
    match scheme {
        "http" | "https" => Ok(scheme == "https"),
        _ => Err(Error::Url(format!("unsupported scheme {scheme}"))),
    }
}

/// Starts a request with the headers `Host` and `User-Agent`. The URL's credentials and fragment are left out.
///
/// # Errors
/// The URL is not HTTP or HTTPS.
pub fn request(method: Method, url: &Url) -> Result<Builder, Error> {
    is_https(url.scheme())?;
    Ok(Request::builder()
        .method(method)
        .uri(format!("{}://{}", url.scheme(), &url[Position::BeforeHost..Position::AfterQuery]))
        .header(header::HOST, &url[Position::BeforeHost..Position::AfterPort])
        .header(header::USER_AGENT, USER_AGENT))
}

/// Whether `to` has the origin of `from`, or is the same host's HTTPS port. Only then may it get the login of `from`.
#[must_use]
pub fn is_same_server(from: &Url, to: &Url) -> bool {
    let is_upgrade = to.scheme() == "https" && from.port().is_none() && to.port().is_none();
    from.origin() == to.origin() || (is_upgrade && from.host() == to.host())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_go_only_to_the_same_server() {
        for (from, to, expected) in [
            ("http://u:p@a.example/x", "http://a.example:80/y", true),
            ("http://u:p@a.example/x", "https://a.example/y", true),
            ("https://u:p@a.example/x", "http://a.example/y", false),
            ("http://u:p@a.example/x", "http://a.example:8000/y", false),
            ("http://u:p@a.example/x", "https://b.a.example/y", false),
        ] {
            assert_eq!(is_same_server(&from.parse().unwrap(), &to.parse().unwrap()), expected, "{from} {to}");
        }
    }
}
