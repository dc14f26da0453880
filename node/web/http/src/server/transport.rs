//! The byte stream under a request: TCP, TLS or an HTTP/2 stream.

pub(crate) mod http2_head;
mod http2_stream;

use std::{
    io,
    os::fd::{AsFd, BorrowedFd},
    pin::Pin,
    task::{Context, Poll, Waker},
};

use autoradio_icy::response_heads::Response;
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf},
    net::TcpStream,
};
use tokio_rustls::server::TlsStream;

use super::socket::Socket;
pub(crate) use http2_stream::Http2Stream;

/// The byte stream under a request. Writes may be buffered until they are flushed.
pub(crate) enum Transport {
    /// A plain TCP connection.
    Plain(Socket),
    /// A TLS connection.
    Tls(Box<TlsConnection>),
    /// One stream of an HTTP/2 connection.
    Http2(Box<Http2Stream>),
}

/// A connection with TLS.
pub(crate) struct TlsConnection(pub(crate) TlsStream<TcpStream>);

impl TlsConnection {
    pub(crate) fn is_http2(&self) -> bool {
        self.0.get_ref().1.alpn_protocol() == Some(b"h2")
    }
}

impl Drop for TlsConnection {
    /// Sends the TLS `close_notify` alert if this is possible without blocking. Without the alert, clients treat the
    /// end of the response as an error.
    fn drop(&mut self) {
        let _tried = Pin::new(&mut self.0).poll_shutdown(&mut Context::from_waker(Waker::noop()));
    }
}

/// Evaluates `$call` on the stream of whichever variant this is.
macro_rules! inner {
    ($transport:expr, $stream:ident => $call:expr) => {
        match $transport.get_mut() {
            Transport::Plain($stream) => $call,
            Transport::Tls(encrypted) => {
                let $stream = &mut encrypted.0;
                $call
            }
            Transport::Http2($stream) => $call,
        }
    };
}

impl Transport {
    /// Starts a response, and returns the bytes that the caller must write next. On HTTP/1 that is the whole response.
    /// On HTTP/2 this sends the head, and only the body remains.
    pub(crate) fn start_response(&mut self, response: &Response) -> io::Result<Vec<u8>> {
        let Self::Http2(stream) = self else { return Ok(response.to_bytes()) };
        stream.send_head(http2_head::response(response)?)?;
        Ok(response.body.clone())
    }

    /// Sends the response that accepts a source. On HTTP/1 it writes exactly the bytes `http1`, which encoders depend
    /// on. On HTTP/2, which has no upgrades, it sends a plain 200.
    pub(crate) async fn accept_source(&mut self, http1: &[u8]) -> io::Result<()> {
        if let Self::Http2(stream) = self {
            return stream.send_head(hyper::Response::new(()));
        }
        self.write_all(http1).await?;
        self.flush().await
    }

    /// The socket, unless other requests share it. Use it for socket options only, not for IO.
    pub(crate) fn socket(&self) -> Option<BorrowedFd<'_>> {
        match self {
            Self::Plain(socket) => socket.fd(),
            Self::Tls(stream) => Some(stream.0.get_ref().0.as_fd()),
            Self::Http2(_) => None,
        }
    }

    /// The socket, if another process could continue the connection.
    pub(crate) fn into_plain(self) -> Result<Socket, Self> {
        match self {
            Self::Plain(stream) => Ok(stream),
            other => Err(other),
        }
    }
}

impl AsyncRead for Transport {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        // Most encoders close without `close_notify`, and a stream may end at any point, so truncation is not an error.
        let is_end = |error: io::Error| if error.kind() == io::ErrorKind::UnexpectedEof { Ok(()) } else { Err(error) };
        inner!(self, stream => Pin::new(stream).poll_read(cx, buffer)).map(|read| read.or_else(is_end))
    }
}

impl AsyncWrite for Transport {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        inner!(self, stream => Pin::new(stream).poll_write(cx, bytes))
    }

    /// Writes are vectored, so that an HTTP/2 frame needs only one TLS record and one system call.
    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        inner!(self, stream => Pin::new(stream).poll_write_vectored(cx, slices))
    }

    fn is_write_vectored(&self) -> bool {
        !matches!(self, Self::Http2(_))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        inner!(self, stream => Pin::new(stream).poll_flush(cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        inner!(self, stream => Pin::new(stream).poll_shutdown(cx))
    }
}
