//! Connects the public pages of the route table to their handlers.

use std::sync::Arc;

use autoradio_cluster::{raft::RaftHandle, view::ViewHandle};
use autoradio_http::pages::{self, StatusPages};
use autoradio_icy::route::table::{Page, status_pages};
use axum::{
    Router,
    extract::{Request, State},
    http::{HeaderName, HeaderValue, StatusCode, header},
    middleware::{self, Next},
    response::{IntoResponse, Response},
    routing::get,
};
use prometheus_client::registry::Registry;

use super::{
    scrape::{self, ByLabel},
    web,
};
use crate::{context::Context, metrics::Metrics};

/// Renders this node's metrics.
#[derive(Clone)]
pub(super) struct MetricsPage {
    view: ViewHandle,
    metrics: Arc<Metrics>,
    /// `None` in tests that render the pages without a Raft node.
    raft: Option<RaftHandle>,
    by_label: ByLabel,
}

impl MetricsPage {
    pub(super) fn new(ctx: &Context, by_label: ByLabel) -> Self {
        Self { view: ctx.view.clone(), metrics: ctx.metrics.clone(), raft: Some(ctx.raft.clone()), by_label }
    }

    /// The text of `/metrics`.
    pub(super) async fn text(&self) -> String {
        let view = self.view.now();
        let by_label = self.by_label.text(view.clone()).await;
        let register = |registry: &mut Registry| scrape::register(registry, &view, self.raft.as_ref());
        self.metrics.render(register, &by_label, &Registry::default())
    }
}

/// The pages of this node.
pub fn router(ctx: Context) -> Router {
    let metrics = MetricsPage::new(&ctx, ByLabel::of(&ctx).without_hidden_mounts());
    routes(StatusPages::new(ctx.view, ctx.metrics.life.clone(), Some(ctx.raft), ctx.stop), &metrics)
}

fn routes(status: StatusPages, metrics_page: &MetricsPage) -> Router {
    let handler = |page| match page {
        Page::Index => get(web::index),
        Page::IcecastIndex => get(pages::to_front_page),
        Page::PlayerScript => get(web::player),
        Page::PlayerFrame => get(web::frame),
        Page::Status => get(pages::status_json),
        Page::IcecastStatus => get(pages::icecast_json),
        Page::Metrics => get(metrics).with_state(metrics_page.clone()),
        Page::Health => get(pages::healthz),
    };
    status_pages()
        .fold(Router::new(), |router, (path, page)| router.route(path, handler(page)))
        .fallback(not_found)
        .layer(middleware::from_fn(secure))
        .with_state(status)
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

async fn metrics(State(page): State<MetricsPage>) -> Response {
    let text = page.text().await;
    ([(header::CONTENT_TYPE, "application/openmetrics-text; version=1.0.0; charset=utf-8")], text).into_response()
}

async fn not_found() -> Response {
    (StatusCode::NOT_FOUND, "There is nothing here. The stations of this cluster are listed on /\n").into_response()
}

#[cfg(test)]
#[path = "router_tests.rs"]
mod tests;
