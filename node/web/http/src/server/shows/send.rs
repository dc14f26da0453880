//! Writes a long response in parts. On a plain connection, the kernel takes a file's part without a copy.

use std::{
    fmt::Display,
    fs::File,
    io::{self, IoSlice, IoSliceMut},
    ops::Range,
    os::unix::fs::FileExt,
    sync::Arc,
    time::Duration,
};

use autoradio_icy::response_heads::{RefusalReason, Response};
use autoradio_library::Span;
use rustix::io::{Errno, ReadWriteFlags, preadv2};
use socket2::SockRef;
use tokio::{io::AsyncWriteExt, task::spawn_blocking};

use crate::server::{
    ConnectionError, liveness, request::Request, short_responses::with_timeout, socket_buffers, transport::Transport,
};

/// How long a client may take to read one part. A player that pauses for longer resumes with a range.
const STALL_TIMEOUT: Duration = Duration::from_secs(300);
/// The buffer of a download that is encrypted.
const BUFFER_BYTES: usize = 64 << 10;

pub(super) fn unreadable(error: &dyn Display) -> RefusalReason {
    tracing::debug!(%error, "cannot read a show's file");
    RefusalReason::Busy("this node cannot read the file now; try again later".into())
}

pub(super) async fn unless_stalled(write: impl Future<Output = io::Result<()>>) -> Result<(), ConnectionError> {
    Ok(with_timeout(STALL_TIMEOUT, "sending the file", write).await??)
}

/// Sends the head of a response whose body follows at once.
pub(super) async fn start(request: &mut Request, response: &Response) -> Result<(), ConnectionError> {
    request.visit.record_response(response.status, response.http1_len() as u64);
    let (head, mut sent) = (request.stream.start_response(response)?, 0);
    match &mut request.stream {
        Transport::Plain(socket) => sent = socket.send_before_end(&[IoSlice::new(&head)])?,
        Transport::Http2(stream) => stream.reset_unless_shut_down(),
        Transport::Tls(_) => {}
    }
    unless_stalled(request.stream.write_all(&head[sent..])).await
}

/// Prepares a connection for a fast download, and for a player that reads in bursts.
pub(super) fn tune(stream: &Transport) -> io::Result<()> {
    let Some(socket) = stream.socket() else { return Ok(()) };
    let is_plain = matches!(stream, Transport::Plain(_));
    // Otherwise each part would end in a short packet. Closing the connection sends the rest.
    SockRef::from(&socket).set_tcp_cork(is_plain)?;
    // The unsent bytes of a plain connection refer to the page cache, so they need no memory of their own.
    socket_buffers::fit_writes(socket, if is_plain { usize::MAX } else { BUFFER_BYTES })?;
    liveness::allow_pauses(socket)
}

/// Sends a part of a span's file.
pub(super) async fn part(stream: &mut Transport, span: &Arc<Span>, part: Range<u64>) -> io::Result<()> {
    if !is_cached(&span.file, part.end - 1) {
        let (span, part) = (span.clone(), part.clone());
        spawn_blocking(move || span.file.read_exact_at(&mut vec![0; (part.end - part.start) as usize], part.start))
            .await??;
    }
    if let Transport::Plain(socket) = stream {
        return socket.send_range(&span.file, part).await;
    }
    let mut buffer = vec![0; BUFFER_BYTES];
    for offset in part.clone().step_by(BUFFER_BYTES) {
        let chunk = &mut buffer[..BUFFER_BYTES.min((part.end - offset) as usize)];
        span.file.read_exact_at(chunk, offset)?;
        stream.write_all(chunk).await?;
    }
    stream.flush().await
}

/// Whether a read would not wait for the disk, which the runtime's threads must never do. A file system that cannot
/// tell, such as tmpfs, counts as cached.
fn is_cached(file: &File, offset: u64) -> bool {
    preadv2(file, &mut [IoSliceMut::new(&mut [0])], offset, ReadWriteFlags::NOWAIT) != Err(Errno::AGAIN)
}
