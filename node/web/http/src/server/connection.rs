//! Reads the requests of one connection or HTTP/2 stream, and dispatches them.

use std::{net::SocketAddr, pin::Pin, sync::Arc, time::Duration};

use autoradio_icy::{
    forwarded::{Client, is_trusted},
    head::{HeadResult, MAX_HEAD_BYTES, RequestHead, parse_head, parse_head_with_charset},
    paths::API_PREFIX,
    proxy_protocol::{Preamble, preamble},
    response_heads::{RefusalReason, Response, refusal},
    route::Route,
};
use autoradio_runtime::{connection_limits::ConnectionPermit, date};
use bytes::{Buf, BytesMut};
use hyper::http::request::Parts;
use tokio::io::AsyncReadExt;

use super::{
    ConnectionError, auth, dispatch, hls,
    pages::{Prepared, api_refusal},
    request::{HandlerFuture, Request, close_with},
    short_responses,
    state::ServerState,
    transport::{Transport, http2_head},
};
use crate::context::Context;

/// How long a client may take to send its request head. Encoders on bad links need a few seconds.
const HEAD_TIMEOUT: Duration = Duration::from_secs(15);
/// The initial size of the read buffer. Most request heads are shorter than this.
const HEAD_BYTES: usize = 1024;

/// The state of a connection after its request heads have been read.
pub(crate) enum ConnectionOutcome {
    /// The connection is closed.
    Closed,
    /// The connection was closed after an HLS or now-playing response. The client will soon open another.
    ClosedAfterPoll,
    /// A handler has taken over the connection.
    TakenOver(HandlerFuture),
}

/// The future that reads a connection's request heads. It is boxed, so that its memory is freed while a listener stays
/// connected.
pub(crate) type OpenFuture = Pin<Box<dyn Future<Output = Result<ConnectionOutcome, ConnectionError>> + Send>>;

/// Serves short responses until the connection closes or a handler takes it over.
pub(crate) fn open(state: ServerState, stream: Transport, client: Client, permit: Arc<ConnectionPermit>) -> OpenFuture {
    Box::pin(read_requests(state, stream, client, permit))
}

/// Drives an opened connection until it closes.
pub(crate) async fn finish(from: SocketAddr, opening: OpenFuture) {
    let opened = opening.await;
    let served = match opened {
        Ok(ConnectionOutcome::TakenOver(served)) => served.await,
        Ok(ConnectionOutcome::Closed | ConnectionOutcome::ClosedAfterPoll) => Ok(()),
        Err(error) => Err(error),
    };
    if let Err(error) = served {
        tracing::debug!(%from, %error, "connection ended");
    }
}

/// Serves a connection.
pub(crate) async fn serve(state: ServerState, stream: Transport, client: Box<Client>, permit: Arc<ConnectionPermit>) {
    finish(client.address, open(state, stream, *client, permit)).await;
}

/// Serves the request of one HTTP/2 stream.
pub(crate) async fn serve_http2(
    state: ServerState,
    (stream, parts): (Transport, Box<Parts>),
    client: Box<Client>,
    permit: Arc<ConnectionPermit>,
) {
    finish(client.address, Box::pin(open_http2(state, (stream, parts), *client, permit))).await;
}

async fn open_http2(
    state: ServerState,
    (mut stream, parts): (Transport, Box<Parts>),
    peer: Client,
    permit: Arc<ConnectionPermit>,
) -> Result<ConnectionOutcome, ConnectionError> {
    let mut head = match http2_head::request(&parts, None) {
        Ok(head) => head,
        Err((status, reason)) => {
            let target = parts.uri.path().as_bytes();
            return reject_head(&mut stream, target, status, reason).await.map(|()| ConnectionOutcome::Closed);
        }
    };
    let route = dispatch::route(&state, &peer, &mut head, |charset| http2_head::request(&parts, Some(charset)).ok());
    let request = Request::new(state.context(), (stream, &peer, permit), head, BytesMut::new());
    if let Route::Hls(mount, resource) = route {
        return Box::pin(hls::serve(&state, request, mount, resource))
            .await
            .map(|()| ConnectionOutcome::ClosedAfterPoll);
    }
    match dispatch::short_response(&state, &request, &route).await? {
        Prepared::Short(response) => request.respond(&response).await.map(|()| ConnectionOutcome::Closed),
        Prepared::Long(page) => {
            Ok(ConnectionOutcome::TakenOver(dispatch::start_handler(state, request, route, BytesMut::new(), page)))
        }
    }
}

/// Rejects an invalid head. The start of its `target` selects the format of the error.
async fn reject_head(stream: &mut Transport, target: &[u8], status: u16, reason: &str) -> Result<(), ConnectionError> {
    let response = if target.starts_with(API_PREFIX.as_bytes()) {
        api_refusal(status, reason)
    } else {
        refusal(&RefusalReason::Other(status, reason.to_owned()), &date::now(), true)
    };
    let unsent = stream.start_response(&response)?;
    close_with(stream, &unsent).await
}

/// Rejects the invalid head in `read`, and reports it if it comes from a source.
async fn reject_http1_head(
    ctx: &Context,
    stream: &mut Transport,
    (read, peer): (&[u8], &Client),
    status: u16,
    reason: &'static str,
) -> Result<(), ConnectionError> {
    let target = read.split(|byte| *byte == b' ').nth(1).unwrap_or_default();
    if !target.starts_with(API_PREFIX.as_bytes()) {
        auth::report_bad_head(ctx, read, peer.address.ip(), reason);
    }
    reject_head(stream, target, status, reason).await
}

