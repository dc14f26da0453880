//! Serves pages with the daemon's router.

use std::{
    convert::Infallible,
    io::{self, Cursor},
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use autoradio_cluster::view::ViewHandle;
use autoradio_events::RequestRecord;
use autoradio_icy::{forwarded::Client, head::RequestHead, response_heads::Response, route::table::HEALTH_PATH};
use autoradio_runtime::date;
use axum::{Router, body::to_bytes};
use bytes::Bytes;
use hyper::{
    HeaderMap, Method, Uri,
    body::{Body, Incoming},
    header::{CONTENT_LENGTH, DATE, HeaderValue, STRICT_TRANSPORT_SECURITY},
    http::request::Parts,
    server::conn::http1,
    service::{Service, service_fn},
};
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    service::TowerToHyperService,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, join, split},
    time::timeout,
};

use super::{ConnectionError, transport::Transport};
use crate::context::Context;

/// The time allowed for producing a page and sending it.
const PAGE_TIMEOUT: Duration = Duration::from_secs(30);
/// hyper's timeout for reading the request head. The head is already buffered when hyper gets the connection.
const HEAD_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a health response is cached. A change in health takes far longer than this to reach the cluster view.
const HEALTH_CACHE_TTL: Duration = Duration::from_millis(5);
/// The maximum size of the health page, which is a single sentence.
const HEALTH_BYTES_MAX: usize = 16 * 1024;

/// Whether this is a health check, which load balancers send constantly.
pub(crate) fn is_health(head: &RequestHead) -> bool {
    head.method == "GET" && head.path == HEALTH_PATH
}

/// A cached response and the time when it was created.
type CacheEntry = (Instant, Arc<Response>);

/// The daemon's router. Its handlers receive the [`Client`] and the [`RequestHead`] as request extensions.
pub(crate) struct Pages {
    router: TowerToHyperService<Router>,
    view: ViewHandle,
    /// The latest health responses, without and with TLS.
    health_cache: [Mutex<Option<CacheEntry>>; 2],
}

impl Pages {
    pub(crate) fn new(ctx: &Context, router: Router) -> Self {
        Self { router: TowerToHyperService::new(router), view: ctx.view.clone(), health_cache: Default::default() }
    }

