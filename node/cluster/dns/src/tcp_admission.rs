//! Limits the TCP connections, and forwards their bytes to hickory's server unchanged.
//!
//! At the limit, a new client replaces a connection of the network that has the most. A client that holds many
//! connections therefore loses only its own.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use autoradio_runtime::{accept_errors::AcceptErrorHandler, connection_limits::ConnectionPermit};
use socket2::SockRef;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, copy},
    net::{
        TcpListener, TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    task::{JoinSet, yield_now},
    time::timeout,
};

use crate::shared::Shared;

/// How long a client may take to send a query, or to read a response.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of response bytes that are forwarded in one write.
const BUFFER_BYTES: usize = 8 << 10;

/// Accepts clients until the future is dropped, which closes their connections. Fails if the socket stops listening.
pub(super) async fn serve(shared: &Arc<Shared>, listener: &TcpListener, server: SocketAddr) -> io::Result<()> {
    let (mut accept_errors, mut connections) = (AcceptErrorHandler::new("resolvers"), JoinSet::new());
    loop {
        match listener.accept().await {
            Ok((client, from)) => match shared.connections.admit(Some(from.ip())).await {
                Ok(permit) => drop(connections.spawn(serve_client(shared.clone(), client, permit, server))),
                Err(_) => drop(shared.metrics.dropped_total.inc()),
            },
            Err(error) if !SockRef::from(listener).is_listener()? => return Err(error),
            // Keep the listener: if file descriptors have run out, opening a new listener would fail too.
            Err(error) => accept_errors.on_error(&error).await,
        }
        while let Some(ended) = connections.try_join_next() {
            ended.map_err(io::Error::other)?;
        }
        // Serve the admitted clients first, or a burst of new clients could evict them before their first response.
        yield_now().await;
    }
}

async fn serve_client(shared: Arc<Shared>, client: TcpStream, permit: ConnectionPermit, server: SocketAddr) {
    tokio::select! {
        () = permit.evicted() => drop(shared.metrics.dropped_total.inc()),
        result = forward(client, &permit, server) => if let Err(error) = result {
            tracing::debug!(%error, "a DNS connection over TCP failed");
        },
    }
}

/// Copies bytes in both directions until the server closes the connection.
async fn forward(mut client: TcpStream, permit: &ConnectionPermit, server: SocketAddr) -> io::Result<()> {
    let mut server = timeout(IDLE_TIMEOUT, TcpStream::connect(server)).await??;
    server.set_nodelay(true)?;
    let ((mut from_client, to_client), (from_server, mut to_server)) = (client.split(), server.split());
    let queries = async {
        copy(&mut from_client, &mut to_server).await?;
        // A client may close its sending side before it has read the responses.
        to_server.shutdown().await?;
        std::future::pending().await
    };
    tokio::select! {
        result = queries => result,
        result = forward_responses(from_server, to_client, permit) => result,
    }
}

async fn forward_responses(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, permit: &ConnectionPermit) -> io::Result<()> {
    let mut buffer = Vec::with_capacity(BUFFER_BYTES);
    while timeout(IDLE_TIMEOUT, from.read_buf(&mut buffer)).await?? > 0 {
        // Record the activity, but drop the guard: a client that does not read must remain evictable.
        drop(permit.begin_request());
        timeout(IDLE_TIMEOUT, to.write_all(&buffer)).await??;
        buffer.clear();
    }
    Ok(())
}
