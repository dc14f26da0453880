//! A TCP connection that registers with the runtime only when it has to wait.
//!
//! Most requests have arrived by the time their connection is accepted, and their response fits the send buffer. They
//! need no epoll call.

use std::{
    fs::File,
    io::{self, IoSlice, Read},
    net::Shutdown,
    ops::Range,
    os::fd::{AsFd, BorrowedFd},
    pin::Pin,
    task::{Context, Poll},
};

use autoradio_runtime::memory_file::MemoryFile;
use rustix::fs::sendfile;
use socket2::SockRef;
use tokio::{
    io::{AsyncRead, AsyncWrite, Interest, ReadBuf},
    net::TcpStream,
};

/// A non-blocking connection.
pub(crate) enum Socket {
    /// No operation has had to wait yet. Only one read is allowed in this state, so that a client that sends
    /// continuously cannot starve others.
    Unregistered { stream: std::net::TcpStream, was_read: bool },
    /// Registered with the runtime.
    Registered(TcpStream),
    /// Registration failed, which closed the socket.
    Closed,
}

impl Socket {
    /// `stream` must be non-blocking.
    pub(crate) fn new(stream: std::net::TcpStream) -> Self {
        Self::Unregistered { stream, was_read: false }
    }

    /// The descriptor, unless the socket is closed.
    pub(crate) fn fd(&self) -> Option<BorrowedFd<'_>> {
        match self {
            Self::Unregistered { stream, .. } => Some(stream.as_fd()),
            Self::Registered(stream) => Some(stream.as_fd()),
            Self::Closed => None,
        }
    }

    /// Returns the plain socket, for a caller that polls it without the runtime.
    pub(crate) fn into_std(self) -> io::Result<std::net::TcpStream> {
        match self {
            Self::Unregistered { stream, .. } => Ok(stream),
            Self::Registered(stream) => stream.into_std(),
            Self::Closed => Err(io::ErrorKind::NotConnected.into()),
        }
    }

    /// Sends as much as fits into the socket's buffer, and returns the number of bytes sent. It uses `MSG_MORE`, so
    /// that the last data and the FIN share a packet.
    pub(crate) fn send_before_end(&self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        self.try_send(slices, libc::MSG_MORE).unwrap_or(Ok(0))
    }

    /// Sends a whole file.
    pub(crate) async fn send_file(&mut self, file: &MemoryFile) -> io::Result<()> {
        self.send_all(file.as_ref().len(), |socket, sent| file.send(socket, sent)).await
    }

    /// Sends a part of a file, without a copy.
    pub(crate) async fn send_range(&mut self, file: &File, range: Range<u64>) -> io::Result<()> {
        let bytes = usize::try_from(range.end - range.start).map_err(io::Error::other)?;
        self.send_all(bytes, |socket, sent| {
            Ok(sendfile(socket, file, Some(&mut (range.start + sent as u64)), bytes - sent)?)
        })
        .await
    }

    /// Calls `send` with the number of bytes sent so far, until that is `bytes`.
    async fn send_all(
        &mut self,
        bytes: usize,
        send: impl Fn(BorrowedFd<'_>, usize) -> io::Result<usize>,
    ) -> io::Result<()> {
        let mut sent = self.fd().and_then(|socket| unless_blocked(send(socket, 0))).unwrap_or(Ok(0))?;
        while sent < bytes {
            let stream = self.registered()?;
            match stream.async_io(Interest::WRITABLE, || send(stream.as_fd(), sent)).await? {
                0 => return Err(io::ErrorKind::WriteZero.into()),
                count => sent += count,
            }
        }
        Ok(())
    }

    /// `None` if the call would block.
    fn try_send(&self, slices: &[IoSlice<'_>], flags: libc::c_int) -> Option<io::Result<usize>> {
        unless_blocked(SockRef::from(&self.fd()?).send_vectored_with_flags(slices, flags | libc::MSG_NOSIGNAL))
    }

    fn registered(&mut self) -> io::Result<Pin<&mut TcpStream>> {
        if !matches!(self, Self::Registered(_)) {
            *self = Self::Registered(TcpStream::from_std(std::mem::replace(self, Self::Closed).into_std()?)?);
        }
        match self {
            Self::Registered(stream) => Ok(Pin::new(stream)),
            _ => Err(io::ErrorKind::NotConnected.into()),
        }
    }
}

/// The result of a call, or `None` if the call would block.
pub(crate) fn unless_blocked<T>(done: io::Result<T>) -> Option<io::Result<T>> {
    Some(done).filter(|done| !done.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock))
}

impl AsyncRead for Socket {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if let Self::Unregistered { stream, was_read } = &mut *self
            && !std::mem::replace(was_read, true)
            && let Some(read) = unless_blocked(stream.read(buffer.initialize_unfilled()))
        {
            return Poll::Ready(read.map(|count| buffer.advance(count)));
        }
        self.registered()?.poll_read(cx, buffer)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Self::Registered(stream) => Pin::new(stream).poll_write(cx, bytes),
            other => Pin::new(other).poll_write_vectored(cx, &[IoSlice::new(bytes)]),
        }
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if matches!(*self, Self::Unregistered { .. })
            && let Some(sent) = self.try_send(slices, 0)
        {
            return Poll::Ready(sent);
        }
        self.registered()?.poll_write_vectored(cx, slices)
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(self.fd().map_or(Ok(()), |fd| SockRef::from(&fd).shutdown(Shutdown::Write)))
    }
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use super::*;

    /// A socket that has received these bytes, and its peer.
    async fn socket_with_input(bytes: &[u8]) -> (Socket, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        client.write_all(bytes).await.unwrap();
        let (stream, _) = listener.accept().await.unwrap();
        stream.peek(&mut [0]).await.unwrap();
        (Socket::new(stream.into_std().unwrap()), client)
    }

    #[tokio::test]
    async fn socket_registers_only_on_the_second_read() {
        let (mut socket, mut client) = socket_with_input(b"ab").await;
        assert_eq!(socket.read_u8().await.unwrap(), b'a');
        socket.write_all(b"c").await.unwrap();
        assert_eq!(client.read_u8().await.unwrap(), b'c');
        assert!(matches!(socket, Socket::Unregistered { .. }));
        assert_eq!(socket.read_u8().await.unwrap(), b'b');
        assert!(matches!(socket, Socket::Registered(_)));
    }

    #[tokio::test]
    async fn write_larger_than_the_buffer_arrives_complete() {
        let (mut socket, mut client) = socket_with_input(b"a").await;
        SockRef::from(&socket.fd().unwrap()).set_send_buffer_size(4_096).unwrap();
        let (sent, mut got): (Vec<u8>, _) = ((0..=250).cycle().take(1 << 20).collect(), Vec::new());
        let send = async {
            let first = socket.send_before_end(&[IoSlice::new(&sent)])?;
            socket.write_all(&sent[first..]).await?;
            socket.shutdown().await
        };
        tokio::try_join!(send, client.read_to_end(&mut got)).unwrap();
        assert!(got == sent && matches!(socket, Socket::Registered(_)));
    }
}
