//! Everything that is neither source, listener, playlist nor title: hyper's, with the bytes read so far put back.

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

/// How long a page may take, its reader included.
const PAGE_LIMIT: Duration = Duration::from_secs(30);
/// How long the head may take from here on: it was read already.
const HEAD_LIMIT: Duration = Duration::from_secs(5);
const HEALTH_PATH: &str = "/healthz";
/// Far less than health takes to reach the view.
const HEALTH_FRESH: Duration = Duration::from_millis(5);
/// That page is a sentence.
const HEALTH_BYTES_MAX: usize = 16 * 1024;

/// Serves one page; its request has the client and the head as extensions.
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
    // The next request on the connection may be for a stream, which is not hyper's.
    // A client that closed only its sending side gets its page too.
    builder.keep_alive(false).half_close(true).timer(TokioTimer::new()).header_read_timeout(HEAD_LIMIT);
    let (pages, visit) = (&TowerToHyperService::new(front.pages().clone()), &Mutex::new(visit));
    let (client, head) = (&client, &head);
    let noted = service_fn(|mut request: hyper::Request<Incoming>| async move {
        request.extensions_mut().insert(client.clone());
        request.extensions_mut().insert(head.clone());
        let mut response = pages.call(request).await?;
        add_hsts(front, client, response.headers_mut());
        let (status, bytes) = (response.status().as_u16(), response.body().size_hint().lower());
        visit.lock().expect("nothing panics while it holds the visit").answered(status, bytes);
        Ok::<_, Infallible>(response)
    });
    let connection = builder.serve_connection(io, noted);
    match timeout(PAGE_LIMIT, connection).await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(error)) => Err(FrontError::Io(std::io::Error::other(error))),
        Err(_) => Err(FrontError::Slow { what: "taking the page" }),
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

/// Whether a request is for the page that balancers ask for all the time.
pub(crate) fn is_health(head: &RequestHead) -> bool {
    head.method == "GET" && head.path == HEALTH_PATH
}

/// The last answers to that, without TLS and with it, and when they were made.
#[derive(Default)]
pub(crate) struct Health([Mutex<Option<Made>>; 2]);

type Made = (Instant, Vec<u8>);

impl Health {
    /// The whole answer; one serves all who ask in the same moment.
    pub(crate) async fn answer(&self, front: &Front, client: &Client) -> Result<Vec<u8>, FrontError> {
        let last = || self.0[usize::from(client.is_secure)].lock().expect("nothing panics while it holds the answer");
        let fresh = last().clone().filter(|(made, _)| made.elapsed() < HEALTH_FRESH);
        if let Some((_, answer)) = fresh {
            return Ok(answer);
        }
        let (made, answer) = (Instant::now(), health(front, client).await?);
        *last() = Some((made, answer.clone()));
        Ok(answer)
    }
}

/// By the same router as all pages, without a server of hyper's for one line.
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
