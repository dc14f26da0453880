//! The byte stream under a request: TCP, TLS or an HTTP/2 stream.

use std::{
    io,
    os::fd::{AsFd, BorrowedFd},
    pin::Pin,
    task::{Context, Poll, Waker},
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};
use tokio_rustls::server::TlsStream;

use super::{http2, socket::Socket};

/// The byte stream under a request. Writes may be buffered until they are flushed.
pub(crate) enum Transport {
    /// A plain TCP connection.
    Plain(Socket),
    /// A TLS connection.
    Tls(Box<Encrypted>),
    /// One stream of an HTTP/2 connection.
    Http2(Box<http2::Stream>),
}

/// A connection with TLS.
pub(crate) struct Encrypted(pub(crate) TlsStream<TcpStream>);

impl Encrypted {
    pub(crate) fn is_http2(&self) -> bool {
        self.0.get_ref().1.alpn_protocol() == Some(b"h2")
    }
}

impl Drop for Encrypted {
    /// Sends `close_notify` if that needs no waiting. Without it, clients treat the end of the response as an error.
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

    /// Vectored, so that an HTTP/2 frame takes one TLS record and one system call.
    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        pieces: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        inner!(self, stream => Pin::new(stream).poll_write_vectored(cx, pieces))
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

//~ Encrypted>TlsConnection pieces>slices