async fn read_requests(
    state: ServerState,
    mut stream: Transport,
    mut peer: Client,
    mut permit: Arc<ConnectionPermit>,
) -> Result<ConnectionOutcome, ConnectionError> {
    let (ctx, mut read, mut idle) = (state.context(), BytesMut::new(), None);
    let mut idle_timeout = Duration::ZERO;
    for number in 1..=short_responses::REQUESTS_MAX {
        if number == 2 && !read.is_empty() {
            yield_to_accept_loop().await;
        }
        read.reserve(HEAD_BYTES);
        if number > 1
            && read.is_empty()
            && !idle
                .get_or_insert_with(|| short_responses::IdleTimer::new(ctx))
                .next_request_arrives(&mut stream, &mut read, idle_timeout)
                .await?
        {
            break;
        }
        // Accept a PROXY header only on a plain connection from a trusted proxy. Inside TLS, the bytes come from the
        // client.
        let is_proxy = number == 1
            && !peer.is_secure
            && !peer.is_proxied
            && is_trusted(&ctx.config.trusted_proxies, peer.address.ip());
        let head = read_head(&mut stream, &mut read, is_proxy.then_some(&mut peer));
        let head = short_responses::with_timeout(HEAD_TIMEOUT, "receiving the request headers", head).await??;
        // Idle connections and port scanners end here without a response.
        let (mut head, body_offset) = match head {
            Head::Complete { head, body_offset } => (head, body_offset),
            Head::Closed => break,
            Head::Bad { status, reason } => {
                reject_http1_head(ctx, &mut stream, (&read, &peer), status, reason).await?;
                break;
            }
        };
        let route = dispatch::route(&state, &peer, &mut head, |charset| head_in_charset(&read, charset));
        let mut request = Request::new(ctx, (stream, &peer, permit), head, read.split_off(body_offset));
        if let Route::Hls(mount, resource) = route {
            return Box::pin(hls::serve(&state, request, mount, resource))
                .await
                .map(|()| ConnectionOutcome::ClosedAfterPoll);
        }
        let response = match dispatch::short_response(&state, &request, &route).await? {
            Prepared::Short(response) => response,
            Prepared::Long(page) => {
                let handler = dispatch::start_handler(state.clone(), request, route, read, page);
                return Ok(ConnectionOutcome::TakenOver(handler));
            }
        };
        idle_timeout = short_responses::idle_timeout_after(&route);
        if number == short_responses::REQUESTS_MAX || !request.is_keep_alive(ctx) {
            return respond_and_close(request, &response).await;
        }
        // Reset the idle time, so that it counts from now and not from the first request.
        drop(request.permit.begin_request());
        request.respond_keep_alive(&response).await?;
        (stream, permit, read) = (request.stream, request.permit, request.rest);
    }
    Ok(ConnectionOutcome::Closed)
}

fn head_in_charset(read: &[u8], charset: &str) -> Option<RequestHead> {
    match parse_head_with_charset(read, Some(charset)) {
        HeadResult::Head { head, .. } => Some(head),
        HeadResult::Incomplete | HeadResult::Bad { .. } => None,
    }
}

async fn respond_and_close(request: Request, response: &Response) -> Result<ConnectionOutcome, ConnectionError> {
    let is_poll = request.head.path.starts_with("/api/nowplaying");
    request.respond(response).await?;
    Ok(if is_poll { ConnectionOutcome::ClosedAfterPoll } else { ConnectionOutcome::Closed })
}

/// Yields once, which moves the connection into its own task. Until a new connection first waits, it runs inside the
/// accept loop. Doing more than one simple request there would delay all other new connections.
async fn yield_to_accept_loop() {
    tokio::task::yield_now().await;
}

enum Head {
    Complete { head: RequestHead, body_offset: usize },
    Bad { status: u16, reason: &'static str },
    Closed,
}

/// Reads until `buffer` begins with a complete request head. If a PROXY header precedes the head, `proxied` is set to
/// the client that the header names.
async fn read_head(
    stream: &mut Transport,
    buffer: &mut BytesMut,
    mut proxied: Option<&mut Client>,
) -> Result<Head, ConnectionError> {
    // Parse before reading, because a keep-alive connection may have buffered the next head already.
    let mut needs_more = buffer.is_empty();
    loop {
        if buffer.capacity() == buffer.len() {
            buffer.reserve(MAX_HEAD_BYTES - buffer.len().min(MAX_HEAD_BYTES) + 1);
        }
        if std::mem::replace(&mut needs_more, true) && stream.read_buf(buffer).await? == 0 {
            return Ok(Head::Closed);
        }
        if let Some(client) = &mut proxied {
            match preamble(buffer) {
                Preamble::Incomplete => continue,
                Preamble::Bad => {
                    return Ok(Head::Bad { status: 400, reason: "the PROXY protocol's header is malformed" });
                }
                Preamble::None => {}
                Preamble::Header(len, named) => {
                    buffer.advance(len);
                    **client = named.unwrap_or_else(|| client.clone());
                }
            }
            proxied = None;
        }
        // Leave the accept loop first if parsing may have to detect a charset, because detection is slow.
        if !buffer.is_ascii() || buffer.contains(&b'%') {
            yield_to_accept_loop().await;
        }
        match parse_head(buffer) {
            HeadResult::Incomplete => {}
            HeadResult::Bad { status, reason } => return Ok(Head::Bad { status, reason }),
            HeadResult::Head { head, body_offset } => return Ok(Head::Complete { head, body_offset }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn size_of<A, F>(_: impl Fn(ServerState, A, Box<Client>, Arc<ConnectionPermit>) -> F) -> usize {
        std::mem::size_of::<F>()
    }

    /// A node runs 20,000 connection tasks, so the large futures of sources and pages must be boxed.
    #[test]
    fn connection_task_stays_small() {
        let bytes = size_of(serve);
        assert!(bytes < 1_024, "{bytes} bytes");
    }
}
