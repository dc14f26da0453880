//! HTTP/2. Each stream carries one request and has its own connection permit.

use std::{os::fd::AsRawFd, sync::Arc, time::Duration};

use autoradio_icy::{forwarded::Client, head::MAX_HEAD_BYTES};
use autoradio_runtime::connection_limits::{ConnectionLimits, Guest};

use hyper::http::request::Parts;
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

use super::{
    FrontError, connection, liveness,
    state::Front,
    transport::{Http2Stream, Transport},
};
use crate::hls::rules as hls;

/// Concurrent requests per connection: the minimum that RFC 9113 recommends.
const STREAMS_MAX: u32 = 100;
/// The flow control window. It matches what the kernel buffers for a source on plain TCP.
const WINDOW_BYTES: u32 = 256 * 1024;
/// The send buffer per stream, in addition to the socket's buffer: one chunk.
const SEND_BUFFER_BYTES: usize = 64 * 1024;
/// A connection without requests is closed after this time.
const IDLE_LIMIT: Duration = Duration::from_secs(30);
/// How long requests may take to finish after their connection has closed.
const END_LIMIT: Duration = Duration::from_secs(5);
/// How often to check whether a request has become a listener or a source.
const STAYS_EVERY: Duration = Duration::from_millis(250);

/// Serves a connection until it ends.
pub(crate) async fn serve(
    front: Front,
    door: ConnectionLimits,
    transport: Transport,
    client: Box<Client>,
    guest: Arc<Guest>,
) -> Result<(), FrontError> {
    transport.socket().map(liveness::allow_pauses).transpose()?;
    let socket = transport.socket().as_ref().map(AsRawFd::as_raw_fd);
    let handshake = h2::server::Builder::new()
        .max_concurrent_streams(STREAMS_MAX)
        .max_header_list_size(u32::try_from(MAX_HEAD_BYTES).unwrap_or(u32::MAX))
        .initial_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES)
        .max_send_buffer_size(SEND_BUFFER_BYTES)
        .handshake(transport);
    let idle = || FrontError::Slow { what: "sending a request" };
    let mut connection = timeout(IDLE_LIMIT, handshake).await.map_err(|_| idle())?.map_err(std::io::Error::other)?;
    let (mut requests, mut is_closing) = (JoinSet::new(), false);
    let ended = loop {
        let is_idle = requests.is_empty();
        tokio::select! {
            biased;
            Some(_ended) = requests.join_next() => {}
            accepted = connection.accept() => match accepted {
                None => break Ok(()),
                Some(Err(error)) => break Err(std::io::Error::other(error).into()),
                // A stream that the client has reset no longer counts against its limit, but counts here until its task
                // ends.
                Some(Ok((request, respond))) if guest.work().is_some() && requests.len() < 2 * STREAMS_MAX as usize => {
                    // Close after HLS: a player that kept the connection would hang on it if this machine died.
                    if hls::resource(request.uri().path()).is_some() && !std::mem::replace(&mut is_closing, true) {
                        connection.graceful_shutdown();
                    }
                    let stream = Http2Stream::new(request, respond);
                    requests.spawn(one(front.clone(), door.clone(), stream, client.clone(), guest.clone()));
                }
                Some(Ok((_, mut respond))) => respond.send_reset(h2::Reason::REFUSED_STREAM),
            },
            () = front.context().handover.closed.cancelled(), if !is_closing => {
                is_closing = true;
                connection.graceful_shutdown();
            }
            // The descriptor is open for as long as `connection` lives.
            () = sleep(IDLE_LIMIT) => if is_idle || socket.as_ref().is_some_and(liveness::is_gone) { break Err(idle()) },
        }
    };
    drop(connection);
    // Let each handler see its stream end, so that a source releases its claim.
    let _or_aborted = timeout(END_LIMIT, async { while requests.join_next().await.is_some() {} }).await;
    ended
}

async fn one(
    front: Front,
    door: ConnectionLimits,
    (stream, parts): (Box<Http2Stream>, Box<Parts>),
    client: Box<Client>,
    connection: Arc<Guest>,
) {
    let _request = front.context().handover.request();
    let Ok(guest) = door.enter(Some(client.address.ip())).await.map(Arc::new) else { return };
    // Only a listener or a source protects the connection from eviction.
    let keep_place = async {
        while !guest.stays() {
            sleep(STAYS_EVERY).await;
        }
        let _place = connection.work();
        std::future::pending().await
    };
    tokio::select! {
        () = connection::serve_http2(front, (Transport::Http2(stream), parts), client, guest.clone()) => {}
        () = guest.must_go() => {}
        () = keep_place => {}
    }
}

//~ IDLE_LIMIT>IDLE_TIMEOUT END_LIMIT>SHUTDOWN_TIMEOUT STAYS_EVERY>PIN_POLL_INTERVAL one>serve_stream door>limiter guest>permit keep_place>protect_connection _place>_busy front>state