    /// Serves one page with hyper. `read` holds the bytes that were already read, starting with the head.
    pub(crate) async fn serve_http1(
        &self,
        stream: Transport,
        read: Bytes,
        (client, head): (Client, RequestHead),
        visit: RequestRecord,
    ) -> Result<(), ConnectionError> {
        let (from, to) = split(stream);
        let io = TokioIo::new(join(Cursor::new(read).chain(from), to));
        let mut builder = http1::Builder::new();
        // Keep-alive is off, because the next request may be for a stream, which hyper cannot serve.
        // A client that closed only its sending side still gets its page.
        builder.keep_alive(false).half_close(true).timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT);
        let (client, head, visit) = (&client, &head, &Mutex::new(visit));
        let service = service_fn(|request: hyper::Request<Incoming>| async move {
            let response = self.call(request.map(axum::body::Body::new), client, head).await;
            let (status, bytes) = (response.status().as_u16(), response.body().size_hint().lower());
            visit.lock().expect("no thread panics while it holds this lock").record_response(status, bytes);
            Ok::<_, Infallible>(response)
        });
        let served = timeout(PAGE_TIMEOUT, builder.serve_connection(io, service)).await.map_err(|_| timed_out())?;
        Ok(served.map_err(io::Error::other)?)
    }

    /// Serves one page on an HTTP/2 stream. No page reads a request body, so the router gets an empty one.
    pub(crate) async fn serve_http2(
        &self,
        stream: Transport,
        mut parts: Parts,
        (client, head): (Client, RequestHead),
        mut visit: RequestRecord,
    ) -> Result<(), ConnectionError> {
        let Transport::Http2(mut stream) = stream else { return Err(io::Error::other("not an HTTP/2 stream").into()) };
        let is_head = parts.method == Method::HEAD;
        // Convert the request to HTTP/1's form, so that handlers see a URI without a host, and a `Host` header.
        if let Some(authority) = parts.uri.authority() {
            parts.headers.insert(hyper::header::HOST, authority.as_str().parse().map_err(io::Error::other)?);
        }
        parts.uri = parts.uri.path_and_query().cloned().map(Uri::from).unwrap_or_default();
        let served = async {
            let request = hyper::Request::from_parts(parts, axum::body::Body::empty());
            let (mut response, body) = self.call(request, &client, &head).await.into_parts();
            visit.record_response(response.status.as_u16(), body.size_hint().lower());
            let body = to_bytes(body, usize::MAX).await.map_err(io::Error::other)?;
            response.headers.entry(DATE).or_insert(HeaderValue::from_str(&date::now()).map_err(io::Error::other)?);
            if !body.is_empty() {
                response.headers.entry(CONTENT_LENGTH).or_insert(body.len().into());
            }
            stream.send_head(hyper::Response::from_parts(response, ()))?;
            if !is_head {
                stream.write_all(&body).await?;
            }
            stream.shutdown().await
        };
        Ok(timeout(PAGE_TIMEOUT, served).await.map_err(|_| timed_out())??)
    }

    async fn call(
        &self,
        mut request: axum::extract::Request,
        client: &Client,
        head: &RequestHead,
    ) -> axum::response::Response {
        request.extensions_mut().insert(client.clone());
        request.extensions_mut().insert(head.clone());
        let Ok(mut response) = self.router.call(request).await;
        self.add_hsts(client, response.headers_mut());
        response
    }

    fn add_hsts(&self, client: &Client, headers: &mut HeaderMap) {
        let hsts_s = self.view.now().settings.hsts_s;
        if client.is_secure
            && hsts_s > 0
            && let Ok(value) = format!("max-age={hsts_s}").parse()
        {
            headers.insert(STRICT_TRANSPORT_SECURITY, value);
        }
    }

    /// The health response. Requests that arrive at the same moment share one response.
    pub(crate) async fn health(&self, client: &Client) -> Result<Arc<Response>, ConnectionError> {
        let cache = &self.health_cache[usize::from(client.is_secure)];
        let cached = || cache.lock().expect("no thread panics while it holds this lock");
        let fresh = cached().clone().filter(|(made, _)| made.elapsed() < HEALTH_CACHE_TTL);
        if let Some((_, response)) = fresh {
            return Ok(response);
        }
        let (made, response) = (Instant::now(), Arc::new(self.check_health(client).await?));
        *cached() = Some((made, response.clone()));
        Ok(response)
    }

    /// Gets the health page by calling the router directly, which avoids setting up a hyper connection for a one-line
    /// response.
    async fn check_health(&self, client: &Client) -> Result<Response, ConnectionError> {
        let mut request = hyper::Request::new(axum::body::Body::empty());
        *request.uri_mut() = Uri::from_static(HEALTH_PATH);
        let Ok(page) = self.router.call(request).await;
        let (mut head, body) = page.into_parts();
        let body = to_bytes(body, HEALTH_BYTES_MAX).await.map_err(io::Error::other)?;
        self.add_hsts(client, &mut head.headers);
        head.headers.insert(CONTENT_LENGTH, body.len().into());
        let mut response = Response::new(head.status.as_u16(), head.status.canonical_reason().unwrap_or_default());
        (response.version, response.body) = ("HTTP/1.1", body.into());
        response.add_header("Connection", "Close");
        response.add_header("Date", date::now());
        for (name, value) in &head.headers {
            response.add_header(name.to_string(), value.to_str().map_err(io::Error::other)?.to_owned());
        }
        Ok(response)
    }
}

fn timed_out() -> ConnectionError {
    ConnectionError::TimedOut { what: "sending the page to the client" }
}
