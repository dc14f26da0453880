//! Serves HTTP and HTTPS on the same port. This is needed on the extra ports, which take over from an earlier Icecast
//! installation that may have served either protocol there.

use std::{io, sync::Arc, time::Duration};

use autoradio_icy::forwarded::{Client, is_trusted};
use autoradio_runtime::connection_limits::{ConnectionLimiter, ConnectionPermit};
use rustls::ServerConfig;
use tokio::{net::TcpStream, time::timeout};
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::{connection, socket::Socket, state::ServerState, tls, transport::Transport};
use crate::context::Context;

/// The first byte of a TLS handshake (RFC 8446 §5.1). No HTTP request and no PROXY header starts with it.
const HANDSHAKE_RECORD: u8 = 22;
/// How long a client may take to send its first byte. It equals the timeout for a request head.
const FIRST_BYTE_TIMEOUT: Duration = Duration::from_secs(15);

/// Whether the connection is already known to be plain HTTP. `stream` must be non-blocking. A trusted proxy may send a
/// PROXY header before a TLS handshake, so its first byte proves nothing.
pub(crate) fn is_plain(ctx: &Context, stream: &std::net::TcpStream, client: &Client) -> bool {
    let mut first = [0];
    !is_trusted(&ctx.config.trusted_proxies, client.address.ip())
        && stream.peek(&mut first).is_ok()
        && first != [HANDSHAKE_RECORD]
}

/// Waits for the first byte, and then serves the connection until it ends.
pub(crate) async fn serve(
    (state, limiter, config): (ServerState, ConnectionLimiter, Arc<ServerConfig>),
    (stream, mut client): (std::net::TcpStream, Client),
    (permit, request): (Arc<ConnectionPermit>, TaskTrackerToken),
) {
    let detected = timeout(FIRST_BYTE_TIMEOUT, detect(state.context(), stream, &mut client)).await;
    match detected.unwrap_or_else(|elapsed| Err(elapsed.into())) {
        Ok((stream, true)) => tls::serve((state, limiter, config), (stream, client), (permit, request)).await,
        Ok((stream, false)) => {
            connection::serve(state, Transport::Plain(Socket::new(stream)), Box::new(client), permit).await;
        }
        Err(error) => tracing::debug!(from = %client.address, %error, "connection ended"),
    }
}

/// Returns the connection, and whether the client begins with a TLS handshake. Consumes no bytes except a PROXY header,
/// if there is one.
pub(super) async fn detect(
    ctx: &Context,
    stream: std::net::TcpStream,
    client: &mut Client,
) -> io::Result<(std::net::TcpStream, bool)> {
    let (mut stream, mut first) = (TcpStream::from_std(stream)?, [0]);
    if is_trusted(&ctx.config.trusted_proxies, client.address.ip())
        && let Some(named) = tls::read_proxy_header(&mut stream).await?
    {
        *client = named;
    }
    stream.peek(&mut first).await?;
    Ok((stream.into_std()?, first == [HANDSHAKE_RECORD]))
}
