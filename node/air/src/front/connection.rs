//! One connection: its head is read, and decides whose it is.

use std::{
    net::SocketAddr,
    pin::Pin,
    sync::{Arc, Mutex},
    time::Duration,
};

use autoradio_machine::{Mount, MountName, NodeId};
use autoradio_policy::{
    ClusterView, alias,
    answer::{Refuse, options, poke, refusal},
    forwarded::{Client, is_trusted},
    head::{HeadResult, MAX_HEAD_BYTES, RequestHead, parse_head, parse_head_in},
    proxy_protocol::{Preamble, preamble},
    route::Route,
    sent_away::SentAway,
};
use autoradio_process::connection_limits::{Fair, Guest, Seldom};
use bytes::{Buf, BytesMut};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::timeout,
};

use super::{
    FrontError,
    auth::{Auth, Sender},
    date, hls, icecast_login, listener, metadata, numbered, pages, playlist,
    redirect::{self, Redirects},
    source,
    transport::Transport,
};
use crate::{context::Context, origin::Claims, report::Visit};

/// How long a client may take over its head; encoders on bad lines take a few seconds.
const HEAD_LIMIT: Duration = Duration::from_secs(15);
/// How long a short answer may take to be taken.
const ANSWER_LIMIT: Duration = Duration::from_secs(10);
/// A mount or source that is not known here may have come a moment ago to another node: how long that is waited for.
const CATCH_UP_LIMIT: Duration = Duration::from_secs(1);

/// What all connections share. Cheap to clone.
#[derive(Clone)]
pub(super) struct Front {
    inner: Arc<Inner>,
}

struct Inner {
    claims: Claims,
    auth: Auth,
    pages: axum::Router,
    full: Seldom,
    titles: metadata::Pending,
    redirects: Redirects,
    sent_away: Mutex<SentAway>,
}

impl Front {
    pub(super) fn new(claims: Claims, pages: axum::Router, redirects: Redirects) -> Self {
        let context = claims.context();
        let auth = Auth::start(context);
        Self {
            inner: Arc::new(Inner {
                claims,
                auth,
                pages,
                full: Seldom::default(),
                titles: metadata::Pending::default(),
                redirects,
                sent_away: Mutex::default(),
            }),
        }
    }

    pub(super) fn context(&self) -> &Context {
        self.inner.claims.context()
    }

    /// What makes this node a mount's origin.
    pub(super) fn claims(&self) -> &Claims {
        &self.inner.claims
    }

    pub(super) fn pages(&self) -> &axum::Router {
        &self.inner.pages
    }

    /// Titles that wait for their sources.
    pub(super) fn titles(&self) -> &metadata::Pending {
        &self.inner.titles
    }

    /// What it has for when proxying is off.
    pub(super) fn redirects(&self) -> &Redirects {
        &self.inner.redirects
    }

    /// The places for listeners.
    pub(super) fn listeners(&self) -> &Fair {
        &self.context().listener_places
    }

    /// The view with those listeners that were sent to other nodes and are not in their reports yet.
    pub(super) fn foreseen(&self, view: &ClusterView) -> ClusterView {
        self.inner.sent_away.lock().expect("nothing panics while it holds the count").foreseen(view)
    }

    /// A listener was sent to another node.
    pub(super) fn sent_to(&self, view: &ClusterView, node: NodeId, mount: &MountName) {
        self.inner.sent_away.lock().expect("nothing panics while it holds the count").note(view, node, mount);
    }

    /// When it was told last that there is no place.
    pub(super) fn full(&self) -> &Seldom {
        &self.inner.full
    }

    /// A mount's settings, if there is such a mount.
    pub(super) async fn mount(&self, name: &MountName) -> Option<Arc<Mount>> {
        let known = || self.context().raft.catalog().mounts.get(name).cloned();
        if let Some(mount) = known() {
            return Some(mount);
        }
        self.catch_up().await;
        known()
    }

    /// Waits until this node knows what any node knew now; without a majority its own knowledge must do.
    pub(super) async fn catch_up(&self) {
        let _caught_up = timeout(CATCH_UP_LIMIT, self.context().raft.barrier()).await;
    }

