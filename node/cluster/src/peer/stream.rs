//! One connection between two nodes, with or without TLS.

use std::{
    io,
    net::SocketAddr,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use autoradio_process::connection_limits::Guest;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};
use tokio_rustls::TlsStream;
use tonic::{Extensions, transport::server::Connected};

use super::monitor::{MeterSlot, Monitor};
use crate::trust::{EXPORTER_BYTES, PeerName};

/// A connection.
pub(crate) enum Stream {
    /// Without TLS.
    Plain(TcpStream),
    /// With.
    Tls(Box<TlsStream<TcpStream>>),
}

/// A connection that is measured, and closed when the peer stops responding.
pub(crate) struct Monitored {
    pub(crate) stream: Stream,
    pub(crate) monitor: Monitor,
}

/// Who is at the other end of a connection that came in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Caller {
    /// Its address.
    pub addr: SocketAddr,
    /// With TLS.
    pub tls: Option<TlsCaller>,
}

/// What TLS says of who calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TlsCaller {
    /// The node that its certificate names; `None` without one.
    pub name: Option<PeerName>,
    /// What only the two ends of this connection know.
    pub exporter: [u8; EXPORTER_BYTES],
}

/// What the connection says of a request, in its extensions.
#[derive(Clone, Debug)]
pub(crate) struct Met {
    pub(crate) caller: Caller,
    /// Its place, which is its own once it has called as a member.
    pub(crate) guest: Arc<Guest>,
    pub(crate) meter: MeterSlot,
}

impl Met {
    /// Of a request.
    pub(crate) fn of(extensions: &Extensions) -> Option<&Self> {
        extensions.get()
    }
}

/// A connection that came in.
pub(crate) struct Accepted {
    pub(crate) stream: Monitored,
    pub(crate) met: Met,
    /// Ends the connection when it is refused afterwards.
    pub(crate) cut: Cut,
}

/// When a connection has to end, whatever it is doing.
pub(crate) struct Cut(Option<Pin<Box<dyn Future<Output = ()> + Send>>>);

impl Cut {
    pub(crate) fn new(when: impl Future<Output = ()> + Send + 'static) -> Self {
        Self(Some(Box::pin(when)))
    }

    /// Whether it is time; who asks is woken when it is.
    fn is_due(&mut self, cx: &mut Context<'_>) -> bool {
        if self.0.as_mut().is_some_and(|when| when.as_mut().poll(cx).is_ready()) {
            self.0 = None;
        }
        self.0.is_none()
    }
}

impl Connected for Accepted {
    type ConnectInfo = Met;

    fn connect_info(&self) -> Met {
        self.met.clone()
    }
}

impl AsyncRead for Accepted {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.cut.is_due(cx) {
            // As if the other side had hung up.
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

/// Writing, handed on to the stream that is there; `$self` may refuse it first.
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

impl Accepted {
    /// Who takes no answer is cut as well: while HTTP/2 waits for room to write in, it reads nothing.
    fn writable(&mut self, cx: &mut Context<'_>) -> io::Result<Pin<&mut dyn Write>> {
        if self.cut.is_due(cx) { Err(io::ErrorKind::ConnectionAborted.into()) } else { self.stream.writable(cx) }
    }
}

write_through!(Stream, |stream, cx| stream.inner());
write_through!(Monitored, |monitored, cx| monitored.writable(cx));
write_through!(Accepted, |accepted, cx| accepted.writable(cx));

#[cfg(test)]
mod tests {
    use std::{net::Ipv4Addr, time::Duration};

    use tokio::{io::AsyncWriteExt, net::TcpListener, time::timeout};

    use super::*;
    use autoradio_process::connection_limits::ConnectionLimits;

    /// HTTP/2 reads nothing while it waits for room to write in: who asked and took no answer kept his place for ever, and so port 2380
    /// could be closed to all others.
    #[tokio::test]
    async fn who_takes_no_answer_gives_way_to_others() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let (client, accepted) = tokio::join!(TcpStream::connect(listener.local_addr().unwrap()), listener.accept());
        let (_never_reads, (stream, addr)) = (client.unwrap(), accepted.unwrap());
        let door = ConnectionLimits::new(1);
        let guest = Arc::new(door.enter(Some(addr.ip())).await.unwrap());
        let (silent, caller) = (guest.clone(), Caller { addr, tls: None });
        let cut = Cut::new(async move { silent.must_go().await });
        let monitor = Monitor::new(MeterSlot::default(), crate::peer::monitor::KeepAlive::USUAL);
        let stream = Monitored { stream: Stream::Plain(stream), monitor };
        let mut accepted = Accepted { stream, met: Met { caller, guest, meter: MeterSlot::default() }, cut };
        let writing = tokio::spawn(async move { while accepted.write_all(&[0; 1 << 16]).await.is_ok() {} });
        // Whether there is a place in time is the machine's matter.
        let _place = door.enter(Some(Ipv4Addr::LOCALHOST.into())).await;
        timeout(Duration::from_secs(20), writing).await.expect("it has gone").expect("no panic");
    }
}
