//! The HTTPS port. It opens once there is a certificate. After the handshake, a connection is served like any other.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use autoradio_cluster::{server, tls};
use autoradio_icy::{
    forwarded::{Client, is_trusted},
    proxy_protocol::{Preamble, preamble},
};
use autoradio_runtime::{
    backoff::Backoff,
    connection_limits::{ConnectionLimits, Guest},
    inherited, port_owner,
};
use rustls::ServerConfig;
use tokio::{
    io::AsyncReadExt,
    net::{TcpListener, TcpStream},
    time::{sleep, timeout},
};
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::{
    FrontError,
    accept::accept,
    connection::{self, Front},
    http2,
    transport::{Encrypted, Transport},
};
use crate::context::Context;

/// The timeout of the handshake: three round trips on a bad link.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(10);
/// How long a client waits for a newly started node to load its certificate.
const CERTIFICATE_LIMIT: Duration = Duration::from_secs(2);
/// The first and the longest delay before retrying a port that is in use.
const RETRY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// Serves HTTPS until the node stops. A node without a certificate leaves the port free, for example for a reverse
/// proxy.
pub(crate) fn start(front: &Front, door: &ConnectionLimits) {
    let ctx = front.context();
    let config = ctx.certificate.server_config();
    for &address in &ctx.config.https_listen {
        let given = inherited::tcp_listener(address);
        let given = given.inspect_err(|error| tracing::warn!(%address, %error, "an inherited socket cannot be used"));
        let own = (front.clone(), door.clone(), config.clone(), address, given.ok().flatten());
        ctx.lasting.keep("HTTPS server", own, |(front, door, config, address, listener), stop| {
            Box::pin(async move {
                if listener.is_none() {
                    *listener = stop.run_until_cancelled(bind(front.context(), *address)).await;
                }
                let Some(listener) = listener else { return };
                let port = listener.local_addr().unwrap_or(*address).port();
                front.context().https_ports.set(*address, Ok(port));
                accept(front.clone(), door.clone(), listener, Some(config.clone())).await;
            })
        });
    }
}

async fn bind(ctx: &Context, address: SocketAddr) -> std::net::TcpListener {
    ctx.certificate.is_there().await;
    let mut backoff = Backoff::new(RETRY.0, RETRY.1);
    loop {
        let reason = match server::bind(address).and_then(TcpListener::into_std) {
            Ok(listener) => return listener,
            Err(error) => port_owner::explain(address, error).await,
        };
        let problem =
            format!("cannot listen for HTTPS on {address}: {reason}; free it, or choose another with --https-listen");
        if ctx.https_ports.set(address, Err(problem.clone())) {
            tracing::warn!("{problem}");
        }
        sleep(backoff.step()).await;
    }
}

/// Serves a connection until it ends.
pub(crate) async fn serve(
    (front, door, config): (Front, ConnectionLimits, Arc<ServerConfig>),
    (stream, from): (std::net::TcpStream, SocketAddr),
    (guest, request): (Arc<Guest>, TaskTrackerToken),
) {
    // Boxed, so that the handshake's memory is freed while a listener stays connected.
    let opened = Box::pin(timeout(HANDSHAKE_LIMIT, handshake(front.context(), config, stream, from))).await;
    let served = match opened {
        Ok(Ok((stream, client))) if stream.is_http2() => {
            // Each stream takes its own handover token.
            drop(request);
            Box::pin(http2::serve(front, door, Transport::Tls(stream), client, guest)).await
        }
        Ok(Ok((stream, client))) => return connection::serve(front, Transport::Tls(stream), client, guest).await,
        Ok(Err(error)) => Err(error.into()),
        Err(_) => Err(FrontError::Slow { what: "the handshake" }),
    };
    if let Err(error) = served {
        tracing::debug!(%from, %error, "connection ended");
    }
}

async fn handshake(
    ctx: &Context,
    config: Arc<ServerConfig>,
    stream: std::net::TcpStream,
    from: SocketAddr,
) -> io::Result<(Box<Encrypted>, Box<Client>)> {
    timeout(CERTIFICATE_LIMIT, ctx.certificate.is_there())
        .await
        .map_err(|_| io::Error::other("there is no certificate"))?;
    let mut stream = TcpStream::from_std(stream)?;
    let named = if is_trusted(&ctx.config.trusted_proxies, from.ip()) { proxied(&mut stream).await? } else { None };
    let (stream, _) = tls::accept(stream, config).await.map_err(io::Error::other)?;
    Ok((Box::new(Encrypted(stream)), Box::new(Client { is_secure: true, ..named.unwrap_or_else(|| Client::at(from)) })))
}

/// Reads the PROXY header, if there is one, and returns the client that it names. Consumes no bytes after the header.
async fn proxied(stream: &mut TcpStream) -> io::Result<Option<Client>> {
    let (mut seen, mut piece) = (Vec::new(), [0; 256]);
    loop {
        let (taken, more) = (seen.len(), stream.peek(&mut piece).await?);
        seen.extend_from_slice(&piece[..more]);
        match preamble(&seen) {
            Preamble::None => return Ok(None),
            Preamble::Incomplete if more > 0 => stream.read_exact(&mut piece[..more]).await?,
            Preamble::Header(length, client) => {
                stream.read_exact(&mut piece[..length.saturating_sub(taken).min(more)]).await?;
                return Ok(client);
            }
            Preamble::Incomplete | Preamble::Bad => {
                return Err(io::Error::other("the PROXY protocol's header is damaged"));
            }
        };
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;

    use super::*;

    #[tokio::test]
    async fn the_handshake_is_left_whole_with_a_proxys_header_and_without() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        for (header, port) in [("PROXY TCP4 192.0.2.7 192.0.2.1 4000 443\r\n", Some(4000)), ("", None)] {
            let mut proxy = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            proxy.write_all(format!("{header}\x16\x03").as_bytes()).await.unwrap();
            let (mut stream, _) = listener.accept().await.unwrap();
            assert_eq!(proxied(&mut stream).await.unwrap().map(|client| client.address.port()), port);
            assert_eq!(stream.read_u16().await.unwrap(), 0x1603);
        }
    }
}

//~ HANDSHAKE_LIMIT>HANDSHAKE_TIMEOUT CERTIFICATE_LIMIT>CERTIFICATE_TIMEOUT door>limiter guest>permit proxied>read_proxy_header piece>buffer given>inherited_socket the_handshake_is_left_whole_with_a_proxys_header_and_without>reading_the_proxy_header_leaves_the_handshake_intact
