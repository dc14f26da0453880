//! The HTTP client for upstream servers. It checks each resolved address and connects to exactly that address, because
//! a second DNS lookup could return a different one.

use std::{
    net::{IpAddr, SocketAddr, ToSocketAddrs},
    sync::Arc,
    time::Duration,
};

use autoradio_cluster::tls::provider;
use autoradio_icy::response::{ResponseHead, ResponseHeadResult, parse_response, request};
use autoradio_stream::origin::Body;
use bytes::{Bytes, BytesMut};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::ServerName;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::TcpStream,
    sync::{OnceCell, Semaphore},
    time::timeout,
};
use tokio_rustls::TlsConnector;
use url::{Host, Url};

use super::{error::FetchError, stalled_playlists::StalledPlaylists};
use crate::relay::rules::{PlaylistContents, read_playlist};

/// The timeout for one upstream response. It allows for TLS to another continent.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The connect timeout for each address.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1_500);
/// The maximum number of addresses that are tried per host name.
const ADDRESSES_MAX: usize = 4;
/// The maximum number of redirects to follow. Stations usually redirect two or three times, for example to a specific
/// server and from HTTP to HTTPS.
const REDIRECTS_MAX: usize = 5;

/// The maximum size of a playlist. An HLS playlist lists a few hundred segments at most.
const PLAYLIST_BYTES_MAX: usize = 256 * 1024;

/// A TCP or TLS connection.
pub(super) trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

/// A response whose body can be streamed.
pub(super) struct UpstreamResponse {
    pub(super) head: ResponseHead,
    /// The final URL, after redirects.
    pub(super) url: Url,
    pub(super) from: IpAddr,
    body: Body,
    stream: Box<dyn Connection>,
}

impl UpstreamResponse {
    /// The next bytes of the body; `None` at its end.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, FetchError> {
        Ok(self.body.next(&mut self.stream).await?)
    }

    /// Reads the body and parses it as a playlist.
    pub(super) async fn playlist(&mut self) -> Result<PlaylistContents, FetchError> {
        let mut text = BytesMut::new();
        let read = async {
            while let Some(part) = self.next().await? {
                text.extend_from_slice(&part);
                if text.len() > PLAYLIST_BYTES_MAX {
                    return Err(FetchError::Playlist(format!(
                        "the playlist is longer than {PLAYLIST_BYTES_MAX} bytes"
                    )));
                }
            }
            Ok(())
        };
        timeout(RESPONSE_TIMEOUT, read).await.map_err(|_| FetchError::TimedOut { what: "the playlist" })??;
        read_playlist(&String::from_utf8_lossy(&text), &self.url).map_err(FetchError::Playlist)
    }
}

/// Limits concurrent DNS lookups, because they share the blocking threads with disk IO.
static DNS_LOOKUPS: Semaphore = Semaphore::const_new(32);

/// Checks whether a host may be connected to at an address. The error gives the reason.
type AddressFilter = dyn Fn(&str, IpAddr) -> Result<(), String> + Send + Sync;

/// The HTTP client of one relay. Cheap to clone.
#[derive(Clone)]
pub(super) struct Client {
    address_filter: Arc<AddressFilter>,
    tls: Arc<OnceCell<Arc<ClientConfig>>>,
    /// The HLS playlists that this client has seen stall.
    pub(super) stalled_playlists: StalledPlaylists,
}

impl Client {
    /// Creates a client that calls `address_filter` before each connection.
    pub(super) fn new(address_filter: impl Fn(&str, IpAddr) -> Result<(), String> + Send + Sync + 'static) -> Self {
        Self {
            address_filter: Arc::new(address_filter),
            tls: Arc::default(),
            stalled_playlists: StalledPlaylists::default(),
        }
    }

    /// Sends a GET request and follows redirects.
    pub(super) async fn get(&self, url: &Url) -> Result<UpstreamResponse, FetchError> {
        let mut url = url.clone();
        for _ in 0..=REDIRECTS_MAX {
            let answer = timeout(RESPONSE_TIMEOUT, self.send(&url)).await;
            let answer = answer.map_err(|_| FetchError::TimedOut { what: "the server's response" })??;
            let location = answer.head.header("location").filter(|_| (300..400).contains(&answer.head.status));
            match (answer.head.status, location) {
                (200..300, _) => return Ok(answer),
                (_, Some(to)) => url = url.join(to).map_err(|error| FetchError::Url(error.to_string()))?,
                (status, None) => return Err(FetchError::Status(status)),
            }
        }
        Err(FetchError::RedirectLoop)
    }

    async fn send(&self, url: &Url) -> Result<UpstreamResponse, FetchError> {
        let (mut stream, from) = self.connect(url).await?;
        stream.write_all(request(url).as_bytes()).await?;
        stream.flush().await?;
        let mut read = BytesMut::with_capacity(1024);
        let (head, body_offset) = loop {
            if stream.read_buf(&mut read).await? == 0 {
                return Err(FetchError::InvalidResponse);
            }
            match parse_response(&read) {
                ResponseHeadResult::Incomplete => {}
                ResponseHeadResult::Complete { response: answer, body_offset } => break (answer, body_offset),
                ResponseHeadResult::Bad => return Err(FetchError::InvalidResponse),
            }
        };
        let body = Body::framed(head.is_chunked(), head.content_length(), read.split_off(body_offset));
        Ok(UpstreamResponse { head, url: url.clone(), from, body, stream })
    }

    async fn connect(&self, url: &Url) -> Result<(Box<dyn Connection>, IpAddr), FetchError> {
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
