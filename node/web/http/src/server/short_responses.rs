//! Writes short responses in one piece. After a playlist, a redirect, `/healthz` or a small API response, the
//! connection stays open if the client wants keep-alive.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    time::Duration,
};

use autoradio_icy::{head::RequestHead, route::Route};
use bytes::{Buf, BytesMut};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{Instant, Sleep, sleep},
};
use tokio_util::sync::WaitForCancellationFuture;

use super::{ConnectionError, transport::Transport};
use crate::context::Context;

/// The maximum number of requests per connection, as in nginx.
pub(crate) const REQUESTS_MAX: u32 = 1_000;
/// The keep-alive timeout. It is as short as Apache's, because some players read a playlist until the connection
/// closes.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// The keep-alive timeout after an API request. It exceeds the usual polling intervals of 5 to 15 s.
const API_IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a client may take to read a short response.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of bytes that are read and discarded after the last response.
const DISCARD_BYTES_MAX: u64 = 64 * 1024;

/// Whether a request has no body.
pub(crate) fn has_no_body(head: &RequestHead) -> bool {
    matches!(head.method.as_str(), "GET" | "HEAD") && !head.is_chunked() && head.content_length().unwrap_or(0) == 0
}

/// How long the connection stays open after a request for this route.
pub(crate) fn idle_timeout_after(route: &Route) -> Duration {
    if matches!(route, Route::Web) { API_IDLE_TIMEOUT } else { IDLE_TIMEOUT }
}

/// Writes a response and leaves the connection open.
pub(crate) async fn write_keep_alive(stream: &mut Transport, response: &[u8]) -> Result<(), ConnectionError> {
    with_write_timeout(async {
        stream.write_all(response).await?;
        stream.flush().await
    })
    .await
}

/// Waits for the events that close a keep-alive connection between requests: the idle timeout, and the start of a
/// handover. Both futures are reused, because they are costly to create and cheap to poll.
pub(crate) struct IdleTimer<'a> {
    limit: Pin<Box<Sleep>>,
    /// Completes when a handover begins, so that the handover does not wait for the next request.
    closed: Pin<Box<WaitForCancellationFuture<'a>>>,
}

impl<'a> IdleTimer<'a> {
    pub(crate) fn new(ctx: &'a Context) -> Self {
        Self { limit: Box::pin(sleep(IDLE_TIMEOUT)), closed: Box::pin(ctx.handover.closed.cancelled()) }
    }

    /// Waits for the first bytes of the next request. A request that has already arrived is served even if the timeout
    /// has expired or a handover has begun.
    pub(crate) async fn next_request_arrives(
        &mut self,
        stream: &mut Transport,
        read: &mut BytesMut,
        timeout: Duration,
    ) -> io::Result<bool> {
        self.limit.as_mut().reset(Instant::now() + timeout);
        tokio::select! {
            biased;
            count = stream.read_buf(read) => Ok(count? > 0),
            () = &mut self.limit => Ok(false),
            () = &mut self.closed => Ok(false),
        }
    }
}

/// Writes a response and closes the connection.
pub(crate) async fn write_last(
    stream: &mut Transport,
    head: &[u8],
    body: &[u8],
    may_send_more: bool,
) -> Result<(), ConnectionError> {
    with_write_timeout(async {
        let mut answer = Buf::chain(head, body);
        if let Transport::Plain(socket) = stream {
            answer.advance(socket.send_before_end(&[head, body].map(IoSlice::new))?);
        }
        stream.write_all_buf(&mut answer).await?;
        stream.shutdown().await?;
        // Closing with unread input resets the connection, and the client may never see the response. So first read and
        // discard the remaining input, such as TLS records or audio that a source sent before the response.
        if may_send_more || !matches!(stream, Transport::Plain(_)) {
            tokio::io::copy(&mut stream.take(DISCARD_BYTES_MAX), &mut tokio::io::sink()).await?;
        }
        Ok(())
    })
    .await
}

async fn with_write_timeout(written: impl Future<Output = io::Result<()>>) -> Result<(), ConnectionError> {
    Ok(with_timeout(WRITE_TIMEOUT, "sending the response", written).await??)
}

/// Runs `work` with a timeout. The clock is read only if `work` has to wait, which is rare.
pub(crate) async fn with_timeout<T>(
    limit: Duration,
    what: &'static str,
    work: impl Future<Output = T>,
) -> Result<T, ConnectionError> {
    tokio::select! {
        biased;
        done = work => Ok(done),
        () = async { sleep(limit).await } => Err(ConnectionError::TimedOut { what }),
    }
}