    /// Who may send to the mount by these credentials; else what to answer.
    pub(super) async fn authorized(
        &self,
        name: &MountName,
        mount: &Mount,
        request: &Request,
    ) -> Result<Sender, Refuse> {
        let (user, password) = request.head.basic_auth().ok_or(Refuse::Unauthorized)?;
        let sender = self.inner.auth.check(name, mount, (&user, &password), request.from.ip()).await?;
        sender.ok_or(Refuse::Unauthorized)
    }

    /// Whether this is the mount's password; else what to answer.
    pub(super) async fn password_right(
        &self,
        name: &MountName,
        mount: &Mount,
        password: &str,
        from: SocketAddr,
    ) -> Result<(), Refuse> {
        let right = self.inner.auth.check_password(name, mount, password, from.ip()).await?;
        right.then_some(()).ok_or(Refuse::Unauthorized)
    }
}

/// A request and its connection.
pub(super) struct Request {
    pub(super) stream: Transport,
    /// The client's address, also behind a trusted proxy.
    pub(super) from: SocketAddr,
    pub(super) client: Client,
    /// Its place, from which it has to go while it neither listens nor sends.
    pub(super) guest: Arc<Guest>,
    pub(super) head: RequestHead,
    /// What was read beyond the head.
    pub(super) rest: BytesMut,
    pub(super) visit: Visit,
}

impl Request {
    /// Writes a whole short answer and ends the connection.
    pub(super) async fn answer(mut self, bytes: &[u8]) -> Result<(), FrontError> {
        self.visit.answered_with(bytes);
        answer(&mut self.stream, bytes).await
    }

    /// Refuses.
    pub(super) async fn refuse(self, refuse: &Refuse) -> Result<(), FrontError> {
        let with_body = self.head.method != "HEAD";
        self.answer(&refusal(refuse, &date::now(), with_body)).await
    }
}

/// Writes a whole short answer and ends the connection.
pub(super) async fn answer(stream: &mut Transport, bytes: &[u8]) -> Result<(), FrontError> {
    let written = async {
        stream.write_all(bytes).await?;
        stream.shutdown().await?;
        // Closing with unread bytes resets the connection, and the client may never see the answer. What a source
        // sends without waiting is read over for a moment.
        // Not in the future itself, which is as large as the largest thing that any connection may do.
        let mut over = vec![0; 1024];
        for _ in 0..64 {
            if stream.read(&mut over).await? == 0 {
                break;
            }
        }
        Ok::<(), std::io::Error>(())
    };
    timeout(ANSWER_LIMIT, written)
        .await
        .map_err(|_| FrontError::Slow { what: "taking the answer" })?
        .map_err(Into::into)
}

/// Serves a connection.
pub(super) async fn serve(front: Front, mut stream: Transport, mut client: Box<Client>, guest: Arc<Guest>) {
    let from = client.address;
    // Within TLS it is the client who speaks, not the proxy.
    let proxied =
        (!client.is_secure && is_trusted(&front.context().config.trusted_proxies, from.ip())).then_some(&mut *client);
    let served = match timeout(HEAD_LIMIT, read_head(&mut stream, proxied)).await {
        // Idle ones end here without a word, as do port scanners.
        Err(_) => Err(FrontError::Slow { what: "sending the head" }),
        Ok(Err(error)) => Err(error),
        Ok(Ok(Head::Gone)) => return,
        Ok(Ok(Head::Bad { status, reason })) => {
            let bytes = refusal(&Refuse::Other(status, reason.to_owned()), &date::now(), true);
            Box::pin(answer(&mut stream, &bytes)).await
        }
        Ok(Ok(Head::Whole { head, whole, body_offset })) => {
            dispatch(front, stream, (*client, guest), *head, whole, body_offset).await
        }
    };
    if let Err(error) = served {
        tracing::debug!(%from, %error, "connection ended");
    }
}

