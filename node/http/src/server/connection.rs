//! Reads the requests of one connection or HTTP/2 stream, and dispatches them.

use std::{net::SocketAddr, pin::Pin, sync::Arc, time::Duration};

use autoradio_icy::{
    forwarded::{Client, is_trusted},
    head::{HeadResult, MAX_HEAD_BYTES, RequestHead, parse_head, parse_head_in},
    proxy_protocol::{Preamble, preamble},
    response_heads::{Refuse, refusal},
    route::Route,
};
use autoradio_runtime::{connection_limits::Guest, date};
use bytes::{Buf, BytesMut};
use hyper::http::request::Parts;
use tokio::io::AsyncReadExt;

use super::{
    FrontError,
    dispatch::{self, RawHead},
    hls,
    request::{Request, Served, close_with},
    short_responses,
    state::Front,
    transport::{Transport, http2_head},
};

/// How long a client may take to send its head. Encoders on bad links need a few seconds.
const HEAD_LIMIT: Duration = Duration::from_secs(15);
/// The initial buffer size. Most heads are shorter.
const HEAD_BYTES: usize = 1024;

/// The state of a connection after its request heads have been read.
pub(crate) enum Opened {
    /// The connection is closed.
    Ended,
    /// The connection was closed after an HLS response. The player will soon open another.
    EndedHls,
    /// A handler has taken over the connection.
    Taken(Served),
}

/// Boxed, so that the memory for reading heads is freed while a listener stays connected.
pub(crate) type Opening = Pin<Box<dyn Future<Output = Result<Opened, FrontError>> + Send>>;

/// Serves short responses until the connection closes or a handler takes it over.
pub(crate) fn open(front: Front, stream: Transport, client: Client, guest: Arc<Guest>) -> Opening {
    Box::pin(read_requests(front, stream, client, guest))
}

/// Drives an opened connection until it closes.
pub(crate) async fn finish(from: SocketAddr, opening: Opening) {
    let opened = opening.await;
    let served = match opened {
        Ok(Opened::Taken(served)) => served.await,
        Ok(Opened::Ended | Opened::EndedHls) => Ok(()),
        Err(error) => Err(error),
    };
    if let Err(error) = served {
        tracing::debug!(%from, %error, "connection ended");
    }
}

/// Serves a connection.
pub(crate) async fn serve(front: Front, stream: Transport, client: Box<Client>, guest: Arc<Guest>) {
    finish(client.address, open(front, stream, *client, guest)).await;
}

/// Serves the request of one HTTP/2 stream.
pub(crate) async fn serve_http2(
    front: Front,
    (stream, parts): (Transport, Box<Parts>),
    client: Box<Client>,
    guest: Arc<Guest>,
) {
    finish(client.address, Box::pin(open_http2(front, (stream, parts), *client, guest))).await;
}

async fn open_http2(
    front: Front,
    (mut stream, parts): (Transport, Box<Parts>),
    peer: Client,
    guest: Arc<Guest>,
) -> Result<Opened, FrontError> {
    let mut head = match http2_head::request(&parts, None) {
        Ok(head) => head,
        Err((status, reason)) => return reject_head(&mut stream, status, reason).await.map(|()| Opened::Ended),
    };
    let route = dispatch::route(&front, &mut head, |charset| http2_head::request(&parts, Some(charset)).ok());
    let request = Request::new(front.context(), (stream, &peer, guest), head, BytesMut::new());
    if let Route::Hls(mount, resource) = route {
        return Box::pin(hls::serve(&front, request, mount, resource)).await.map(|()| Opened::EndedHls);
    }
    match dispatch::short_response(&front, &request, &route).await? {
        Some(response) => request.answer(&response).await.map(|()| Opened::Ended),
        None => Ok(Opened::Taken(dispatch::start_handler(front, request, route, RawHead::Http2(parts)))),
    }
}

async fn reject_head(stream: &mut Transport, status: u16, reason: &str) -> Result<(), FrontError> {
    let unsent = stream.start_response(&refusal(&Refuse::Other(status, reason.to_owned()), &date::now(), true))?;
    close_with(stream, &unsent).await
}

