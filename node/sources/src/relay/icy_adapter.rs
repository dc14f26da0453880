//! Makes a SHOUTcast or Icecast server look like an HTTP server.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll, Waker, ready},
};

use autoradio_http_client::{Connection, HEAD_BYTES_MAX};
use bytes::{Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::rules::repair_head;

/// hyper's spelling of the header that requests titles, and the spelling that some radio servers insist on.
const ICY_METADATA: (&[u8], &[u8]) = (b"\nIcy-Metadata:", b"\nIcy-MetaData:");

/// Wraps a connection that carries one request.
pub(super) fn adapt(connection: Box<dyn Connection>) -> Box<dyn Connection> {
    Box::new(IcyAdapter { connection, head: Head::NotRequested(None) })
}

/// How much of the response head has passed through an [`IcyAdapter`].
enum Head {
    /// Reading waits for the request, because hyper rejects a response that arrives first.
    NotRequested(Option<Waker>),
    Incomplete(BytesMut),
    /// The repaired bytes that hyper has not read yet.
    Repaired(Bytes),
}

/// Applies [`ICY_METADATA`] to the request, and [`repair_head`] to the response.
struct IcyAdapter {
    connection: Box<dyn Connection>,
    head: Head,
}

impl AsyncRead for IcyAdapter {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, out: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let Self { connection, head } = self.get_mut();
        loop {
            match head {
                Head::NotRequested(reader) => {
                    *reader = Some(cx.waker().clone());
                    return Poll::Pending;
                }
                Head::Incomplete(received) => {
                    let count = ready!(tokio_util::io::poll_read_buf(Pin::new(&mut *connection), cx, received))?;
                    if let Some(repaired) = repair_head(received) {
                        *head = Head::Repaired(repaired.into());
                    } else if count == 0 || received.len() > HEAD_BYTES_MAX {
                        *head = Head::Repaired(received.split().freeze());
                    }
                }
                Head::Repaired(rest) if rest.is_empty() => return Pin::new(connection).poll_read(cx, out),
                Head::Repaired(rest) => {
                    let count = rest.len().min(out.remaining());
                    out.put_slice(&rest.split_to(count));
                    return Poll::Ready(Ok(()));
                }
            }
        }
    }
}

impl AsyncWrite for IcyAdapter {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, request: &[u8]) -> Poll<io::Result<usize>> {
        let Self { connection, head } = self.get_mut();
        let (mut request, (written, wanted)) = (request.to_vec(), ICY_METADATA);
        if let Some(at) = request.windows(written.len()).position(|window| window == written) {
            request[at..at + wanted.len()].copy_from_slice(wanted);
        }
        if let Head::NotRequested(reader) = head {
            if let Some(reader) = reader.take() {
                reader.wake();
            }
            *head = Head::Incomplete(BytesMut::with_capacity(1024));
        }
        Pin::new(connection).poll_write(cx, &request)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().connection).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().connection).poll_shutdown(cx)
    }
}
