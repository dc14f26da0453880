//! Accepts and limits the TCP connections. They have a thread of their own, so that a flood cannot delay audio.
//!
//! At the limit, a new client replaces a connection of the network that has the most. A client that holds many
//! connections therefore loses only its own.

use std::{io, net::SocketAddr, sync::Arc};

use autoradio_runtime::{accept_errors::AcceptErrorHandler, connection_limits::ConnectionPermit};
use socket2::SockRef;
use tokio::{
    net::{TcpListener, TcpStream},
    runtime::Builder,
    sync::oneshot,
    task::{JoinSet, yield_now},
};

use crate::{shared::Shared, tcp};

/// Serves a listener until the server stops. Fails if the socket stops listening.
pub(super) async fn serve(shared: Arc<Shared>, listener: std::net::TcpListener) -> io::Result<()> {
    let (done, ended) = oneshot::channel();
    std::thread::Builder::new().name("dns-tcp".into()).spawn(move || {
        let result = Builder::new_current_thread().enable_all().build().and_then(|runtime| {
            runtime.block_on(shared.stop.run_until_cancelled(accept(&shared, listener))).unwrap_or(Ok(()))
        });
        // Sending fails only if the waiting task was dropped.
        drop(done.send(result));
    })?;
    ended.await.map_err(|_| io::Error::other("the TCP thread panicked"))?
}

/// Accepts clients until the future is dropped, which closes their connections.
async fn accept(shared: &Arc<Shared>, listener: std::net::TcpListener) -> io::Result<()> {
    let listener = TcpListener::from_std(listener)?;
    // Accepted sockets inherit this option.
    SockRef::from(&listener).set_tcp_nodelay(true)?;
    let (mut accept_errors, mut connections) = (AcceptErrorHandler::new("resolvers"), JoinSet::new());
    loop {
        match listener.accept().await {
            Ok((client, from)) => match shared.connections.admit(Some(from.ip())).await {
                Ok(permit) => drop(connections.spawn(serve_client(shared.clone(), client, from, permit))),
                Err(_) => drop(shared.metrics.dropped_total.inc()),
            },
            Err(error) if !SockRef::from(&listener).is_listener()? => return Err(error),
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

async fn serve_client(shared: Arc<Shared>, client: TcpStream, from: SocketAddr, permit: ConnectionPermit) {
    tokio::select! {
        () = permit.evicted() => drop(shared.metrics.dropped_total.inc()),
        result = tcp::serve(&shared, client, from, &permit) => if let Err(error) = result {
            tracing::debug!(%error, "a DNS connection over TCP failed");
        },
    }
}
