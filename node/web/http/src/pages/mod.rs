//! The handlers of the public status pages and of the health check. The daemon's router calls them.

mod acme;
mod cache;
mod health;

use std::sync::Arc;

pub use acme::acme_challenge;
use autoradio_cluster::{raft::RaftHandle, view::ViewHandle};
use autoradio_icy::{forwarded::Client, head::RequestHead};
use autoradio_runtime::uptime::Lifecycle;
use axum::{
    extract::{Request, State},
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
pub use cache::PageCache;
pub use health::healthz;
use tokio_util::sync::CancellationToken;

use crate::{panel::rules::icecast_json::IcecastStatus, status_json::status};

/// The state of the page handlers. Clones share the caches.
#[derive(Clone)]
pub struct StatusPages {
    view: ViewHandle,
    life: Lifecycle,
    raft: Option<RaftHandle>,
    stop: CancellationToken,
    status: PageCache<Bytes>,
    icecast: PageCache<Arc<IcecastStatus>>,
}

impl StatusPages {
    /// Creates the state for a node. Without `raft`, the health check ignores the store.
    #[must_use]
    pub fn new(view: ViewHandle, life: Lifecycle, raft: Option<RaftHandle>, stop: CancellationToken) -> Self {
        Self { view, life, raft, stop, status: PageCache::default(), icecast: PageCache::default() }
    }
}

/// Whether no person has asked for the URL: the client is a crawler or a link preview, or fetches it in advance.
#[must_use]
pub fn is_automatic(head: &RequestHead) -> bool {
    let is_prefetch = ["sec-purpose", "purpose", "x-purpose", "x-moz"].iter().any(|name| head.header(name).is_some());
    head.method == "HEAD" || is_prefetch || crate::history::is_robot(head.user_agent())
}

/// Serves `/status.json`.
pub async fn status_json(State(pages): State<StatusPages>) -> Response {
    let view = pages.view.now();
    let write = move || Bytes::from(serde_json::to_vec(&status(&view)).expect("plain data always serializes"));
    match pages.status.get(write).await {
        Some(text) => ([(header::CONTENT_TYPE, "application/json")], text).into_response(),
        None => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

/// Serves `/status-json.xsl`, which widgets on other sites read. `mount=` selects one mount.
pub async fn icecast_json(State(pages): State<StatusPages>, request: Request) -> Response {
    let (extensions, view) = (request.into_parts().0.extensions, pages.view.now());
    let settings = view.settings.clone();
    let Some(status) = pages.icecast.get(move || Arc::new(IcecastStatus::of(&view))).await else {
        return StatusCode::INTERNAL_SERVER_ERROR.into_response();
    };
    let client = extensions.get::<Client>();
    let (scheme, host) = client.map_or(("http", None), |client| (client.scheme(), client.host.as_deref()));
    let host = host.or(settings.domain()).unwrap_or("localhost");
    let mount = extensions.get::<RequestHead>().and_then(|head| head.parameter("mount"));
    let headers = [(header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"), (header::CONTENT_TYPE, "application/json")];
    (headers, status.page(scheme, host, mount)).into_response()
}

/// Redirects a request for one of Icecast's status pages to the front page. Uses 302, because the oldest clients follow
/// no other redirect.
pub async fn to_front_page() -> Response {
    (StatusCode::FOUND, [(header::LOCATION, "/")], "See the front page (/) for the list of stations\n").into_response()
}
