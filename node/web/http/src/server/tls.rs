//! Performs the TLS handshake. The connection is then served like any other.

use std::{io, sync::Arc, time::Duration};

use autoradio_cluster::tls;
use autoradio_icy::{
    forwarded::{Client, is_trusted},
    proxy_protocol::{Preamble, preamble},
};
use autoradio_runtime::connection_limits::{ConnectionLimiter, ConnectionPermit};
use rustls::ServerConfig;
use tokio::{io::AsyncReadExt, net::TcpStream, time::timeout};
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::{
    ConnectionError, connection, http2,
    state::ServerState,
    transport::{TlsConnection, Transport},
};
use crate::context::Context;

/// Timeout for the TLS handshake. It allows for three round trips on a bad link.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a client waits for a newly started node to load its certificate.
const CERTIFICATE_TIMEOUT: Duration = Duration::from_secs(2);

/// Serves a connection until it ends.
pub(crate) async fn serve(
    (state, limiter, config): (ServerState, ConnectionLimiter, Arc<ServerConfig>),
    (stream, client): (std::net::TcpStream, Client),
    (permit, request): (Arc<ConnectionPermit>, TaskTrackerToken),
) {
    let from = client.address;
    // Boxed, so that the handshake's memory is freed while a listener stays connected.
    let opened = Box::pin(timeout(HANDSHAKE_TIMEOUT, handshake(state.context(), config, stream, client))).await;
    let served = match opened {
        Ok(Ok((stream, client))) if stream.is_http2() => {
            // Release the connection's handover token, because each HTTP/2 stream takes its own.
            drop(request);
            Box::pin(http2::serve(state, limiter, Transport::Tls(stream), client, permit)).await
        }
        Ok(Ok((stream, client))) => return connection::serve(state, Transport::Tls(stream), client, permit).await,
        Ok(Err(error)) => Err(error.into()),
        Err(_) => Err(ConnectionError::TimedOut { what: "the TLS handshake" }),
    };
    if let Err(error) = served {
        tracing::debug!(%from, %error, "connection ended");
    }
}

pub(super) async fn handshake(
    ctx: &Context,
    config: Arc<ServerConfig>,
    stream: std::net::TcpStream,
    client: Client,
) -> io::Result<(Box<TlsConnection>, Box<Client>)> {
    timeout(CERTIFICATE_TIMEOUT, ctx.certificate.wait_until_set())
        .await
        .map_err(|_| io::Error::other("this node has no HTTPS certificate"))?;
    let mut stream = TcpStream::from_std(stream)?;
    // If the client is already known to be proxied, its PROXY header has been read.
    let is_proxy = !client.is_proxied && is_trusted(&ctx.config.trusted_proxies, client.address.ip());
    let named = if is_proxy { read_proxy_header(&mut stream).await? } else { None };
    let (stream, _) = tls::accept(stream, config).await.map_err(io::Error::other)?;
    Ok((Box::new(TlsConnection(stream)), Box::new(Client { is_secure: true, ..named.unwrap_or(client) })))
}

/// Reads the PROXY header, if there is one, and returns the client that it names. Consumes no bytes after the header.
pub(crate) async fn read_proxy_header(stream: &mut TcpStream) -> io::Result<Option<Client>> {
    let (mut seen, mut buffer) = (Vec::new(), [0; 256]);
    loop {
        let (taken, more) = (seen.len(), stream.peek(&mut buffer).await?);
        seen.extend_from_slice(&buffer[..more]);
        match preamble(&seen) {
            Preamble::None => return Ok(None),
            Preamble::Incomplete if more > 0 => stream.read_exact(&mut buffer[..more]).await?,
            Preamble::Header(length, client) => {
                stream.read_exact(&mut buffer[..length.saturating_sub(taken).min(more)]).await?;
                return Ok(client);
            }
            Preamble::Incomplete | Preamble::Bad => {
                return Err(io::Error::other("the PROXY protocol's header is malformed"));
            }
        };
    }
}

#[cfg(test)]
mod tests {
    use tokio::{io::AsyncWriteExt, net::TcpListener};

    use super::*;

    #[tokio::test]
    async fn reading_the_proxy_header_leaves_the_handshake_intact() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        for (header, port) in [("PROXY TCP4 192.0.2.7 192.0.2.1 4000 443\r\n", Some(4000)), ("", None)] {
            let mut proxy = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            proxy.write_all(format!("{header}\x16\x03").as_bytes()).await.unwrap();
            let (mut stream, _) = listener.accept().await.unwrap();
            assert_eq!(read_proxy_header(&mut stream).await.unwrap().map(|client| client.address.port()), port);
            assert_eq!(stream.read_u16().await.unwrap(), 0x1603);
        }
    }
}