async fn read_requests(
    front: Front,
    mut stream: Transport,
    mut peer: Client,
    mut guest: Arc<Guest>,
) -> Result<Opened, FrontError> {
    let (ctx, mut read, mut idle) = (front.context(), BytesMut::new(), None);
    for number in 1..=short_responses::REQUESTS_MAX {
        if number == 2 && !read.is_empty() {
            leave_the_port().await;
        }
        read.reserve(HEAD_BYTES);
        if number > 1
            && read.is_empty()
            && !idle
                .get_or_insert_with(|| short_responses::Idle::new(ctx))
                .another_comes(&mut stream, &mut read)
                .await?
        {
            break;
        }
        // Inside TLS the bytes come from the client, so a PROXY header is not trusted there.
        let is_proxy = number == 1 && !peer.is_secure && is_trusted(&ctx.config.trusted_proxies, peer.address.ip());
        let head = read_head(&mut stream, &mut read, is_proxy.then_some(&mut peer));
        let head = short_responses::within(HEAD_LIMIT, "sending the head", head).await??;
        // Idle connections and port scanners end here without a response.
        let (mut head, body_offset) = match head {
            Head::Whole { head, body_offset } => (head, body_offset),
            Head::Gone => break,
            Head::Bad { status, reason } => {
                reject_head(&mut stream, status, reason).await?;
                break;
            }
        };
        let route = dispatch::route(&front, &mut head, |charset| match parse_head_in(&read, Some(charset)) {
            HeadResult::Head { head, .. } => Some(head),
            HeadResult::Incomplete | HeadResult::Bad { .. } => None,
        });
        let mut request = Request::new(ctx, (stream, &peer, guest), head, read.split_off(body_offset));
        if let Route::Hls(mount, resource) = route {
            return Box::pin(hls::serve(&front, request, mount, resource)).await.map(|()| Opened::EndedHls);
        }
        let Some(response) = dispatch::short_response(&front, &request, &route).await? else {
            return Ok(Opened::Taken(dispatch::start_handler(front.clone(), request, route, RawHead::Http1(read))));
        };
        if number == short_responses::REQUESTS_MAX || !request.is_keep_alive(ctx) {
            request.answer(&response).await?;
            break;
        }
        // Reset the idle time, so that it counts from now and not from the first request.
        drop(request.guest.work());
        request.answer_keep_alive(&response).await?;
        (stream, guest, read) = (request.stream, request.guest, request.rest);
    }
    Ok(Opened::Ended)
}

/// Moves the connection out of the accept loop. A connection starts there and gets a task when it first waits. Any work
/// beyond one plain request would delay all new connections.
async fn leave_the_port() {
    tokio::task::yield_now().await;
}

enum Head {
    Whole { head: RequestHead, body_offset: usize },
    Bad { status: u16, reason: &'static str },
    Gone,
}

/// Reads until `whole` begins with a complete head. If a PROXY header precedes the head, `proxied` becomes the client
/// that it names.
async fn read_head(
    stream: &mut Transport,
    whole: &mut BytesMut,
    mut proxied: Option<&mut Client>,
) -> Result<Head, FrontError> {
    // On a keep-alive connection the head may be buffered already.
    let mut needs_more = whole.is_empty();
    loop {
        if whole.capacity() == whole.len() {
            whole.reserve(MAX_HEAD_BYTES - whole.len().min(MAX_HEAD_BYTES) + 1);
        }
        if std::mem::replace(&mut needs_more, true) && stream.read_buf(whole).await? == 0 {
            return Ok(Head::Gone);
        }
        if let Some(client) = &mut proxied {
            match preamble(whole) {
                Preamble::Incomplete => continue,
                Preamble::Bad => {
                    return Ok(Head::Bad { status: 400, reason: "the PROXY protocol's header is damaged" });
                }
                Preamble::None => {}
                Preamble::Header(len, named) => {
                    whole.advance(len);
                    **client = named.unwrap_or_else(|| client.clone());
                }
            }
            proxied = None;
        }
        // Parsing may have to detect a charset, which is too slow for the accept loop.
        if !whole.is_ascii() || whole.contains(&b'%') {
            leave_the_port().await;
        }
        match parse_head(whole) {
            HeadResult::Incomplete => {}
            HeadResult::Bad { status, reason } => return Ok(Head::Bad { status, reason }),
            HeadResult::Head { head, body_offset } => return Ok(Head::Whole { head, body_offset }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn size_of<A, F>(_: impl Fn(Front, A, Box<Client>, Arc<Guest>) -> F) -> usize {
        std::mem::size_of::<F>()
    }

    /// A node runs 20,000 of these tasks, so the state of sources and pages must be boxed.
    #[test]
    fn a_connections_task_stays_small() {
        let bytes = size_of(serve);
        assert!(bytes < 1_024, "{bytes} bytes");
    }
}

//~ HEAD_LIMIT>HEAD_TIMEOUT Opened>ConnectionOutcome Ended>Closed EndedHls>ClosedAfterHls Taken>TakenOver Opening>OpenFuture leave_the_port>yield_to_accept_loop whole>buffer Whole>Complete Gone>Closed guest>permit front>state a_connections_task_stays_small>connection_task_stays_small
