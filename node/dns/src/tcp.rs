//! DNS over TCP, with one task per connection. If one read returns several queries, all their responses are sent in one
//! write (RFC 7766 §6.2.1).

use std::{io, pin::pin, sync::Arc, time::Duration};

use autoradio_runtime::accept_errors::AcceptErrorHandler;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    time::{Instant, sleep},
};

use crate::{handler::Zone, responder::Responder, server::Server};

/// Maximum size of a query, including its length prefix.
const REQUEST_BYTES_MAX: usize = 2 + 4_096;
/// How long a client may take to send a query and read the response.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum lifetime of a connection, even a busy one.
const LIFETIME_MAX: Duration = Duration::from_secs(120);

/// Accepts connections until the server stops.
pub(super) async fn serve<Z: Zone>(server: Arc<Server<Z>>, listener: TcpListener) -> io::Result<()> {
    let mut accepting = AcceptErrorHandler::new("resolvers");
    while let Some(accepted) = server.stop.run_until_cancelled(listener.accept()).await {
        match accepted.map(|(stream, from)| (stream, server.connections.acquire(from.ip().to_canonical()))) {
            // Keep the listener: if file descriptors have run out, opening a new listener would fail too.
            Err(error) => accepting.on_error(&error).await,
            Ok((_, Err(_))) => drop(server.metrics.dropped_total.inc()),
            Ok((stream, Ok(permit))) => {
                let (stop, responder) = (server.stop.child_token(), Responder::new(server.clone()));
                server.tasks.spawn(async move {
                    stop.run_until_cancelled(serve_connection(stream, responder)).await;
                    drop(permit);
                });
            }
        }
    }
    Ok(())
}

/// Serves a connection. Returns without logging when the client disconnects, times out or sends something other than a
/// query.
async fn serve_connection<Z: Zone>(mut stream: TcpStream, mut responder: Responder<Z>) -> Option<()> {
    stream.set_nodelay(true).ok()?;
    let (mut requests, mut responses) = (Vec::with_capacity(REQUEST_BYTES_MAX), Vec::new());
    let (end, mut deadline) = (Instant::now() + LIFETIME_MAX, pin!(sleep(IDLE_TIMEOUT)));
    loop {
        tokio::select! {
            biased;
            () = &mut deadline => return None,
            done = exchange(&mut stream, &mut responder, &mut requests, &mut responses) => done?,
        }
        deadline.as_mut().reset(end.min(Instant::now() + IDLE_TIMEOUT));
    }
}

/// Reads until at least one query is complete, then responds to all complete queries.
async fn exchange<Z: Zone>(
    stream: &mut TcpStream,
    responder: &mut Responder<Z>,
    requests: &mut Vec<u8>,
    responses: &mut Vec<u8>,
) -> Option<()> {
    while split_message(requests).is_none() {
        if requests.len() >= REQUEST_BYTES_MAX || stream.read_buf(requests).await.ok()? == 0 {
            return None;
        }
    }
    responses.clear();
    let mut rest = requests.as_slice();
    while let Some((request, after)) = split_message(rest) {
        let at = responses.len();
        responses.extend_from_slice(&[0; 2]);
        responder.over_tcp(request, responses).then_some(())?;
        let length = u16::try_from(responses.len() - at - 2).ok()?;
        responses[at..at + 2].copy_from_slice(&length.to_be_bytes());
        rest = after;
        // One read can hold over a hundred queries. Yield, because this runtime also serves audio.
        tokio::task::coop::consume_budget().await;
    }
    requests.drain(..requests.len() - rest.len());
    stream.write_all(responses).await.ok()
}

/// Splits off the first message, if it is complete.
fn split_message(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    rest.split_at_checked(u16::from_be_bytes(*length).into())
}
