//! Serves pages with the daemon's router.

use std::{
    convert::Infallible,
    io::{Cursor, Write},
    sync::Mutex,
    time::{Duration, Instant},
};

use autoradio_events::Visit;
use autoradio_icy::{forwarded::Client, head::RequestHead};
use bytes::Bytes;
use hyper::{
    body::{Body, Incoming},
    server::conn::http1,
    service::{Service, service_fn},
};
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    service::TowerToHyperService,
};
use tokio::{
    io::{AsyncReadExt, join, split},
    time::timeout,
};

use super::{FrontError, connection::Front, date, short_responses, transport::Transport};

/// The time allowed for producing a page and sending it.
const PAGE_LIMIT: Duration = Duration::from_secs(30);
/// hyper's timeout for the head, which is already buffered.
const HEAD_LIMIT: Duration = Duration::from_secs(5);
const HEALTH_PATH: &str = "/healthz";
/// How long a health response is cached. A change of health takes far longer to reach the view.
const HEALTH_FRESH: Duration = Duration::from_millis(5);
/// The health page is a single sentence.
const HEALTH_BYTES_MAX: usize = 16 * 1024;

/// Serves one page. Handlers receive the [`Client`] and the [`RequestHead`] as request extensions.
pub(crate) async fn serve(
    front: &Front,
    stream: Transport,
    read: Bytes,
    (client, head): (Client, RequestHead),
    visit: Visit,
) -> Result<(), FrontError> {
    let (from, to) = split(stream);
    let io = TokioIo::new(join(Cursor::new(read).chain(from), to));
    let mut builder = http1::Builder::new();
    // Keep-alive is off, because the next request may be for a stream, which hyper cannot serve.
    // A client that closed only its sending side still gets its page.
    builder.keep_alive(false).half_close(true).timer(TokioTimer::new()).header_read_timeout(HEAD_LIMIT);
    let (pages, visit) = (&TowerToHyperService::new(front.pages().clone()), &Mutex::new(visit));
    let (client, head) = (&client, &head);
    let noted = service_fn(|mut request: hyper::Request<Incoming>| async move {
        request.extensions_mut().insert(client.clone());
        request.extensions_mut().insert(head.clone());
        let mut response = pages.call(request).await?;
        add_hsts(front, client, response.headers_mut());
        let (status, bytes) = (response.status().as_u16(), response.body().size_hint().lower());
        visit.lock().expect("no thread panics while it holds this lock").answered(status, bytes);
        Ok::<_, Infallible>(response)
    });
    let connection = builder.serve_connection(io, noted);
    match timeout(PAGE_LIMIT, connection).await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(error)) => Err(FrontError::Io(std::io::Error::other(error))),
        Err(_) => Err(FrontError::Slow { what: "reading the page" }),
    }
}

fn add_hsts(front: &Front, client: &Client, headers: &mut hyper::HeaderMap) {
    let hsts_s = front.context().view.now().settings.hsts_s;
    if client.is_secure
        && hsts_s > 0
        && let Ok(value) = format!("max-age={hsts_s}").parse()
    {
        headers.insert(hyper::header::STRICT_TRANSPORT_SECURITY, value);
    }
}

/// Whether this is a health check, which load balancers send constantly.
pub(crate) fn is_health(head: &RequestHead) -> bool {
    head.method == "GET" && head.path == HEALTH_PATH
}

/// The latest health responses, without and with TLS, and when each was made.
#[derive(Default)]
pub(crate) struct Health([Mutex<Option<Made>>; 2]);

type Made = (Instant, Vec<u8>);

impl Health {
    /// The health response. Requests that arrive at the same moment share one response.
    pub(crate) async fn answer(&self, front: &Front, client: &Client) -> Result<Vec<u8>, FrontError> {
        let last = || self.0[usize::from(client.is_secure)].lock().expect("no thread panics while it holds this lock");
        let fresh = last().clone().filter(|(made, _)| made.elapsed() < HEALTH_FRESH);
        if let Some((_, answer)) = fresh {
            return Ok(answer);
        }
        let (made, answer) = (Instant::now(), health(front, client).await?);
        *last() = Some((made, answer.clone()));
        Ok(answer)
    }
}

/// Calls the router directly, which avoids setting up a hyper connection for one line.
async fn health(front: &Front, client: &Client) -> Result<Vec<u8>, FrontError> {
    let mut request = hyper::Request::new(axum::body::Body::empty());
    *request.uri_mut() = hyper::Uri::from_static(HEALTH_PATH);
    let Ok(response) = TowerToHyperService::new(front.pages().clone()).call(request).await;
    let (mut head, body) = response.into_parts();
    let body = axum::body::to_bytes(body, HEALTH_BYTES_MAX).await.map_err(std::io::Error::other)?;
    add_hsts(front, client, &mut head.headers);
    head.headers.insert(hyper::header::CONTENT_LENGTH, body.len().into());
    let mut answer = Vec::with_capacity(512);
    write!(answer, "HTTP/1.1 {}\r\n{}Date: {}\r\n", head.status, short_responses::CLOSE, date::now())?;
    for (name, value) in &head.headers {
        for piece in [name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"] {
            answer.extend_from_slice(piece);
        }
    }
    answer.extend_from_slice(b"\r\n");
    answer.extend_from_slice(&body);
    Ok(answer)
}

//~ PAGE_LIMIT>PAGE_TIMEOUT HEAD_LIMIT>HEAD_TIMEOUT HEALTH_FRESH>HEALTH_CACHE_TTL Health>HealthCache Made>CacheEntry noted>service
