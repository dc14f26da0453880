//! The daemon's router for the HTTP and HTTPS ports: the status pages, the HTTP API, the console and the panels.

use std::sync::Arc;

use autoradio_cluster::{raft::RaftHandle, view::ViewHandle};
use autoradio_http::pages::{self, StatusPages};
use autoradio_icy::{
    forwarded::Client,
    head::RequestHead,
    route::table::{Access, Page, PathPattern, ROUTES, RouteEntry, status_pages},
};
use autoradio_public::Public;
use axum::{
    Extension, Router,
    extract::{Request, State},
    http::{HeaderName, HeaderValue, StatusCode, header},
    middleware::{self, Next},
    response::{IntoResponse, Response},
    routing::get,
};
use prometheus_client::registry::Registry;

use super::{
    console, process_metrics,
    scrape::{self, ByLabel},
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
        self.text_with(&Registry::default()).await
    }

    async fn text_with(&self, foreign: &Registry) -> String {
        let view = self.view.now();
        let by_label = self.by_label.text(view.clone()).await;
        let register = |registry: &mut Registry| scrape::register(registry, &view, self.raft.as_ref());
        self.metrics.render(register, &by_label, foreign)
    }
}

/// All routes that the HTTP server passes to the daemon.
pub fn router(ctx: Context) -> Router {
    let metrics = MetricsPage::new(&ctx, ByLabel::of(&ctx).without_hidden_mounts());
    let all_metrics = MetricsPage::new(&ctx, ByLabel::of(&ctx));
    let admin = ctx.admin();
    let web = autoradio_api::router(admin.clone())
        .merge(autoradio_console::assets())
        .merge(autoradio_console::manual())
        .merge(ctx.public.router())
        .merge(console::with_panels(admin.clone()))
        .route_layer(middleware::from_fn(secure));
    routes(StatusPages::new(ctx.view, ctx.metrics.life.clone(), Some(ctx.raft), ctx.stop), &metrics)
        .route_layer(Extension(ctx.public))
        .route_layer(middleware::from_fn_with_state((admin.clone(), all_metrics), serve_all_metrics))
        .route_layer(middleware::from_fn_with_state(admin, restrict_monitoring))
        .merge(web)
}

/// Requires a login for the monitoring pages if the cluster setting `public-metrics` is false.
async fn restrict_monitoring(State(admin): State<autoradio_admin::Context>, request: Request, next: Next) -> Response {
    let path = request.uri().path();
    let is_monitoring = |route: &RouteEntry| {
        route.access == Access::Monitoring && matches!(route.path, PathPattern::Exact(exact) if exact == path)
    };
    if !admin.view.now().settings.public_metrics && ROUTES.iter().any(is_monitoring) {
        return autoradio_api::require_login(&admin, request, next).await;
    }
    next.run(request).await
}

/// Adds the hidden mounts and the process to `/metrics`, for a token that may see every mount.
async fn serve_all_metrics(
    State((admin, page)): State<(autoradio_admin::Context, MetricsPage)>,
    request: Request,
    next: Next,
) -> Response {
    if request.uri().path() != "/metrics" || !request.headers().contains_key(header::AUTHORIZATION) {
        return next.run(request).await;
    }
    let (mut parts, body) = request.into_parts();
    match autoradio_api::has_token_for_all_mounts(&admin, &mut parts).await {
        Ok(true) => {
            let mut process = Registry::default();
            process_metrics::register(&mut process, &page.metrics.life);
            ([(header::CACHE_CONTROL, "no-store")], open_metrics(page.text_with(&process).await)).into_response()
        }
        Ok(false) => next.run(Request::from_parts(parts, body)).await,
        // Otherwise an expired token would end the alerts for hidden mounts, and nobody would notice.
        Err(refusal) => *refusal,
    }
}

fn routes(status: StatusPages, metrics_page: &MetricsPage) -> Router {
    let handler = |page| match page {
        Page::Index => get(index),
        Page::IcecastIndex => get(pages::to_front_page),
        Page::PlayerScript => get(autoradio_public::player_script),
        Page::PlayerFrame => get(player_frame),
        Page::Status => get(pages::status_json),
        Page::IcecastStatus => get(pages::icecast_json),
        Page::Metrics => get(metrics).with_state(metrics_page.clone()),
        Page::Health => get(pages::healthz),
        Page::AcmeChallenge => get(pages::acme_challenge),
    };
    status_pages()
        .fold(Router::new(), |router, (path, page)| router.route(path, handler(page)))
        .fallback(not_found)
        .layer(middleware::from_fn(secure))
        .with_state(status)
}

/// Adds the security and caching headers that a handler has not set itself.
async fn secure(request: Request, next: Next) -> Response {
    let is_framed = matches!(request.uri().path(), "/player.html" | "/api/schedule.html");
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
        (header::CONTENT_SECURITY_POLICY, "default-src 'none'"),
    ] {
        headers.entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}

async fn index(public: Extension<Public>, client: Extension<Client>, head: Extension<RequestHead>) -> Response {
    public.page(&client, &head)
}

async fn player_frame(public: Extension<Public>, head: Extension<RequestHead>) -> Response {
    public.player_frame(&head)
}

async fn metrics(State(page): State<MetricsPage>) -> Response {
    open_metrics(page.text().await)
}

fn open_metrics(text: String) -> Response {
    ([(header::CONTENT_TYPE, "application/openmetrics-text; version=1.0.0; charset=utf-8")], text).into_response()
}

async fn not_found() -> Response {
    (StatusCode::NOT_FOUND, "There is nothing here. The stations of this cluster are listed on /\n").into_response()
}

#[cfg(test)]
#[path = "router_tests.rs"]
mod tests;
