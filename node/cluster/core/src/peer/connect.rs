//! Opens connections to other nodes. Every outgoing peer connection gets its TLS configuration and certificate here.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use autoradio_placement::nodes::link::{self, LOSSY_ROUND_TRIPS, REQUEST_ROUND_TRIPS};
use autoradio_text::{InvalidValue, invalid};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use tokio::{net::TcpStream, time::timeout};
use tokio_rustls::{TlsConnector, client::TlsStream};
use tokio_util::task::AbortOnDropHandle;
use tonic::transport::{Channel, Endpoint, Uri};

use super::{
    link_meter::LinkMeter,
    monitor::{KeepAlive, Monitor},
    name_resolution::Host,
    reachability::Reachability,
    socket,
    stream::{Monitored, Stream},
};
use crate::{
    trust::{Keyring, PeerName, TlsMode, explain},
    write_coalescing::CoalescingStream,
};

/// The largest message in either direction. It fits a snapshot chunk (3 MiB) or a batch of frames, with room to spare.
pub const MESSAGE_MAX_BYTES: usize = 8 << 20;

/// The timeout of the TCP handshake. It applies on a LAN, and to any peer whose round-trip time is not known yet.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// The timeout of the TLS handshake on a LAN. A handshake takes a millisecond of CPU time on each side, and longer on
/// busy machines.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);

/// HTTP/2 flow control window per stream: two seconds of audio at the highest bitrate.
const STREAM_WINDOW_BYTES: u32 = 1 << 20;

/// HTTP/2 flow control window per video stream. Half of it, which is always open, carries 20 Mbit/s at a round trip of
/// 800 ms.
const VIDEO_WINDOW_BYTES: u32 = 4 << 20;

/// HTTP/2 flow control window per connection.
const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;

/// A plaintext endpoint for `url`. The server's identity is not verified.
pub fn endpoint(url: &str) -> Result<Endpoint, InvalidValue> {
    Ok(url.parse::<PeerUrl>()?.endpoint().connect_timeout(CONNECT_TIMEOUT).tcp_nodelay(true))
}

fn is_unreachable(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::TimedOut | io::ErrorKind::ConnectionRefused | io::ErrorKind::HostUnreachable)
}

/// A validated peer URL: `https://host:2380`, or `http://` until the node has its certificate.
#[derive(Clone, Debug)]
pub struct PeerUrl {
    uri: Uri,
    host: Host,
    tls: bool,
    stream_window_bytes: u32,
}

impl std::str::FromStr for PeerUrl {
    type Err = InvalidValue;

    fn from_str(url: &str) -> Result<Self, InvalidValue> {
        let uri: Uri = url.parse().map_err(|e| invalid!("{e}"))?;
        let tls = match uri.scheme_str() {
            Some("https") => true,
            Some("http") => false,
            _ => return Err("the URL must begin with https:// or http://".into()),
        };
        let host = uri.host().filter(|host| !host.is_empty()).ok_or("the URL has no host")?.to_owned();
        let port = uri.port_u16().unwrap_or(2380);
        // tonic always gets an `http` URI, because the connector adds TLS beneath it.
        let uri = Uri::builder().scheme("http").authority(format!("{host}:{port}")).path_and_query("/").build();
        let uri = uri.map_err(|e| invalid!("{e}"))?;
        Ok(Self {
            uri,
            host: Host::new(host.trim_matches(['[', ']']), port),
            tls,
            stream_window_bytes: STREAM_WINDOW_BYTES,
        })
    }
}

impl PeerUrl {
    /// Whether the scheme is `https`.
    #[must_use]
    pub fn tls(&self) -> bool {
        self.tls
    }

    /// Whether a connection from `ip` can come from this URL's host. All loopback addresses are one machine's.
    pub(crate) async fn has_address(&self, ip: IpAddr) -> bool {
        let ip = ip.to_canonical();
        let is_it = |at: &SocketAddr| at.ip().to_canonical() == ip || (at.ip().is_loopback() && ip.is_loopback());
        matches!(timeout(CONNECT_TIMEOUT, self.host.resolve()).await, Ok(Ok(found)) if found.iter().any(is_it))
    }

    /// The same URL, for channels that carry video.
    pub(crate) fn for_video(&self) -> Self {
        Self { stream_window_bytes: VIDEO_WINDOW_BYTES, ..self.clone() }
    }

    fn endpoint(&self) -> Endpoint {
        Endpoint::from(self.uri.clone())
            .http2_keep_alive_interval(KeepAlive::DEFAULT.interval)
            .keep_alive_timeout(KeepAlive::DEFAULT.timeout_max())
            .keep_alive_while_idle(true)
            .initial_stream_window_size(self.stream_window_bytes)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
    }

    async fn tcp(&self, meter: &LinkMeter) -> io::Result<TcpStream> {
        let limit = link::timeout(CONNECT_TIMEOUT, meter.round_trip(), REQUEST_ROUND_TRIPS);
        let stream = timeout(limit, self.host.connect()).await??;
        let handshake = socket::prepare(&stream)?;
        meter.record_handshake(handshake.round_trip, handshake.uses_bbr);
        Ok(stream)
    }

