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
    accept_errors::Accepting,
    connection_limits::{ConnectionLimits, Guest},
    open_files::Places,
};
use rustls::ServerConfig;

use super::{
    connection::{self, Opened, Opening},
    port::Port,
    socket::Socket,
    state::Front,
    tls,
    transport::Transport,
};

/// The connection limiter for all of the node's addresses. Listeners and sources are never evicted. At the limit, a
/// client that has sent no request, or does not read its response, is evicted.
pub(crate) fn door(places: &Places) -> ConnectionLimits {
    ConnectionLimits::new(usize::try_from(places.listeners).unwrap_or(usize::MAX).saturating_add(places.front))
}

/// Accepts connections until the node stops.
pub(crate) async fn accept(
    front: Front,
    door: ConnectionLimits,
    listener: &TcpListener,
    tls: Option<Arc<ServerConfig>>,
) {
    let (stop, handover) = (&front.context().stop, &front.context().handover);
    let (mut port, mut accepting) = (Port::new(listener), Accepting::new("sources and listeners"));
    // HTTP/2 streams use no descriptors. They have their own limiter, or each listener would count twice.
    let streams = self::door(&front.context().config.places);
    // A handover waits for this loop as it waits for a request.
    let awaited = handover.request();
    while let Some(accepted) = stop.run_until_cancelled(handover.closed.run_until_cancelled(port.accept())).await {
        let (stream, from) = match accepted {
            Some(Ok(accepted)) => accepted,
            Some(Err(error)) => {
                accepting.failed(&error).await;
                continue;
            }
            None => {
                handover.keep_open(listener);
                drop((awaited, port));
                return stop.cancelled().await;
            }
        };
        let Some(guest) = let_in(&front, &door, from).await else { continue };
        if let Some(config) = tls.clone() {
            let own = (front.clone(), streams.clone(), config);
            let served = tls::serve(own, (stream, from), (guest.clone(), handover.request()));
            spawn(&front, from, guest, Box::pin(served));
            continue;
        }
        let stream = Transport::Plain(Socket::new(stream));
        let mut opening = connection::open(front.clone(), stream, Client::at(from), guest.clone());
        // A panic must end only this connection, as it would in a task, and not the accept loop.
        match catch_unwind(AssertUnwindSafe(|| opening.as_mut().poll(&mut Context::from_waker(Waker::noop())))) {
            Ok(Poll::Ready(Ok(Opened::Ended))) | Err(_) => {}
            Ok(Poll::Ready(Ok(Opened::EndedHls))) => port.was_hls(),
            Ok(Poll::Ready(opened)) => go_on(&front, from, guest, Box::pin(ready(opened))),
            Ok(Poll::Pending) => go_on(&front, from, guest, opening),
        }
    }
}

async fn let_in(front: &Front, door: &ConnectionLimits, from: SocketAddr) -> Option<Arc<Guest>> {
    let entered = door.enter(Some(from.ip())).await;
    if let Err(full) = &entered
        && front.full().is_due()
    {
        tracing::warn!(%from, "connection rejected: {full}");
    }
    entered.ok().map(Arc::new)
}

fn go_on(front: &Front, from: SocketAddr, guest: Arc<Guest>, opening: Opening) {
    let request = front.context().handover.request();
    spawn(front, from, guest, async move {
        let _request = request;
        connection::finish(from, opening).await;
    });
}

fn spawn(front: &Front, from: SocketAddr, guest: Arc<Guest>, served: impl Future<Output = ()> + Send + 'static) {
    let stop = front.context().stop.clone();
    front.context().tasks.spawn(async move {
        tokio::select! {
            () = served => {}
            () = guest.must_go() => tracing::debug!(%from, "idle connection evicted"),
            () = stop.cancelled() => {}
        }
    });
}

//~ door#0>connection_limiter door#1>limiter door#4>limiter let_in>acquire_permit go_on>continue_in_task guest>permit awaited>handover_token places>limits front>state
