//! HTTP/2. Each stream carries one request and has its own connection permit.

use std::{os::fd::AsRawFd, sync::Arc, time::Duration};

use autoradio_icy::{forwarded::Client, head::MAX_HEAD_BYTES};
use autoradio_runtime::connection_limits::{ConnectionLimiter, ConnectionPermit};

use hyper::http::request::Parts;
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

use super::{
    ConnectionError, connection, liveness, socket_buffers,
    state::ServerState,
    transport::{Http2Stream, Transport},
};

/// Concurrent requests per connection: the minimum that RFC 9113 recommends.
const STREAMS_MAX: u32 = 100;
/// The HTTP/2 flow control window. It matches the size of the kernel's buffer for a source on plain TCP.
const WINDOW_BYTES: u32 = 256 * 1024;
/// The send buffer per stream, in addition to the socket's buffer: one chunk.
const SEND_BUFFER_BYTES: usize = 64 * 1024;
/// A connection without requests is closed after this time.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long requests may take to finish after their connection has closed.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);
/// How often to check whether a request has become a listener or a source.
const PIN_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Serves a connection until it ends.
pub(crate) async fn serve(
    state: ServerState,
    limiter: ConnectionLimiter,
    transport: Transport,
    client: Box<Client>,
    permit: Arc<ConnectionPermit>,
) -> Result<(), ConnectionError> {
    transport.socket().map(liveness::allow_pauses).transpose()?;
    // Any request may be for video, and a request cannot change the socket that it shares.
    transport.socket().map(|socket| socket_buffers::fit_writes(socket, SEND_BUFFER_BYTES)).transpose()?;
    let socket = transport.socket().as_ref().map(AsRawFd::as_raw_fd);
    let handshake = h2::server::Builder::new()
        .max_concurrent_streams(STREAMS_MAX)
        .max_header_list_size(u32::try_from(MAX_HEAD_BYTES).unwrap_or(u32::MAX))
        .initial_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES)
        .max_send_buffer_size(SEND_BUFFER_BYTES)
        .handshake(transport);
    let idle = || ConnectionError::TimedOut { what: "waiting for the client's next request" };
    let mut connection = timeout(IDLE_TIMEOUT, handshake).await.map_err(|_| idle())?.map_err(std::io::Error::other)?;
    let (mut requests, mut is_closing) = (JoinSet::new(), false);
    let ended = loop {
        let is_idle = requests.is_empty();
        tokio::select! {
            biased;
            Some(_ended) = requests.join_next() => {}
            accepted = connection.accept() => match accepted {
                None => break Ok(()),
                Some(Err(error)) => break Err(std::io::Error::other(error).into()),
                // Limit the number of request tasks too. A stream that the client has reset no longer counts against
                // HTTP/2's stream limit, but its task may still be running.
                Some(Ok((request, respond))) if permit.begin_request().is_some() && requests.len() < 2 * STREAMS_MAX as usize => {
                    // Close the connection after an HLS request. A player that reused the connection would hang if this
                    // machine died.
                    if autoradio_icy::paths::resource(request.uri().path()).is_some() && !std::mem::replace(&mut is_closing, true) {
                        connection.graceful_shutdown();
                    }
                    let stream = Http2Stream::new(request, respond);
                    requests.spawn(serve_stream(state.clone(), limiter.clone(), stream, client.clone(), permit.clone()));
                }
                Some(Ok((_, mut respond))) => respond.send_reset(h2::Reason::REFUSED_STREAM),
            },
            () = state.context().handover.closed.cancelled(), if !is_closing => {
                is_closing = true;
                connection.graceful_shutdown();
            }
            // Checking the socket here is safe, because its descriptor stays open for as long as `connection` lives.
            () = sleep(IDLE_TIMEOUT) => if is_idle || socket.as_ref().is_some_and(liveness::is_gone) { break Err(idle()) },
        }
    };
    drop(connection);
    // Let each handler see its stream end, so that a source releases its claim.
    let _or_aborted = timeout(SHUTDOWN_TIMEOUT, async { while requests.join_next().await.is_some() {} }).await;
    ended
}

async fn serve_stream(
    state: ServerState,
    limiter: ConnectionLimiter,
    (stream, parts): (Box<Http2Stream>, Box<Parts>),
    client: Box<Client>,
    connection: Arc<ConnectionPermit>,
) {
    let _request = state.context().handover.request();
    let Ok(permit) = limiter.admit(Some(client.address.ip())).await.map(Arc::new) else { return };
    // Only a listener or a source protects the connection from eviction.
    let protect_connection = async {
        while !permit.is_pinned() {
            sleep(PIN_POLL_INTERVAL).await;
        }
        let _busy = connection.begin_request();
        std::future::pending().await
    };
    tokio::select! {
        () = connection::serve_http2(state, (Transport::Http2(stream), parts), client, permit.clone()) => {}
        () = permit.evicted() => {}
        () = protect_connection => {}
    }
}
