//! Serves a request that takes over its connection or HTTP/2 stream: an upload, a download, an event stream or an
//! upgrade to another protocol.

use std::{
    convert::Infallible,
    future::poll_fn,
    io::{self, Cursor},
    pin::Pin,
    sync::{Arc, Mutex, OnceLock, PoisonError, atomic::Ordering::Relaxed},
    time::Duration,
};

use autoradio_events::RequestRecord;
use autoradio_icy::{forwarded::Client, head::RequestHead};
use autoradio_runtime::{connection_limits::ConnectionPermit, date};
use axum::body::Body;
use bytes::{Bytes, BytesMut};
use hyper::{
    StatusCode,
    body::{Body as _, Incoming},
    header::{CONTENT_LENGTH, CONTENT_TYPE, DATE, HeaderValue},
    server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, join, split},
    time::timeout,
};
use tokio_util::sync::CancellationToken;

use super::{
    PROGRESS_TIMEOUT, PageResponse, Pages,
    bodies::{Http2Body, Progress, REQUEST_BODY_BYTES_MAX, RequestBody, ResponseBody},
    messages,
};
use crate::{
    Upgrade, Upgraded,
    server::{
        ConnectionError,
        short_responses::{has_no_body, write_keep_alive},
        transport::{Http2Stream, Transport},
    },
};

/// hyper's timeout for reading the request head. The head is already buffered when hyper gets the connection.
const HEAD_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the rest of a request body is read and discarded after the response.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(5);

/// A request for the router, with its connection.
pub(crate) struct PageRequest {
    pub(crate) stream: Transport,
    /// The head as it was received. Empty on HTTP/2.
    pub(crate) raw_head: BytesMut,
    /// The bytes that were read after the head.
    pub(crate) rest: BytesMut,
    pub(crate) client: Client,
    pub(crate) head: RequestHead,
    pub(crate) permit: Arc<ConnectionPermit>,
    pub(crate) visit: RequestRecord,
}

/// The state of one request while its bodies are transferred.
struct Exchange<'a> {
    pages: &'a Pages,
    client: Client,
    head: RequestHead,
    /// The router's response, if the router was called before the request took over the connection.
    prepared: Mutex<Option<Box<PageResponse>>>,
    status: OnceLock<StatusCode>,
    visit: RequestRecord,
    progress: Arc<Progress>,
}

impl Drop for Exchange<'_> {
    /// Records the response last, because the size of a streamed body is not known earlier.
    fn drop(&mut self) {
        if let Some(status) = self.status.get() {
            self.visit.record_response(status.as_u16(), self.progress.sent_bytes.load(Relaxed));
        }
    }
}

impl Pages {
    /// Serves a request and closes its connection. Calls the router unless `prepared` holds its response.
    pub(crate) async fn serve(
        &self,
        request: PageRequest,
        mut prepared: Option<Box<PageResponse>>,
    ) -> Result<(), ConnectionError> {
        if let Some(response) = prepared.take_if(|response| response.status() == StatusCode::SWITCHING_PROTOCOLS) {
            return upgrade(request, *response, &self.handover).await;
        }
        let PageRequest { mut stream, mut raw_head, rest, client, head, permit, visit } = request;
        let is_endless = prepared.as_deref().is_some_and(is_event_stream);
        let (prepared, status) = (Mutex::new(prepared), OnceLock::new());
        let exchange = Exchange { pages: self, client, head, prepared, status, visit, progress: Arc::default() };
        raw_head.unsplit(rest);
        let transfer = async {
            match &mut stream {
                Transport::Http2(stream) => exchange.serve_http2(stream).await,
                stream => exchange.serve_http1(stream, raw_head.freeze(), is_endless).await,
            }
        };
        let watchdog = async {
            while timeout(PROGRESS_TIMEOUT, exchange.progress.made.notified()).await.is_ok() {
                // Mark the connection as recently active, so that the limiter evicts idle connections first.
                drop(permit.begin_request());
            }
        };
        tokio::select! {
            served = transfer => served.map_err(ConnectionError::from),
            () = watchdog => Err(ConnectionError::TimedOut { what: "serving the request" }),
        }
    }
}

