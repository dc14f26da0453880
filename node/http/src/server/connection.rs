//! Reads the requests of one connection, routes them and calls their handlers.

use std::{
    net::SocketAddr,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use autoradio_events::Visit;
use autoradio_icy::{
    forwarded::{Client, is_trusted},
    head::{HeadResult, MAX_HEAD_BYTES, RequestHead, parse_head, parse_head_in},
    proxy_protocol::{Preamble, preamble},
    response_heads::{Refuse, options, poke, refusal},
};
use autoradio_machine::{Mount, MountName, NodeId};
use autoradio_placement::ClusterView;
use autoradio_runtime::connection_limits::{Guest, Seldom};
use bytes::{Buf, BytesMut};
use tokio::io::AsyncReadExt;

use super::{
    FrontError, date, icecast_login, listener, metadata, numbered_stream, pages, short_responses, source,
    transport::Transport,
};
use crate::{
    alias,
    context::Context,
    hls::handler as hls,
    redirect::{self, Redirects, recent::SentAway},
    route::Route,
};

/// How long a client may take to send its head. Encoders on bad links need a few seconds.
const HEAD_LIMIT: Duration = Duration::from_secs(15);
/// The initial buffer size. Most heads are shorter.
const HEAD_BYTES: usize = 1024;

/// The state that all connections share. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Front {
    inner: Arc<Inner>,
}

struct Inner {
    context: Context,
    pages: axum::Router,
    health: pages::Health,
    fanout: listener::Fanout,
    reconnects: Mutex<listener::Reconnects>,
    full: Seldom,
    redirects: Redirects,
    sent_away: Mutex<SentAway>,
}

impl Front {
    pub(crate) fn new(context: &Context, pages: axum::Router, redirects: Redirects) -> Self {
        Self {
            inner: Arc::new(Inner {
                context: context.clone(),
                pages,
                health: pages::Health::default(),
                fanout: listener::Fanout::default(),
                reconnects: Mutex::default(),
                full: Seldom::default(),
                redirects,
                sent_away: Mutex::default(),
            }),
        }
    }

    pub(crate) fn context(&self) -> &Context {
        &self.inner.context
    }

    pub(crate) fn pages(&self) -> &axum::Router {
        &self.inner.pages
    }

    pub(crate) fn health(&self) -> &pages::Health {
        &self.inner.health
    }

    /// The state for redirects to Icecast, used when proxying is off.
    pub(crate) fn redirects(&self) -> &Redirects {
        &self.inner.redirects
    }

    /// The loops that write to listeners.
    pub(crate) fn fanout(&self) -> &listener::Fanout {
        &self.inner.fanout
    }

    /// Recently disconnected players that will reconnect with a decoder for the old format.
    pub(crate) fn reconnects(&self) -> MutexGuard<'_, listener::Reconnects> {
        self.inner.reconnects.lock().expect("no thread panics while it holds this lock")
    }

    /// The view, plus the listeners that were redirected to other nodes and are not in their load reports yet.
    pub(crate) fn foreseen(&self, view: &Arc<ClusterView>) -> Arc<ClusterView> {
        self.inner.sent_away.lock().expect("no thread panics while it holds this lock").foreseen(view)
    }

    /// Records that a listener was redirected to `node`.
    pub(crate) fn sent_to(&self, view: &ClusterView, node: NodeId, mount: &MountName) {
        self.inner.sent_away.lock().expect("no thread panics while it holds this lock").note(view, node, mount);
    }

    /// Throttles the warning that the connection limit is reached.
    pub(crate) fn full(&self) -> &Seldom {
        &self.inner.full
    }

    /// A mount's settings, or `None` if the mount does not exist.
    pub(crate) async fn mount(&self, name: &MountName) -> Option<Arc<Mount>> {
        self.context().claims.context().find_mount(name).await
    }

    /// Waits until this node has applied every committed write. Without a majority, the local state has to do.
    pub(crate) async fn catch_up(&self) {
        self.context().claims.context().catch_up().await;
    }
}

/// A request and its connection.
pub(crate) struct Request {
    pub(crate) stream: Transport,
    /// The client's address, also behind a trusted proxy.
    pub(crate) from: SocketAddr,
    pub(crate) client: Client,
    /// The connection's permit. The limiter can evict it until it becomes a listener or a source.
    pub(crate) guest: Arc<Guest>,
    pub(crate) head: RequestHead,
    /// The bytes that were read after the head.
    pub(crate) rest: BytesMut,
    pub(crate) visit: Visit,
}

impl Request {
    /// Writes a complete response and closes the connection.
    pub(crate) async fn answer(self, bytes: &[u8]) -> Result<(), FrontError> {
        self.answer_with_body(bytes, &[]).await
    }

    /// Like `answer`, with a separate body, so that a shared buffer need not be copied.
    pub(crate) async fn answer_with_body(mut self, head: &[u8], body: &[u8]) -> Result<(), FrontError> {
        self.visit.answered_with(head, body.len());
        let may_send_more = !short_responses::is_whole(&self.head) || !self.rest.is_empty();
        short_responses::write_last(&mut self.stream, head, body, may_send_more).await
    }

