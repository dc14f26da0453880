//! HTTP/2: each of its streams is served as a connection of HTTP/1.0 would be, with a place of its own.

mod head;
mod stream;

use std::{sync::Arc, time::Duration};

use autoradio_policy::{forwarded::Client, head::MAX_HEAD_BYTES};
use autoradio_process::connection_limits::{ConnectionLimits, Guest, Work};
pub(super) use stream::Stream;
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

use super::{
    FrontError,
    connection::{self, Front},
    transport::Transport,
};

/// Requests at a time on one connection: the least that RFC 9113 advises.
const STREAMS_MAX: u32 = 100;
/// What a client may send ahead, as the kernel holds of a plain source.
const WINDOW_BYTES: u32 = 256 * 1024;
/// What is held for a stream beyond the socket's own buffer: one chunk.
const SEND_BUFFER_BYTES: usize = 64 * 1024;
/// A connection without a request is ended after so long.
const IDLE_LIMIT: Duration = Duration::from_secs(30);

/// Serves a connection until it ends.
pub(super) async fn serve(
    front: Front,
    door: ConnectionLimits,
    transport: Transport,
    client: Box<Client>,
    guest: Arc<Guest>,
) -> Result<(), FrontError> {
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
    loop {
        let is_idle = requests.is_empty();
        tokio::select! {
            biased;
            Some(_ended) = requests.join_next() => {}
            accepted = connection.accept() => {
                let Some((request, mut respond)) = accepted.transpose().map_err(std::io::Error::other)? else { return Ok(()) };
                // Streams that the client has reset count for it no more, and here until their work has ended.
                match guest.work().filter(|work| work.under_way() <= 2 * STREAMS_MAX as usize) {
                    Some(work) => drop(requests.spawn(one(front.clone(), door.clone(), Stream::new(request, respond), client.clone(), work))),
                    None => respond.send_reset(h2::Reason::REFUSED_STREAM),
                }
            }
            () = front.context().handover.closed.cancelled(), if !is_closing => {
                is_closing = true;
                connection.graceful_shutdown();
            }
            () = sleep(IDLE_LIMIT), if is_idle => return Err(idle()),
        }
    }
}

async fn one(front: Front, door: ConnectionLimits, stream: Box<Stream>, client: Box<Client>, _connection: Work) {
    let _request = front.context().handover.request();
    let Ok(guest) = door.enter(Some(client.address.ip())).await.map(Arc::new) else { return };
    tokio::select! {
        () = connection::serve(front, Transport::Http2(stream), client, guest.clone()) => {}
        () = guest.must_go() => {}
    }
}
