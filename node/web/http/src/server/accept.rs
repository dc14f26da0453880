//! The accept loop. It answers a request inline if that needs no waiting, and spawns a task for every other connection.

use std::{
    future::ready,
    net::{SocketAddr, TcpListener},
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
    task::{Context, Poll, Waker},
};

use autoradio_icy::forwarded::Client;
use autoradio_runtime::{
    accept_errors::AcceptErrorHandler,
    connection_limits::{ConnectionLimiter, ConnectionPermit},
    open_files::ConnectionLimits,
};
use rustls::ServerConfig;

use super::{
    connection::{self, ConnectionOutcome, OpenFuture},
    port::Port,
    rtmp_source, shoutcast_source,
    socket::Socket,
    state::ServerState,
    tls, tls_detection,
    transport::Transport,
};

/// The protocol of a listening socket.
pub(crate) enum Service {
    Http,
    Https(Arc<ServerConfig>),
    /// An extra port, on which the client's first byte selects the protocol.
    HttpOrHttps {
        port: u16,
        tls: Arc<ServerConfig>,
    },
    /// A port for SHOUTcast sources. Holds the port number.
    Shoutcast(u16),
    Rtmp,
}

/// Creates the connection limiter that all of the node's listen addresses share. At the limit, it evicts a client that
/// has sent no request or does not read its response. It never evicts listeners or sources.
pub(crate) fn connection_limiter(limits: &ConnectionLimits) -> ConnectionLimiter {
    ConnectionLimiter::new(usize::try_from(limits.listeners).unwrap_or(usize::MAX).saturating_add(limits.http))
}

/// Accepts connections until the node stops.
pub(crate) async fn accept(state: ServerState, limiter: ConnectionLimiter, listener: &TcpListener, service: Service) {
    let (stop, handover) = (&state.context().stop, &state.context().handover);
    let (mut port, mut accepting) = (Port::new(listener), AcceptErrorHandler::new("sources and listeners"));
    // HTTP/2 streams use no file descriptors, so they get a separate limiter. With a shared limiter, each HTTP/2
    // listener would count twice.
    let streams = self::connection_limiter(&state.context().config.connection_limits);
    // This loop holds a request token, so that a handover waits until the loop has stopped accepting.
    let handover_token = handover.request();
    while let Some(accepted) = stop.run_until_cancelled(handover.closed.run_until_cancelled(port.accept())).await {
        let (stream, from) = match accepted {
            Some(Ok(accepted)) => accepted,
            Some(Err(error)) => {
                accepting.on_error(&error).await;
                continue;
            }
            None => {
                handover.keep_open(listener);
                drop((handover_token, port));
                return stop.cancelled().await;
            }
        };
        let Some(permit) = acquire_permit(&state, &limiter, from).await else { continue };
        let mut client = Client::at(from);
        match &service {
            Service::Http => {}
            Service::Https(config) => {
                let own = (state.clone(), streams.clone(), config.clone());
                let served = tls::serve(own, (stream, client), (permit.clone(), handover.request()));
                spawn(&state, from, permit, Box::pin(served));
                continue;
            }
            Service::HttpOrHttps { port, tls } => {
                client.extra_port = Some(*port);
                if !tls_detection::is_plain(state.context(), &stream, &client) {
                    let own = (state.clone(), streams.clone(), tls.clone());
                    let served = tls_detection::serve(own, (stream, client), (permit.clone(), handover.request()));
                    spawn(&state, from, permit, Box::pin(served));
                    continue;
                }
            }
            Service::Rtmp => {
                let served = Box::pin(rtmp_source::serve(state.clone(), stream, from, permit.clone()));
                continue_in_task(&state, from, permit, Box::pin(ready(Ok(ConnectionOutcome::TakenOver(served)))));
                continue;
            }
            Service::Shoutcast(port) => {
                let stream = Transport::Plain(Socket::new(stream));
                let served = Box::pin(shoutcast_source::serve(state.clone(), stream, from, *port, permit.clone()));
                continue_in_task(&state, from, permit, Box::pin(ready(Ok(ConnectionOutcome::TakenOver(served)))));
                continue;
            }
        }
        let stream = Transport::Plain(Socket::new(stream));
        let mut opening = connection::open(state.clone(), stream, client, permit.clone());
        // Catch panics, so that a panic ends only this connection and not the accept loop.
        match catch_unwind(AssertUnwindSafe(|| opening.as_mut().poll(&mut Context::from_waker(Waker::noop())))) {
            Ok(Poll::Ready(Ok(ConnectionOutcome::Closed))) | Err(_) => {}
            Ok(Poll::Ready(Ok(ConnectionOutcome::ClosedAfterPoll))) => port.count_poll(),
            Ok(Poll::Ready(opened)) => continue_in_task(&state, from, permit, Box::pin(ready(opened))),
            Ok(Poll::Pending) => continue_in_task(&state, from, permit, opening),
        }
    }
}

async fn acquire_permit(
    state: &ServerState,
    limiter: &ConnectionLimiter,
    from: SocketAddr,
) -> Option<Arc<ConnectionPermit>> {
    let entered = limiter.admit(Some(from.ip())).await;
    if let Err(full) = &entered
        && state.limit_warning().is_due()
    {
        tracing::warn!("connection rejected: {full}");
    }
    entered.ok().map(Arc::new)
}

fn continue_in_task(state: &ServerState, from: SocketAddr, permit: Arc<ConnectionPermit>, opening: OpenFuture) {
    let request = state.context().handover.request();
    spawn(state, from, permit, async move {
        let _request = request;
        connection::finish(from, opening).await;
    });
}

fn spawn(
    state: &ServerState,
    from: SocketAddr,
    permit: Arc<ConnectionPermit>,
    served: impl Future<Output = ()> + Send + 'static,
) {
    let stop = state.context().stop.clone();
    state.context().tasks.spawn(async move {
        tokio::select! {
            () = served => {}
            () = permit.evicted() => tracing::debug!(%from, "idle connection evicted"),
            () = stop.cancelled() => {}
        }
    });
}