impl Exchange<'_> {
    fn take_prepared(&self) -> Option<Box<PageResponse>> {
        self.prepared.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Notes the status and wraps its body. An event stream ends when a handover begins, because the handover
    /// waits for requests in flight.
    fn start(&self, response: PageResponse) -> hyper::Response<ResponseBody> {
        self.status.get_or_init(|| response.status());
        let end = is_event_stream(&response).then(|| self.pages.handover.clone());
        response.map(|body| ResponseBody::new(body, end, &self.progress))
    }

    /// Serves the request with hyper. `read` holds the bytes that were already read, starting with the head.
    async fn serve_http1(&self, stream: &mut Transport, read: Bytes, is_endless: bool) -> io::Result<()> {
        let service = service_fn(|request: hyper::Request<Incoming>| async move {
            let response = match self.take_prepared() {
                Some(response) => *response,
                None => {
                    let request = request.map(|body| RequestBody::wrap(Body::new(body), &self.progress));
                    self.pages.call(request, &self.client, &self.head).await
                }
            };
            Ok::<_, Infallible>(self.start(response))
        });
        let mut builder = http1::Builder::new();
        // Keep-alive is off, because the next request may be for a stream, which hyper cannot serve.
        // A client that closed only its sending side still gets its page, but an event stream ends at once.
        builder.keep_alive(false).half_close(!is_endless).timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT);
        let (from, to) = split(&mut *stream);
        let io = TokioIo::new(join(Cursor::new(read).chain(from), to));
        builder.serve_connection(io, service).await.map_err(io::Error::other)?;
        if !has_no_body(&self.head) {
            // Closing with unread input resets the connection, and the client might not see why its upload was refused.
            let (mut rest, mut sink) = (stream.take(REQUEST_BODY_BYTES_MAX as u64), tokio::io::sink());
            timeout(DISCARD_TIMEOUT, tokio::io::copy(&mut rest, &mut sink)).await??;
        }
        Ok(())
    }

    async fn serve_http2(&self, stream: &mut Http2Stream) -> io::Result<()> {
        stream.reset_unless_shut_down();
        let body = stream.take_body().map_or_else(Body::empty, |body| Body::new(Http2Body(body)));
        let response = match self.take_prepared() {
            Some(response) => *response,
            None => self.pages.call_with_head(&self.client, &self.head, RequestBody::wrap(body, &self.progress)).await,
        };
        let (mut parts, mut body) = self.start(response).into_parts();
        parts.headers.entry(DATE).or_insert(HeaderValue::from_str(&date::now()).map_err(io::Error::other)?);
        if let Some(bytes) = body.size_hint().exact().filter(|bytes| *bytes > 0) {
            parts.headers.entry(CONTENT_LENGTH).or_insert(bytes.into());
        }
        stream.send_head(hyper::Response::from_parts(parts, ()))?;
        if self.head.method == "HEAD" {
            return stream.shutdown().await;
        }
        loop {
            let next_frame = poll_fn(|cx| Pin::new(&mut body).poll_frame(cx));
            let frame = tokio::select! {
                biased;
                frame = next_frame => frame,
                // Without its request body, the stream is readable only after the client has reset it.
                reset = stream.read_u8() => return reset.map(drop),
            };
            let Some(frame) = frame.transpose().map_err(io::Error::other)? else { break };
            stream.write_all(&frame.into_data().unwrap_or_default()).await?;
        }
        stream.shutdown().await
    }
}

fn is_event_stream(response: &PageResponse) -> bool {
    response.headers().get(CONTENT_TYPE).is_some_and(|value| value.as_bytes().starts_with(b"text/event-stream"))
}

/// Sends a 101 response and runs the protocol in its [`Upgrade`] extension.
async fn upgrade(
    request: PageRequest,
    response: PageResponse,
    handover: &CancellationToken,
) -> Result<(), ConnectionError> {
    let PageRequest { mut stream, rest, permit, mut visit, .. } = request;
    let (mut parts, _) = response.into_parts();
    let protocol = parts.extensions.remove::<Upgrade>().filter(|_| !matches!(stream, Transport::Http2(_)));
    let protocol = protocol.ok_or_else(|| io::Error::other("this connection cannot be upgraded"))?;
    let is_evictable = protocol.is_evictable;
    if is_evictable || permit.pin() {
        let head = messages::response_head(&parts, "Upgrade").to_bytes();
        visit.record_response(parts.status.as_u16(), head.len() as u64);
        write_keep_alive(&mut stream, &head).await?;
        let (from, to) = split(stream);
        let stream = Box::new(join(Cursor::new(rest.freeze()).chain(from), to));
        tokio::select! {
            () = protocol.run(Upgraded { stream, permit }) => {}
            () = handover.cancelled(), if is_evictable => {}
        }
    }
    Ok(())
}