    /// Sends an error response and closes the connection.
    pub(crate) async fn refuse(self, refuse: &Refuse) -> Result<(), FrontError> {
        let with_body = self.head.method != "HEAD";
        self.answer(&refusal(refuse, &date::now(), with_body)).await
    }
}

/// Writes a complete response to a client that may still be sending, and closes the connection.
pub(crate) async fn answer(stream: &mut Transport, bytes: &[u8]) -> Result<(), FrontError> {
    short_responses::write_last(stream, bytes, &[], true).await
}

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
                let bytes = refusal(&Refuse::Other(status, reason.to_owned()), &date::now(), true);
                answer(&mut stream, &bytes).await?;
                break;
            }
        };
        let route = route(&front, &mut head, &read);
        let client = peer.clone().with_head(&head, &ctx.config.trusted_proxies);
        let visit = Visit::begin(&ctx.reporter, client.address.ip(), &head);
        let rest = read.split_off(body_offset);
        let mut request = Request { stream, from: client.address, client, guest, head, rest, visit };
        if let Route::Hls(mount, resource) = route {
            return Box::pin(hls::serve(&front, request, mount, resource)).await.map(|()| Opened::EndedHls);
        }
        let Some(answer) = short_responses::answer(&front, &request, &route).await? else {
            return Ok(Opened::Taken(dispatch(front.clone(), request, route, read)));
        };
        if number == short_responses::REQUESTS_MAX || !short_responses::is_kept(ctx, &request) {
            request.answer(&answer).await?;
            break;
        }
        // Reset the idle time, so that it counts from now and not from the first request.
        drop(request.guest.work());
        short_responses::write_kept(&mut request, answer).await?;
        (stream, guest, read) = (request.stream, request.guest, request.rest);
    }
    Ok(Opened::Ended)
}

/// Moves the connection out of the accept loop. A connection starts there and gets a task when it first waits. Any work
/// beyond
/// one plain request would delay all new connections.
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

/// The future of a running handler.
pub(crate) type Served = Pin<Box<dyn Future<Output = Result<(), FrontError>> + Send>>;

/// Routes a request. The head of a source or of a title update is parsed again if its mount has a charset.
fn route(front: &Front, head: &mut RequestHead, bytes: &[u8]) -> Route {
    let raft = &front.context().raft;
    let route = raft.with_catalog(|catalog| alias::resolve(catalog, head));
    if let Route::Source { mount, .. } | Route::Metadata { mount, .. } = &route
        && let catalog = raft.catalog()
        && let Some(charset) = catalog.mounts.get(mount).and_then(|mount| mount.charset.as_deref())
        && let HeadResult::Head { head: again, .. } = parse_head_in(bytes, Some(charset))
    {
        *head = again;
        return alias::resolve(&catalog, head);
    }
    route
}

/// Starts the route's handler. Each future is boxed separately, so that a listener's task is not as large as a
/// source's.
fn dispatch(front: Front, request: Request, route: Route, mut head_bytes: BytesMut) -> Served {
    let is_retired = |mount| {
        let ctx = front.context();
        let sending = ctx.transcoders.sender(&ctx.config.http_listen, mount, &request.head, request.from.ip());
        sending.is_some_and(|sending| sending.is_retired())
    };
    match route {
        Route::Source { ref mount, .. } if is_retired(mount) => {
            Box::pin(async move { super::retired_output::discard(front.context(), request).await })
        }
        Route::Source { mount, passthrough: false } if redirect::applies(&front, &request) => {
            Box::pin(redirect::source(front, request, mount))
        }
        Route::IcecastLogin => Box::pin(icecast_login::serve(front, request)),
        Route::Source { mount, .. } => Box::pin(source::serve(front, request, mount)),
        Route::Listen { mount, head_only, passthrough } => {
            Box::pin(listener::serve(front, request, mount, head_only, passthrough))
        }
        Route::Numbered(mount) => Box::pin(numbered_stream::serve(front, request, mount)),
        Route::Metadata { mount, title, password } => {
            Box::pin(async move { metadata::serve(&front, request, &mount, title, password.as_deref()).await })
        }
        Route::Options => Box::pin(async move { request.answer(&options(&date::now())).await }),
        Route::Poke => Box::pin(async move { request.answer(&poke(&date::now())).await }),
        Route::Bad { status, reason } => Box::pin(async move { request.refuse(&Refuse::Other(status, reason)).await }),
        Route::Http => {
            let Request { stream, client, head, rest, visit, .. } = request;
            head_bytes.unsplit(rest);
            Box::pin(async move { pages::serve(&front, stream, head_bytes.freeze(), (client, head), visit).await })
        }
        Route::Playlist { .. } | Route::Hls(..) => unreachable!("playlists and HLS are answered before dispatch"),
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
