//! Short answers: made whole, and written at once. After playlists, redirects and `/healthz` a connection is kept if its client wants that.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    time::Duration,
};

use autoradio_icy::head::{RequestHead, Version};
use bytes::{Buf, BytesMut};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{Instant, Sleep, sleep},
};
use tokio_util::sync::WaitForCancellationFuture;

use super::{
    FrontError,
    connection::{Front, Request},
    pages, playlist,
    transport::Transport,
};
use crate::{context::Context, redirect, route::Route};

/// Requests on one connection, as with nginx.
pub(crate) const REQUESTS_MAX: u32 = 1_000;
/// How long a kept connection may be idle. As short as Apache's: a player that reads a playlist until its connection ends waits so long.
const IDLE_LIMIT: Duration = Duration::from_secs(5);
/// How long a short answer may take to be taken.
const ANSWER_LIMIT: Duration = Duration::from_secs(10);
/// What is read over after a last answer, at most.
const READ_OVER_BYTES_MAX: u64 = 64 * 1024;
/// The line that each whole answer is made with, and what takes its place on a connection that is kept.
pub(crate) const CLOSE: &str = "Connection: Close\r\n";
const KEEP: &str = "Connection: keep-alive\r\n";

/// The whole answer to a request, where it is one of those after which another request may come.
pub(crate) async fn answer(front: &Front, request: &Request, route: &Route) -> Result<Option<Vec<u8>>, FrontError> {
    Ok(match route {
        Route::Playlist { mount, kind, head_only } => {
            Some(playlist::answer(front, request, mount, *kind, !head_only).await)
        }
        Route::Listen { mount, head_only, passthrough: false } if redirect::applies(front, request) => {
            redirect::listener(front, mount, *head_only).await
        }
        Route::Http if pages::is_health(&request.head) => Some(front.health().answer(front, &request.client).await?),
        _ => None,
    })
}

/// Whether a request ends with its head.
pub(crate) fn is_whole(head: &RequestHead) -> bool {
    matches!(head.method.as_str(), "GET" | "HEAD") && !head.is_chunked() && head.content_length().unwrap_or(0) == 0
}

/// Whether the connection stays after this request (RFC 9112 §9.3). A stream of HTTP/2 is one request.
pub(crate) fn is_kept(ctx: &Context, Request { head, stream, .. }: &Request) -> bool {
    let is_wanted = head.version == Version::Http11 || head.has_token("connection", "keep-alive");
    is_wanted
        && !head.has_token("connection", "close")
        && is_whole(head)
        && stream.socket().is_some()
        && !ctx.handover.closed.is_cancelled()
}

/// Writes an answer that says that its connection stays.
pub(crate) async fn write_kept(request: &mut Request, mut answer: Vec<u8>) -> Result<(), FrontError> {
    if let Some(at) = answer.windows(CLOSE.len()).position(|line| line[0] == b'C' && line == CLOSE.as_bytes()) {
        answer = [&answer[..at], KEEP.as_bytes(), &answer[at + CLOSE.len()..]].concat();
    }
    request.visit.answered_with(&answer, 0);
    in_time(async {
        request.stream.write_all(&answer).await?;
        request.stream.flush().await
    })
    .await
}

/// What ends a kept connection between two requests. Made once: both are dear to set up, and cheap to look at.
pub(crate) struct Idle<'a> {
    limit: Pin<Box<Sleep>>,
    /// A hand-over does not wait for the next request.
    closed: Pin<Box<WaitForCancellationFuture<'a>>>,
}

impl<'a> Idle<'a> {
    pub(crate) fn new(ctx: &'a Context) -> Self {
        Self { limit: Box::pin(sleep(IDLE_LIMIT)), closed: Box::pin(ctx.handover.closed.cancelled()) }
    }

    /// Waits for the first bytes of the next request; one that is there already is served, whatever else is.
    pub(crate) async fn another_comes(&mut self, stream: &mut Transport, read: &mut BytesMut) -> io::Result<bool> {
        self.limit.as_mut().reset(Instant::now() + IDLE_LIMIT);
        tokio::select! {
            biased;
            count = stream.read_buf(read) => Ok(count? > 0),
            () = &mut self.limit => Ok(false),
            () = &mut self.closed => Ok(false),
        }
    }
}

/// Writes an answer and ends the connection.
pub(crate) async fn write_last(
    stream: &mut Transport,
    head: &[u8],
    body: &[u8],
    may_send_more: bool,
) -> Result<(), FrontError> {
    in_time(async {
        let mut answer = Buf::chain(head, body);
        if let Transport::Plain(socket) = stream {
            answer.advance(socket.send_before_end(&[head, body].map(IoSlice::new))?);
        }
        stream.write_all_buf(&mut answer).await?;
        stream.shutdown().await?;
        // Closing with unread bytes resets the connection, and the client may never see the answer. So what a source sends without
        // waiting is read over for a moment, and what TLS has to say.
        if may_send_more || !matches!(stream, Transport::Plain(_)) {
            tokio::io::copy(&mut stream.take(READ_OVER_BYTES_MAX), &mut tokio::io::sink()).await?;
        }
        Ok(())
    })
    .await
}

async fn in_time(written: impl Future<Output = io::Result<()>>) -> Result<(), FrontError> {
    Ok(within(ANSWER_LIMIT, "taking the answer", written).await??)
}

/// Does what a client may take so long over. Mostly there is nothing to wait for, and then no clock is read.
pub(crate) async fn within<T>(
    limit: Duration,
    what: &'static str,
    work: impl Future<Output = T>,
) -> Result<T, FrontError> {
    tokio::select! {
        biased;
        done = work => Ok(done),
        () = async { sleep(limit).await } => Err(FrontError::Slow { what }),
    }
}
