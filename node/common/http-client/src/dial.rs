//! Resolves host names and opens TCP connections.

use std::{
    io,
    net::{IpAddr, SocketAddr, ToSocketAddrs},
    sync::Arc,
    time::Duration,
};

use futures_util::{StreamExt, stream::FuturesUnordered};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    sync::Semaphore,
    task::spawn_blocking,
    time::{sleep, timeout},
};

/// How long a connection attempt may take before the next address is tried as well (RFC 8305 §5).
const ATTEMPT_DELAY: Duration = Duration::from_millis(300);

/// A TCP or TLS connection.
pub trait Connection: AsyncRead + AsyncWrite + Send + Sync + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Connection for T {}

/// Resolves a host name with a permit from each of `limits`. The result alternates between the address families, so
/// that the connection attempts are not all wasted if one family is broken.
pub(crate) async fn resolve(host: &str, port: u16, limits: &[Arc<Semaphore>]) -> io::Result<Vec<SocketAddr>> {
    if let Ok(ip) = host.parse::<IpAddr>() {
        return Ok(vec![(ip, port).into()]);
    }
    let (target, mut permits) = ((host.to_owned(), port), Vec::new());
    for limit in limits {
        permits.push(limit.clone().acquire_owned().await.map_err(io::Error::other)?);
    }
    // An unresponsive name server blocks the thread for 30 s, even if the caller times out. The permits therefore move
    // into the thread, and are released only when the lookup ends.
    let found = spawn_blocking(move || {
        let _permits = permits;
        target.to_socket_addrs()
    });
    let found = found.await??;
    let prefers_ipv6 = found.as_slice().first().is_some_and(SocketAddr::is_ipv6);
    let (first, second): (Vec<_>, Vec<_>) = found.partition(|address| address.is_ipv6() == prefers_ipv6);
    let pairs = (0..first.len().max(second.len())).flat_map(|at| [first.get(at), second.get(at)]);
    Ok(pairs.flatten().copied().collect())
}

/// Returns the first connection that succeeds, with the server's address. `limit` applies to each address.
pub(crate) async fn connect(addresses: Vec<SocketAddr>, limit: Duration) -> io::Result<(TcpStream, IpAddr)> {
    let attempt = |address: SocketAddr| async move {
        let connected = timeout(limit, TcpStream::connect(address)).await;
        let stream = connected.map_err(|_| io::Error::new(io::ErrorKind::TimedOut, "the connection timed out"))??;
        stream.set_nodelay(true).map(|()| (stream, address.ip()))
    };
    let (mut waiting, mut attempts) = (addresses.into_iter(), FuturesUnordered::new());
    let mut last = io::Error::other("the host has no address");
    loop {
        attempts.extend(waiting.next().map(attempt));
        tokio::select! {
            Some(result) = attempts.next() => match result {
                Ok(connected) => return Ok(connected),
                Err(error) => last = error,
            },
            () = sleep(ATTEMPT_DELAY), if !waiting.as_slice().is_empty() => {}
            else => return Err(last),
        }
    }
}
