//! The pages: `/`, `/player.js`, `/player.html`, `/status.json`, `/status-json.xsl`, `/metrics`, `/healthz`.

use std::sync::Arc;

use autoradio_cluster::{raft::RaftHandle, view::ViewHandle};
use autoradio_http::status_json::{IcecastServer, IcecastStatus, icecast_status_json, status};
use autoradio_icy::{
    forwarded::Client,
    route::table::{Page, status_pages},
};
use autoradio_placement::{ClusterView, eligibility, isolation};
use axum::{
    Router,
    extract::{Request, State},
    http::{HeaderName, HeaderValue, StatusCode, header},
    middleware::{self, Next},
    response::{IntoResponse, Response},
    routing::get,
};
use bytes::Bytes;
use prometheus_client::registry::Registry;

use super::{
    PageCache,
    scrape::{self, ByLabel},
    web,
};
use crate::{context::Context, metrics::Metrics};

/// State of the page handlers.
#[derive(Clone)]
pub(super) struct Pages {
    pub(super) view: ViewHandle,
    pub(super) metrics: Arc<Metrics>,
    /// `None` in tests of the pages alone.
    pub(super) raft: Option<RaftHandle>,
    pub(super) stop: tokio_util::sync::CancellationToken,
    pub(super) caches: Caches,
}

impl Pages {
    pub(super) fn of(ctx: &Context) -> Self {
        let Context { view, metrics, raft, stop, .. } = ctx.clone();
        Self {
            view,
            metrics,
            raft: Some(raft),
            stop,
            caches: Caches { by_label: ByLabel::of(ctx), ..Caches::default() },
        }
    }

    /// The text of `/metrics`.
    pub(super) async fn metrics(&self) -> String {
        let view = self.view.now();
        let by_label = self.caches.by_label.text(view.clone()).await;
        let register = |registry: &mut Registry| scrape::register(registry, &view, self.raft.as_ref());
        self.metrics.render(register, &by_label, &Registry::default())
    }
}

/// The caches of the expensive pages.
#[derive(Clone, Default)]
pub(super) struct Caches {
    status: PageCache<Bytes>,
    icecast: PageCache<Arc<IcecastStatus>>,
    by_label: ByLabel,
}

/// The pages of this node.
pub fn router(ctx: Context) -> Router {
    routes(Pages::of(&ctx))
}

pub(super) fn routes(pages: Pages) -> Router {
    let handler = |page| match page {
        Page::Index => get(web::index),
        Page::PlayerScript => get(web::player),
        Page::PlayerFrame => get(web::frame),
        Page::Status => get(status_json),
        Page::IcecastStatus => get(icecast_json),
        Page::Metrics => get(metrics),
        Page::Health => get(healthz),
    };
    status_pages()
        .fold(Router::new(), |router, (path, page)| router.route(path, handler(page)))
        .fallback(not_found)
        .layer(middleware::from_fn(secure))
        .with_state(pages)
}

/// Adds the security and caching headers to every response.
async fn secure(request: Request, next: Next) -> Response {
    let is_framed = request.uri().path() == "/player.html";
    let mut response = next.run(request).await;
    let headers = response.headers_mut();
    if !is_framed {
        headers.insert(header::X_FRAME_OPTIONS, HeaderValue::from_static("DENY"));
    }
    for (name, value) in [
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "no-referrer"),
        (header::CACHE_CONTROL, "no-store"),
        (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    if !headers.contains_key(header::CONTENT_SECURITY_POLICY) {
        headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static("default-src 'none'"));
    }
    response
}

async fn status_json(State(pages): State<Pages>) -> Response {
    let view = pages.view.now();
    let write = move || {
        let mut status = status(&view);
        for mount in &mut status.mounts {
            // Remove the source's address, because this page is public.
            mount.source = None;
        }
        Bytes::from(serde_json::to_vec(&status).expect("plain data always serializes"))
    };
    match pages.caches.status.get(write).await {
        Some(text) => ([(header::CONTENT_TYPE, "application/json")], text).into_response(),
        None => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

async fn metrics(State(pages): State<Pages>) -> Response {
    let text = pages.metrics().await;
    ([(header::CONTENT_TYPE, "application/openmetrics-text; version=1.0.0; charset=utf-8")], text).into_response()
}

/// For load balancers and supervisors: whether this node should get listeners.
async fn healthz(State(pages): State<Pages>) -> Response {
    match unhealthy(&pages, &pages.view.now()) {
        // Streams keep playing on a full disk, so the node is still healthy.
        None if pages.raft.as_ref().is_some_and(|raft| raft.space().full) => {
            (StatusCode::OK, "ok; the disk is full, and changes are refused until there is room\n").into_response()
        }
        None => (StatusCode::OK, "ok\n").into_response(),
        Some(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")).into_response(),
    }
}

fn unhealthy(pages: &Pages, view: &ClusterView) -> Option<String> {
    if pages.stop.is_cancelled() {
        return Some("the node is stopping".to_owned());
    }
    if let Some(fatal) = pages.raft.as_ref().and_then(|raft| raft.status().fatal) {
        return Some(format!("Raft has stopped: {fatal}"));
    }
    if !pages.metrics.life.ready() {
        return Some("the node is starting".to_owned());
    }
    if let Some(own) = view.loads.get(&view.me).filter(|_| isolation::fails_health_check(view)) {
        return Some(format!("this node gets no new listeners: {}", isolation::reason(&own.load.starved)));
    }
    // A node without a majority is healthy while it has audio (invariant 5). A node at its limits is healthy too.
    match eligibility::eligibility(view, view.me) {
        Ok(())
        | Err(
            eligibility::IneligibleReason::ClientsFull
            | eligibility::IneligibleReason::BandwidthFull
            | eligibility::IneligibleReason::Starved,
        ) => None,
        Err(why) => Some(format!("this node gets no new listeners: {why}")),
    }
}

async fn not_found() -> Response {
    (StatusCode::NOT_FOUND, "There is nothing here. The stations of this cluster are listed on /\n").into_response()
}

/// The cluster's totals in Icecast's format. Web players on other sites read this page.
async fn icecast_json(State(pages): State<Pages>, request: Request) -> Response {
    let client = request.extensions().get::<Client>();
    let (scheme, host) = client.map_or(("http", None), |client| (client.scheme(), client.host.as_deref()));
    let (view, started_at) = (pages.view.now(), pages.metrics.life.started_at());
    let settings = view.settings.clone();
    let host = host.or(settings.domain()).unwrap_or("localhost");
    let write = move || {
        let server = IcecastServer {
            admin: "",
            location: "",
            server_id: concat!("autoradio ", env!("CARGO_PKG_VERSION")),
            start_iso8601: &started_at.to_string(),
        };
        Arc::new(icecast_status_json(&view, &server))
    };
    let Some(status) = pages.caches.icecast.get(write).await else {
        return StatusCode::INTERNAL_SERVER_ERROR.into_response();
    };
    let headers = [(header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"), (header::CONTENT_TYPE, "application/json")];
    (headers, status.for_host(scheme, host)).into_response()
}

#[cfg(test)]
#[path = "router_tests.rs"]
mod tests;
