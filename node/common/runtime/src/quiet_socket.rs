//! Keeps a TCP socket from waking the process while nothing is going to read it.

use std::{
    io,
    os::fd::{AsRawFd, BorrowedFd},
};

/// A socket with this much unread data is reported all the same. A larger mark would make the kernel grow its buffer.
const QUIET_BYTES_MAX: libc::c_int = 32 * 1024;

/// Returns the TCP socket below a stream, if it has one of its own.
pub type SocketOf<S> = fn(&S) -> Option<BorrowedFd<'_>>;

/// While this guard exists, arriving data causes no readiness event, but the end of the connection does. Dropping the
/// guard reports the data that has arrived.
pub struct QuietSocket<'a, S> {
    stream: &'a mut S,
    socket_of: SocketOf<S>,
}

impl<'a, S> QuietSocket<'a, S> {
    /// `None` if the stream has no socket of its own.
    #[must_use]
    pub fn new(stream: &'a mut S, socket_of: SocketOf<S>) -> Option<Self> {
        set_low_water_mark(socket_of(stream)?, QUIET_BYTES_MAX);
        Some(Self { stream, socket_of })
    }

    /// The stream, to wait for its end.
    pub fn stream(&mut self) -> &mut S {
        self.stream
    }
}

impl<S> Drop for QuietSocket<'_, S> {
    fn drop(&mut self) {
        if let Some(socket) = (self.socket_of)(self.stream) {
            set_low_water_mark(socket, 1);
        }
    }
}

#[allow(unsafe_code, reason = "neither socket2 nor rustix has SO_RCVLOWAT")]
fn set_low_water_mark(socket: BorrowedFd<'_>, bytes: libc::c_int) {
    let (value, length) = ((&raw const bytes).cast(), size_of_val(&bytes) as libc::socklen_t);
    // SAFETY: the descriptor is open, and the kernel reads only `length` bytes at `value`.
    if unsafe { libc::setsockopt(socket.as_raw_fd(), libc::SOL_SOCKET, libc::SO_RCVLOWAT, value, length) } != 0 {
        tracing::debug!(error = %io::Error::last_os_error(), "cannot set a socket's low-water mark");
    }
}

#[cfg(test)]
mod tests {
    use std::{os::fd::AsFd, time::Duration};

    use tokio::{
        io::AsyncWriteExt,
        net::{TcpListener, TcpStream},
        time::timeout,
    };

    use super::*;

    /// Returns a writer, and a reader that has found nothing to read. tokio takes a new one for readable until then.
    async fn connection() -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let writer = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let reader = listener.accept().await.unwrap().0;
        assert_eq!(reader.try_read(&mut [0; 8]).unwrap_err().kind(), io::ErrorKind::WouldBlock);
        (writer, reader)
    }

    #[tokio::test]
    async fn data_is_reported_when_the_guard_is_dropped() {
        let (mut writer, mut reader) = connection().await;
        let mut quiet = QuietSocket::new(&mut reader, |it| Some(it.as_fd())).unwrap();
        writer.write_all(b"frame").await.unwrap();
        assert!(timeout(Duration::from_millis(50), quiet.stream().readable()).await.is_err());
        drop(quiet);
        timeout(Duration::from_secs(30), reader.readable()).await.unwrap().unwrap();
        assert_eq!(reader.try_read(&mut [0; 8]).unwrap(), 5);
    }

    #[tokio::test]
    async fn end_of_the_connection_is_reported_at_once() {
        let (mut writer, mut reader) = connection().await;
        let mut quiet = QuietSocket::new(&mut reader, |it| Some(it.as_fd())).unwrap();
        writer.write_all(b"frame").await.unwrap();
        drop(writer);
        timeout(Duration::from_secs(30), quiet.stream().readable()).await.unwrap().unwrap();
        assert_eq!(quiet.stream().try_read(&mut [0; 8]).unwrap(), 5);
    }
}
