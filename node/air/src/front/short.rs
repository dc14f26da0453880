//! Short answers: made whole, and written at once. After playlists, redirects and `/healthz` a connection is kept if its client wants that.

use std::{io, time::Duration};

use autoradio_policy::{
    head::{RequestHead, Version},
    route::Route,
};
use bytes::BytesMut;
use socket2::SockRef;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use super::{
    FrontError,
    connection::{Front, Request},
    pages, playlist, redirect,
    transport::Transport,
};
use crate::context::Context;

/// Requests on one connection, as with nginx.
pub(super) const REQUESTS_MAX: u32 = 1_000;
/// How long a kept connection may be idle. As short as Apache's: a player that reads a playlist until its connection ends waits so long.
const IDLE_LIMIT: Duration = Duration::from_secs(5);
/// How long a short answer may take to be taken.
const ANSWER_LIMIT: Duration = Duration::from_secs(10);
/// What is read over after a last answer, at most.
const READ_OVER_BYTES_MAX: u64 = 64 * 1024;
/// The line that each whole answer is made with, and what takes its place on a connection that is kept.
pub(super) const CLOSE: &str = "Connection: Close\r\n";
const KEEP: &str = "Connection: keep-alive\r\n";

/// The whole answer to a request, where it is one of those after which another request may come.
pub(super) async fn answer(front: &Front, request: &Request, route: &Route) -> Result<Option<Vec<u8>>, FrontError> {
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
pub(super) fn is_whole(head: &RequestHead) -> bool {
    matches!(head.method.as_str(), "GET" | "HEAD") && !head.is_chunked() && head.content_length().unwrap_or(0) == 0
}

/// Whether the connection stays after this request (RFC 9112 §9.3). A stream of HTTP/2 is one request.
pub(super) fn is_kept(ctx: &Context, Request { head, stream, .. }: &Request) -> bool {
    let is_wanted = head.version == Version::Http11 || head.has_token("connection", "keep-alive");
    is_wanted
        && !head.has_token("connection", "close")
        && is_whole(head)
        && stream.socket().is_some()
        && !ctx.handover.closed.is_cancelled()
}

/// Writes an answer that says that its connection stays.
pub(super) async fn write_kept(request: &mut Request, mut answer: Vec<u8>) -> Result<(), FrontError> {
    if let Some(at) = answer.windows(CLOSE.len()).position(|line| line == CLOSE.as_bytes()) {
        answer.splice(at..at + CLOSE.len(), KEEP.bytes());
    }
    request.visit.answered_with(&answer);
    in_time(async {
        request.stream.write_all(&answer).await?;
        request.stream.flush().await
    })
    .await
}

/// Waits for the first bytes of the next request. A hand-over does not wait for them.
pub(super) async fn another_comes(ctx: &Context, stream: &mut Transport, read: &mut BytesMut) -> io::Result<bool> {
    match ctx.handover.closed.run_until_cancelled(timeout(IDLE_LIMIT, stream.read_buf(read))).await {
        Some(Ok(count)) => Ok(count? > 0),
        Some(Err(_)) | None => Ok(false),
    }
}

/// Writes an answer and ends the connection.
pub(super) async fn write_last(stream: &mut Transport, answer: &[u8], may_send_more: bool) -> Result<(), FrontError> {
    in_time(async {
        let sent = if let Transport::Plain(socket) = stream { send_before_end(socket, answer)? } else { 0 };
        stream.write_all(&answer[sent..]).await?;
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

/// Sends what fits, so that its last packet waits for the end of the connection and is one with it; how much that was.
fn send_before_end(socket: &TcpStream, bytes: &[u8]) -> io::Result<usize> {
    match SockRef::from(socket).send_with_flags(bytes, libc::MSG_MORE | libc::MSG_NOSIGNAL) {
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(0),
        sent => sent,
    }
}

async fn in_time(written: impl Future<Output = io::Result<()>>) -> Result<(), FrontError> {
    Ok(timeout(ANSWER_LIMIT, written).await.map_err(|_| FrontError::Slow { what: "taking the answer" })??)
}
