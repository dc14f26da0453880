//! One connection between two nodes, with or without TLS.

use std::{
    io,
    net::SocketAddr,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use autoradio_runtime::connection_limits::ConnectionPermit;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};
use tokio_rustls::TlsStream;
use tonic::{Extensions, transport::server::Connected};

use super::monitor::{MeterSlot, Monitor};
use crate::trust::{EXPORTER_BYTES, PeerName};

pub(crate) enum Stream {
    Plain(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
}

/// A connection whose link quality is measured. It is closed when the peer stops responding.
pub(crate) struct Monitored {
    pub(crate) stream: Stream,
    pub(crate) monitor: Monitor,
}

/// The remote end of an accepted connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Caller {
    /// The remote address.
    pub addr: SocketAddr,
    /// `None` on a plaintext connection.
    pub tls: Option<TlsCaller>,
}

/// The results of the TLS handshake with a caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TlsCaller {
    /// The node named in the client certificate, or `None` if there was no certificate.
    pub name: Option<PeerName>,
    /// Exported keying material, known only to the two ends of this connection.
    pub exporter: [u8; EXPORTER_BYTES],
}

/// Request extension that describes the connection on which the request arrived.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionInfo {
    pub(crate) caller: Caller,
    /// The connection's permit from the connection limiter. The connection cannot be evicted once the caller has made a
    /// request as a member.
    pub(crate) permit: Arc<ConnectionPermit>,
    pub(crate) meter: MeterSlot,
}

impl ConnectionInfo {
    pub(crate) fn of(extensions: &Extensions) -> Option<&Self> {
        extensions.get()
    }
}

/// An incoming connection.
pub(crate) struct IncomingConnection {
    pub(crate) stream: Monitored,
    pub(crate) info: ConnectionInfo,
    /// Closes the connection if it is evicted or rejected later.
    pub(crate) close_signal: CloseSignal,
}

/// A signal that forces a connection to close.
pub(crate) struct CloseSignal(Option<Pin<Box<dyn Future<Output = ()> + Send>>>);

impl CloseSignal {
    pub(crate) fn new(when: impl Future<Output = ()> + Send + 'static) -> Self {
        Self(Some(Box::pin(when)))
    }

    /// Whether the signal has fired. If not, the task is woken when it does.
    fn has_fired(&mut self, cx: &mut Context<'_>) -> bool {
        if self.0.as_mut().is_some_and(|when| when.as_mut().poll(cx).is_ready()) {
            self.0 = None;
        }
        self.0.is_none()
    }
}

impl Connected for IncomingConnection {
    type ConnectInfo = ConnectionInfo;

    fn connect_info(&self) -> ConnectionInfo {
        self.info.clone()
    }
}

impl AsyncRead for IncomingConnection {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.close_signal.has_fired(cx) {
            // Report end of file, as if the peer had closed the connection.
            return Poll::Ready(Ok(()));
        }
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncRead for Monitored {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.stream).poll_read(cx, buf);
        match read {
            Poll::Ready(_) => self.monitor.received(),
            Poll::Pending => self.monitor.check(cx)?,
        }
        read
    }
}

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_read(cx, buf),
            Self::Tls(stream) => Pin::new(stream).poll_read(cx, buf),
        }
    }
}

/// Implements `AsyncWrite` by delegating to `$stream`, an expression that may fail instead.
macro_rules! write_through {
    ($kind:ty, |$own:ident, $cx:ident| $stream:expr) => {
        impl AsyncWrite for $kind {
            fn poll_write(self: Pin<&mut Self>, $cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
                let $own = self.get_mut();
                $stream?.poll_write($cx, buf)
            }

            fn poll_flush(self: Pin<&mut Self>, $cx: &mut Context<'_>) -> Poll<io::Result<()>> {
                let $own = self.get_mut();
                $stream?.poll_flush($cx)
            }

            fn poll_shutdown(self: Pin<&mut Self>, $cx: &mut Context<'_>) -> Poll<io::Result<()>> {
                let $own = self.get_mut();
                $stream?.poll_shutdown($cx)
            }

            fn poll_write_vectored(
                self: Pin<&mut Self>,
                $cx: &mut Context<'_>,
                bufs: &[io::IoSlice<'_>],
            ) -> Poll<io::Result<usize>> {
                let $own = self.get_mut();
                $stream?.poll_write_vectored($cx, bufs)
            }

            fn is_write_vectored(&self) -> bool {
                true
            }
        }
    };
}

trait Write: AsyncWrite + Unpin {}
impl<T: AsyncWrite + Unpin> Write for T {}

impl Stream {
    fn inner(&mut self) -> io::Result<Pin<&mut dyn Write>> {
        match self {
            Self::Plain(stream) => Ok(Pin::new(stream)),
            Self::Tls(stream) => Ok(Pin::new(stream)),
        }
    }
}

impl Monitored {
    fn writable(&mut self, cx: &mut Context<'_>) -> io::Result<Pin<&mut dyn Write>> {
        let socket = match &self.stream {
            Stream::Plain(stream) => stream,
            Stream::Tls(stream) => stream.get_ref().0,
        };
        self.monitor.before_write(socket, cx)?;
        self.stream.inner()
    }
}

impl IncomingConnection {
    /// Returns the stream for writing, unless the close signal has fired. Writes must check the signal too, because
    /// HTTP/2 stops reading while a write to the peer is blocked.
    fn writable(&mut self, cx: &mut Context<'_>) -> io::Result<Pin<&mut dyn Write>> {
        if self.close_signal.has_fired(cx) {
            Err(io::ErrorKind::ConnectionAborted.into())
        } else {
            self.stream.writable(cx)
        }
    }
}

write_through!(Stream, |stream, cx| stream.inner());
write_through!(Monitored, |monitored, cx| monitored.writable(cx));
write_through!(IncomingConnection, |accepted, cx| accepted.writable(cx));

#[cfg(test)]
mod tests {
    use std::{net::Ipv4Addr, time::Duration};

    use tokio::{io::AsyncWriteExt, net::TcpListener, time::timeout};

    use super::*;
    use autoradio_runtime::connection_limits::ConnectionLimiter;

    /// HTTP/2 does not read while it is blocked on a write. A peer that never reads could otherwise keep its permit for
    /// ever and lock others out of port 2380.
    #[tokio::test]
    async fn peer_that_never_reads_is_evicted() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let (client, accepted) = tokio::join!(TcpStream::connect(listener.local_addr().unwrap()), listener.accept());
        let (_never_reads, (stream, addr)) = (client.unwrap(), accepted.unwrap());
        let limits = ConnectionLimiter::new(1);
        let permit = Arc::new(limits.admit(Some(addr.ip())).await.unwrap());
        let (idle_permit, caller) = (permit.clone(), Caller { addr, tls: None });
        let close_signal = CloseSignal::new(async move { idle_permit.evicted().await });
        let monitor = Monitor::new(MeterSlot::default(), crate::peer::monitor::KeepAlive::DEFAULT);
        let stream = Monitored { stream: Stream::Plain(stream), monitor };
        let mut accepted = IncomingConnection {
            stream,
            info: ConnectionInfo { caller, permit, meter: MeterSlot::default() },
            close_signal,
        };
        let writing = tokio::spawn(async move { while accepted.write_all(&[0; 1 << 16]).await.is_ok() {} });
        // Whether the second connection gets a permit in time depends on the machine's load, so it is not asserted.
        let _second_permit = limits.admit(Some(Ipv4Addr::LOCALHOST.into())).await;
        timeout(Duration::from_secs(20), writing).await.expect("the connection is evicted").expect("no panic");
    }
}