    /// Opens a TLS connection.
    ///
    /// # Errors
    /// A connection or handshake error; see [`crate::trust::explain`].
    pub(crate) async fn connect_tls(&self, config: Arc<ClientConfig>) -> io::Result<TlsStream<TcpStream>> {
        self.connect_tls_metered(config, &LinkMeter::default()).await
    }

    async fn connect_tls_metered(
        &self,
        config: Arc<ClientConfig>,
        meter: &LinkMeter,
    ) -> io::Result<TlsStream<TcpStream>> {
        let stream = self.tcp(meter).await?;
        // Pass a placeholder server name. The verifier ignores the name, because it identifies a node by its id.
        let name = ServerName::try_from("peer.invalid").expect("the constant is a valid DNS name");
        let limit = link::timeout(HANDSHAKE_TIMEOUT, meter.round_trip(), LOSSY_ROUND_TRIPS);
        timeout(limit, TlsConnector::from(config).connect(name, stream)).await?
    }

    /// A channel over an established connection. It does not reconnect.
    ///
    /// # Errors
    /// Fails if the HTTP/2 handshake fails.
    pub(crate) async fn channel_over(&self, stream: TlsStream<TcpStream>) -> Result<Channel, tonic::transport::Error> {
        let mut stream = Some(Stream::Tls(Box::new(stream.into())));
        let connector = tower::service_fn(move |_: Uri| {
            let stream = stream.take().map(|stream| TokioIo::new(CoalescingStream::new(stream)));
            std::future::ready(stream.ok_or_else(|| io::Error::other("the connection was lost")))
        });
        self.endpoint().connect_with_connector(connector).await
    }

    /// A plaintext channel to a node whose id is not known yet. It connects at the first request.
    #[must_use]
    pub fn plain(&self) -> Channel {
        self.endpoint().connect_timeout(CONNECT_TIMEOUT).tcp_nodelay(true).connect_lazy()
    }

    /// A channel to the node `expected`. It connects at the first request, reconnects as needed, and records connection
    /// errors in `reachability`.
    #[must_use]
    pub fn channel(&self, keyring: &Keyring, expected: PeerName, reachability: &Reachability) -> Channel {
        self.lazy_channel(KeepAlive::DEFAULT, keyring, expected, reachability)
    }

    /// Like [`Self::channel`], with the shorter keep-alive of control connections.
    pub(crate) fn control_channel(
        &self,
        keyring: &Keyring,
        expected: PeerName,
        reachability: &Reachability,
    ) -> Channel {
        self.lazy_channel(KeepAlive::CONTROL, keyring, expected, reachability)
    }

    fn lazy_channel(
        &self,
        keep_alive: KeepAlive,
        keyring: &Keyring,
        expected: PeerName,
        reachability: &Reachability,
    ) -> Channel {
        let endpoint =
            self.endpoint().http2_keep_alive_interval(keep_alive.interval).keep_alive_timeout(keep_alive.timeout_max());
        let (url, keyring, reachability) = (self.clone(), keyring.clone(), reachability.clone());
        let connector = tower::service_fn(move |_: Uri| {
            let (url, keyring, reachability) = (url.clone(), keyring.clone(), reachability.clone());
            // tonic stops polling this future when its request is cancelled, which would leave the handshake half done.
            let connecting = AbortOnDropHandle::new(tokio::spawn(async move {
                let meter = reachability.meters.of(expected.node_id);
                let connected = url.connect(&keyring, expected, &meter).await;
                let stream = connected.inspect_err(|error| reachability.record_failure(expected.node_id, error))?;
                let monitor = Monitor::new(Arc::new(meter.into()), keep_alive);
                Ok::<_, io::Error>(TokioIo::new(CoalescingStream::new(Monitored { stream, monitor })))
            }));
            async { connecting.await? }
        });
        endpoint.connect_with_connector_lazy(connector)
    }

    async fn connect(&self, keyring: &Keyring, expected: PeerName, meter: &LinkMeter) -> io::Result<Stream> {
        match keyring.client_config(expected) {
            // The URL may be out of date, so TLS is always tried first.
            Some(config) => match self.connect_tls_metered(config, meter).await {
                Ok(stream) => Ok(Stream::Tls(Box::new(stream.into()))),
                Err(error) if !self.tls && keyring.tls_mode() == TlsMode::Both && !is_unreachable(&error) => {
                    Ok(Stream::Plain(self.tcp(meter).await?))
                }
                Err(error) => Err(io::Error::new(error.kind(), explain(&error))),
            },
            None => Ok(Stream::Plain(self.tcp(meter).await?)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_url_needs_http_scheme_and_host() {
        let parse = |url: &str| url.parse::<PeerUrl>();
        assert!(!parse("http://host1:2380").unwrap().tls());
        assert!(parse("https://host1:2380").unwrap().tls());
        assert!(format!("{:?}", parse("https://[::1]:2381")).contains(r#"name: "::1", port: 2381"#));
        assert!(format!("{:?}", parse("https://host1")).contains(r#"name: "host1", port: 2380"#));
        for bad in ["host1:2380", "", "ftp://host1", "http://", "/x"] {
            assert!(parse(bad).is_err(), "{bad}");
        }
    }
}