enum Head {
    Whole { head: Box<RequestHead>, whole: BytesMut, body_offset: usize },
    Bad { status: u16, reason: &'static str },
    Gone,
}

/// `proxied` becomes the client that a trusted proxy names before the head, if it does.
async fn read_head(stream: &mut Transport, mut proxied: Option<&mut Client>) -> Result<Head, FrontError> {
    let mut whole = BytesMut::with_capacity(1024);
    loop {
        if whole.capacity() == whole.len() {
            whole.reserve(MAX_HEAD_BYTES - whole.len().min(MAX_HEAD_BYTES) + 1);
        }
        if stream.read_buf(&mut whole).await? == 0 {
            return Ok(Head::Gone);
        }
        if let Some(client) = &mut proxied {
            match preamble(&whole) {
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
        match parse_head(&whole) {
            HeadResult::Incomplete => {}
            HeadResult::Bad { status, reason } => return Ok(Head::Bad { status, reason }),
            HeadResult::Head { head, body_offset } => {
                return Ok(Head::Whole { head: Box::new(head), whole, body_offset });
            }
        }
    }
}

/// A request while it is served.
pub(super) type Served = Pin<Box<dyn Future<Output = Result<(), FrontError>> + Send>>;

/// What a request is for. That of a source, or with a title, is read once more where its mount has a charset.
fn route(front: &Front, head: &mut RequestHead, bytes: &[u8]) -> Route {
    let catalog = front.context().raft.catalog();
    let route = alias::resolve(&catalog, head);
    if let Route::Source { mount, .. } | Route::Metadata { mount, .. } = &route
        && let Some(charset) = catalog.mounts.get(mount).and_then(|mount| mount.charset.as_deref())
        && let HeadResult::Head { head: again, .. } = parse_head_in(bytes, Some(charset))
    {
        *head = again;
        return alias::resolve(&catalog, head);
    }
    route
}

/// Whose the connection is. Boxed, each, and nothing else is kept: a listener's task must not be as large as a source's.
fn dispatch(
    front: Front,
    stream: Transport,
    (client, guest): (Client, Arc<Guest>),
    mut head: RequestHead,
    mut whole: BytesMut,
    body_offset: usize,
) -> Served {
    let route = route(&front, &mut head, &whole);
    let client = client.with_head(&head, &front.context().config.trusted_proxies);
    let visit = Visit::begin(&front.context().reporter, client.address.ip(), &head);
    if route == Route::Http {
        return Box::pin(async move { pages::serve(&front, stream, whole.freeze(), (client, head), visit).await });
    }
    let rest = whole.split_off(body_offset);
    let request = Request { stream, from: client.address, client, guest, head, rest, visit };
    match route {
        Route::Source { mount, passthrough: false } if redirect::applies(&front, &request) => {
            Box::pin(redirect::source(front, request, mount))
        }
        Route::Listen { mount, head_only, passthrough: false } if redirect::applies(&front, &request) => {
            Box::pin(redirect::listener(front, request, mount, head_only))
        }
        Route::IcecastLogin => Box::pin(icecast_login::serve(front, request)),
        Route::Source { mount, .. } => Box::pin(source::serve(front, request, mount)),
        Route::Listen { mount, head_only, passthrough } => {
            Box::pin(listener::serve(front, request, mount, head_only, passthrough))
        }
        Route::Playlist { mount, kind, head_only } => {
            Box::pin(async move { playlist::serve(&front, request, &mount, kind, !head_only).await })
        }
        Route::Numbered(mount) => Box::pin(numbered::serve(front, request, mount)),
        Route::Hls(mount, resource) => Box::pin(hls::serve(front, request, mount, resource)),
        Route::Metadata { mount, title, password } => {
            Box::pin(async move { metadata::serve(&front, request, &mount, title, password.as_deref()).await })
        }
        Route::Options => Box::pin(async move { request.answer(&options(&date::now())).await }),
        Route::Poke => Box::pin(async move { request.answer(&poke(&date::now())).await }),
        Route::Bad { status, reason } => Box::pin(async move { request.refuse(&Refuse::Other(status, reason)).await }),
        Route::Http => unreachable!("handled above"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn size_of<A, F>(_: impl Fn(Front, A, Box<Client>, Arc<Guest>) -> F) -> usize {
        std::mem::size_of::<F>()
    }

    /// 20,000 of these are on one node: what a source or a page needs must be boxed.
    #[test]
    fn a_connections_task_stays_small() {
        let bytes = size_of(serve);
        assert!(bytes < 1_024, "{bytes} bytes");
    }
}
