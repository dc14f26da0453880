//! Opens connections to upstream servers. It checks each resolved address and connects to exactly that address, because
//! a second DNS lookup could return a different one.

use std::{
    net::{IpAddr, SocketAddr, ToSocketAddrs},
    sync::Arc,
    time::Duration,
};

use autoradio_cluster::tls::provider;
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::ServerName;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    sync::{OnceCell, Semaphore},
    time::timeout,
};
use tokio_rustls::TlsConnector;
use url::{Host, Url};

use super::error::FetchError;

/// The connect timeout for each address.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1_500);
/// The maximum number of addresses that are tried per host name.
const ADDRESSES_MAX: usize = 4;

/// A TCP or TLS connection.
pub(super) trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

/// Limits concurrent DNS lookups, because they share the blocking threads with disk IO.
static DNS_LOOKUPS: Semaphore = Semaphore::const_new(32);

/// Checks whether a host may be connected to at an address. The error gives the reason.
type AddressFilter = dyn Fn(&str, IpAddr) -> Result<(), String> + Send + Sync;

/// Connects to the addresses that its filter allows. Cheap to clone.
#[derive(Clone)]
pub(super) struct Dialer {
    address_filter: Arc<AddressFilter>,
    tls: Arc<OnceCell<Arc<ClientConfig>>>,
}

impl Dialer {
    pub(super) fn new(address_filter: impl Fn(&str, IpAddr) -> Result<(), String> + Send + Sync + 'static) -> Self {
        Self { address_filter: Arc::new(address_filter), tls: Arc::default() }
    }

    /// Connects to the URL's host, and returns the connection with the server's address.
    pub(super) async fn connect(&self, url: &Url) -> Result<(Box<dyn Connection>, IpAddr), FetchError> {
        if !matches!(url.scheme(), "http" | "https") {
            return Err(FetchError::Url(format!("unsupported scheme {}", url.scheme())));
        }
        let (host, addresses) = self.addresses(url).await?;
        let mut why = "the connection timed out".to_owned();
        for address in addresses {
            match timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
                Ok(Ok(stream)) if url.scheme() == "http" => return Ok((Box::new(stream), address.ip())),
                Ok(Ok(stream)) => return Ok((self.start_tls(stream, host).await?, address.ip())),
                Ok(Err(error)) => why = error.to_string(),
                Err(_) => {}
            }
        }
        Err(FetchError::Connection { host, why })
    }

    /// Resolves the URL's host, and returns it with the addresses that the filter allows.
    async fn addresses(&self, url: &Url) -> Result<(String, Vec<SocketAddr>), FetchError> {
        let port = url.port_or_known_default().unwrap_or(80);
        let (host, found): (String, Vec<SocketAddr>) = match url.host() {
            Some(Host::Ipv4(ip)) => (ip.to_string(), vec![(ip, port).into()]),
            Some(Host::Ipv6(ip)) => (ip.to_string(), vec![(ip, port).into()]),
            Some(Host::Domain(name)) => {
                let host = name.trim_end_matches('.').to_owned();
                let found = resolve(host.clone(), port).await;
                (host.clone(), found.map_err(|why| FetchError::Resolve { host, why })?)
            }
            None => return Err(FetchError::Url("no host".into())),
        };
        let (mut allowed, mut forbidden) = (Vec::new(), None);
        for address in found {
            match (self.address_filter)(&host, address.ip()) {
                Ok(()) => allowed.push(address),
                Err(why) => forbidden = Some(why),
            }
        }
        match forbidden {
            Some(why) if allowed.is_empty() => Err(FetchError::Forbidden(why)),
            _ => Ok((host, allowed)),
        }
    }

    async fn start_tls(&self, stream: TcpStream, host: String) -> Result<Box<dyn Connection>, FetchError> {
        let failed = |why: String| FetchError::Tls { host: host.clone(), why };
        let config = self.tls.get_or_try_init(system_tls_config).await.map_err(failed)?;
        let name = ServerName::try_from(host.clone()).map_err(|error| failed(error.to_string()))?;
        let connected = TlsConnector::from(config.clone()).connect(name, stream).await;
        Ok(Box::new(connected.map_err(|error| failed(error.to_string()))?))
    }
}

/// Resolves a host name. The result alternates between IPv6 and IPv4 addresses, so that the connection attempts are not
/// all wasted if one address family is broken.
async fn resolve(host: String, port: u16) -> Result<Vec<SocketAddr>, String> {
    let permit = DNS_LOOKUPS.acquire().await.map_err(|error| error.to_string())?;
    // An unresponsive name server blocks the thread for 30 s, even if the caller times out. The permit therefore moves
    // into the thread, and is released only when the lookup ends.
    let found = tokio::task::spawn_blocking(move || {
        let found = (host.as_str(), port).to_socket_addrs().map(Iterator::collect::<Vec<_>>);
        drop(permit);
        found
    });
    let found = found.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
    let (v6, v4): (Vec<_>, Vec<_>) = found.into_iter().partition(SocketAddr::is_ipv6);
    let (mut v6, mut v4) = (v6.into_iter(), v4.into_iter());
    let both = std::iter::from_fn(|| Some([v6.next(), v4.next()]).filter(|pair| pair.iter().any(Option::is_some)));
    Ok(both.flatten().flatten().take(ADDRESSES_MAX).collect())
}

/// A TLS configuration that trusts the system's CA certificates.
async fn system_tls_config() -> Result<Arc<ClientConfig>, String> {
    let loaded = tokio::task::spawn_blocking(rustls_native_certs::load_native_certs);
    let loaded = loaded.await.map_err(|error| error.to_string())?;
    let mut roots = RootCertStore::empty();
    let (added, _) = roots.add_parsable_certificates(loaded.certs);
    if added == 0 {
        return Err("no trusted CA certificates found; install the package ca-certificates".into());
    }
    let config = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    let config = config.map_err(|error| error.to_string())?;
    Ok(Arc::new(config.with_root_certificates(roots).with_no_client_auth()))
}
