//! Accepting connections, within bounds.

use std::{net::SocketAddr, pin::Pin, sync::Arc, time::Duration};

use autoradio_policy::forwarded::Client;
use autoradio_process::{
    accept_errors::Accepting,
    connection_limits::{ConnectionLimits, Guest},
    open_files::Places,
};
use rustls::ServerConfig;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpStream};

use super::{
    connection::{Front, serve},
    tls,
    transport::Transport,
};

/// A connection that is silent is probed after this and each further `KEEP_ALIVE_EVERY`; a machine that died without a
/// word is noticed this way while nothing is written.
const KEEP_ALIVE_AFTER: Duration = Duration::from_secs(20);
const KEEP_ALIVE_EVERY: Duration = Duration::from_secs(5);
/// What is written and not acknowledged for so long ends a connection.
const UNACKNOWLEDGED_MAX: Duration = Duration::from_secs(30);

/// Places for connections, of all the node's addresses together. Listeners and sources stay; who has not said what it
/// wants, or does not take its answer, gives way when others come.
pub(super) fn door(places: &Places) -> ConnectionLimits {
    ConnectionLimits::new(usize::try_from(places.listeners).unwrap_or(usize::MAX).saturating_add(places.front))
}

/// What the kernel holds for a client that does not read (it counts its own bookkeeping, so about half of this is audio):
/// a quarter of a minute at 128 kbit/s, and enough for 10 Mbit/s to another continent. Left alone it grows to megabytes a
/// listener, and one that stopped reading would not be noticed for minutes.
const SEND_BUFFER_BYTES: usize = 256 * 1024;

/// As many wait to be accepted as the system allows (`net.core.somaxconn`): who finds no room tries again only a second later.
const BACKLOG: i32 = i32::MAX;

/// Accepts until the node stops.
pub(super) async fn accept(
    front: Front,
    door: ConnectionLimits,
    listener: &TcpListener,
    tls: Option<Arc<ServerConfig>>,
) {
    let (stop, mut accepting) = (front.context().stop.clone(), Accepting::new("sources and listeners"));
    let port = SockRef::from(listener);
    if let Err(error) = port.listen(BACKLOG).and_then(|()| prepare(&port)) {
        tracing::warn!(%error, "a port's options cannot be set, so that a crowd is let in more slowly");
    }
    let handover = &front.context().handover;
    // HTTP/2's streams take no descriptors: at one door a listener would count twice.
    let streams = self::door(&front.context().config.places);
    // A hand-over waits for this loop as for a request.
    let awaited = handover.request();
    while let Some(accepted) = stop.run_until_cancelled(handover.closed.run_until_cancelled(listener.accept())).await {
        let Some(accepted) = accepted else {
            handover.keep_open(listener);
            drop(awaited);
            return stop.cancelled().await;
        };
        let request = handover.request();
        let (stream, from) = match accepted {
            // systemd's socket takes IPv4 as IPv6.
            Ok((stream, from)) => (stream, std::net::SocketAddr::new(from.ip().to_canonical(), from.port())),
            Err(error) => {
                accepting.failed(&error).await;
                continue;
            }
        };
        let guest = match door.enter(Some(from.ip())).await {
            Ok(guest) => Arc::new(guest),
            Err(full) => {
                if front.full().is_due() {
                    tracing::warn!(%from, "a connection was not let in: {full}");
                }
                continue;
            }
        };
        if let Err(error) = prepare_unless_inherited(&stream) {
            tracing::debug!(%error, "the connection ended as it began");
            continue;
        }
        let (own, place) = (front.clone(), guest.clone());
        match tls.clone() {
            Some(config) => spawn(
                &front,
                from,
                guest,
                Box::pin(tls::serve((own, streams.clone(), config), (stream, from), (place, request))),
            ),
            None => spawn(
                &front,
                from,
                guest,
                Box::pin(async move {
                    let _request = request;
                    serve(own, Transport::Plain(stream), Box::new(Client::at(from)), place).await;
                }),
            ),
        }
    }
}

fn spawn(front: &Front, from: SocketAddr, guest: Arc<Guest>, served: Pin<Box<dyn Future<Output = ()> + Send>>) {
    let stop = front.context().stop.clone();
    front.context().tasks.spawn(async move {
        tokio::select! {
            () = served => {}
            () = guest.must_go() => tracing::debug!(%from, "a silent connection gave way"),
            () = stop.cancelled() => {}
        }
    });
}

/// A connection has the options that its port had when it came: only those that waited for this process lack them.
fn prepare_unless_inherited(stream: &TcpStream) -> std::io::Result<()> {
    if stream.nodelay()? { Ok(()) } else { prepare(&SockRef::from(stream)) }
}

fn prepare(socket: &SockRef<'_>) -> std::io::Result<()> {
    socket.set_send_buffer_size(SEND_BUFFER_BYTES)?;
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEP_ALIVE_AFTER).with_interval(KEEP_ALIVE_EVERY))?;
    socket.set_tcp_user_timeout(Some(UNACKNOWLEDGED_MAX))?;
    // Last: who has this has all.
    socket.set_tcp_nodelay(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_connection_has_its_options_whether_it_came_before_the_port_had_them_or_after() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let _before = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        prepare(&SockRef::from(&listener)).unwrap();
        let _after = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let options = |socket: SockRef<'_>| {
            let keep_alive = (socket.keepalive(), socket.tcp_keepalive_time(), socket.tcp_keepalive_interval());
            format!("{keep_alive:?} {:?} {:?}", socket.send_buffer_size(), socket.tcp_user_timeout())
        };
        for _ in 0..2 {
            let (stream, _) = listener.accept().await.unwrap();
            prepare_unless_inherited(&stream).unwrap();
            assert_eq!(options(SockRef::from(&stream)), options(SockRef::from(&listener)));
        }
    }
}
