//! Serves requests with the daemon's router: pages, the HTTP API and the console.
//!
//! A request without a body is passed to the router directly. If the response is small and complete, it is written as
//! a short response and the connection stays open. All other requests and responses are streamed.

mod bodies;
mod messages;
mod shared;
mod streaming;

use std::{
    io,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use autoradio_cluster::view::ViewHandle;
use autoradio_icy::{forwarded::Client, head::RequestHead, response_heads::Response, route::table::HEALTH_PATH};
use axum::{Router, body::Body};
use hyper::{StatusCode, body::Body as _, header::STRICT_TRANSPORT_SECURITY, service::Service};
use hyper_util::service::TowerToHyperService;
use tokio_util::sync::CancellationToken;

use super::{ConnectionError, short_responses::with_timeout};
use crate::{SharedResponse, context::Context};
use messages::SHORT_BODY_BYTES_MAX;
pub(crate) use messages::api_refusal;
use shared::SharedResponses;
pub(crate) use streaming::PageRequest;

/// A request is aborted if neither its body nor its response makes progress for this long.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a health response is cached. A change in health takes far longer than this to reach the cluster view.
const HEALTH_CACHE_TTL: Duration = Duration::from_millis(5);

/// Whether this is a health check, which load balancers send constantly.
pub(crate) fn is_health(head: &RequestHead) -> bool {
    head.method == "GET" && head.path == HEALTH_PATH
}

/// A response from the router.
pub(crate) type PageResponse = axum::response::Response;

/// The result of trying to answer a request with a short response.
pub(crate) enum Prepared {
    /// A complete response, after which the connection may stay open.
    Short(Arc<Response>),
    /// A handler must take over the connection. Holds the router's response if the router was already called.
    Long(Option<Box<PageResponse>>),
}

/// A cached response and the time when it was created.
type CacheEntry = (Instant, Arc<Response>);

/// The daemon's router. Its handlers receive the [`Client`] and the [`RequestHead`] as request extensions.
pub(crate) struct Pages {
    router: TowerToHyperService<Router>,
    view: ViewHandle,
    /// Cancelled when a handover begins.
    handover: CancellationToken,
    /// The latest health responses, without and with TLS.
    health_cache: [Mutex<Option<CacheEntry>>; 2],
    shared: SharedResponses,
}

impl Pages {
    pub(crate) fn new(ctx: &Context, router: Router) -> Self {
        Self {
            router: TowerToHyperService::new(router),
            view: ctx.view.clone(),
            handover: ctx.handover.closed.clone(),
            health_cache: Default::default(),
            shared: SharedResponses::default(),
        }
    }

    /// Answers a request that has no body, from the shared responses if possible.
    pub(crate) async fn prepare(&self, client: &Client, head: &RequestHead) -> Result<Prepared, ConnectionError> {
        if let Some(response) = self.shared.get(client, head, Instant::now()) {
            return Ok(Prepared::Short(response));
        }
        // Boxed, so that a request for a shared response does not allocate the router's future.
        with_timeout(PROGRESS_TIMEOUT, "producing the response", Box::pin(self.render(client, head))).await?
    }

    async fn render(&self, client: &Client, head: &RequestHead) -> Result<Prepared, ConnectionError> {
        // Leave the accept loop, because a handler may need much CPU time.
        tokio::task::yield_now().await;
        let page = self.call_with_head(client, head, Body::empty()).await;
        let is_short = page.body().size_hint().exact().is_some_and(|bytes| bytes <= SHORT_BODY_BYTES_MAX as u64);
        if !is_short || page.status() == StatusCode::SWITCHING_PROTOCOLS {
            return Ok(Prepared::Long(Some(Box::new(page))));
        }
        let sharing = page.extensions().get::<SharedResponse>().copied();
        let response = Arc::new(messages::short_response(page, head).await?);
        if let Some(SharedResponse { max_age }) = sharing {
            self.shared.insert(client, head, response.clone(), Instant::now(), max_age);
        }
        Ok(Prepared::Short(response))
    }

    async fn call_with_head(&self, client: &Client, head: &RequestHead, body: Body) -> PageResponse {
        match messages::request(head, body) {
            Ok(request) => self.call(request, client, head).await,
            Err(error) => messages::problem(StatusCode::BAD_REQUEST, &format!("the request is malformed: {error}")),
        }
    }

    async fn call(&self, mut request: axum::extract::Request, client: &Client, head: &RequestHead) -> PageResponse {
        request.extensions_mut().insert(client.clone());
        request.extensions_mut().insert(head.clone());
        let Ok(mut response) = self.router.call(request).await;
        let hsts_s = self.view.now().settings.hsts_s;
        if client.is_secure
            && hsts_s > 0
            && let Ok(value) = format!("max-age={hsts_s}").parse()
        {
            response.headers_mut().insert(STRICT_TRANSPORT_SECURITY, value);
        }
        response
    }

    /// The health response. Requests that arrive at the same moment share one response.
    pub(crate) async fn health(&self, client: &Client, head: &RequestHead) -> io::Result<Arc<Response>> {
        let cache = &self.health_cache[usize::from(client.is_secure)];
        let cached = || cache.lock().unwrap_or_else(PoisonError::into_inner);
        let fresh = cached().clone().filter(|(made, _)| made.elapsed() < HEALTH_CACHE_TTL);
        if let Some((_, response)) = fresh {
            return Ok(response);
        }
        // Use a fixed request, because other clients get the same response.
        let mut request = hyper::Request::new(Body::empty());
        *request.uri_mut() = hyper::Uri::from_static(HEALTH_PATH);
        let made = Instant::now();
        let check = async { messages::short_response(self.call(request, client, head).await, head).await };
        let response = Arc::new(Box::pin(check).await?);
        *cached() = Some((made, response.clone()));
        Ok(response)
    }
}
