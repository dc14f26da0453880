//! Keeps a TCP socket from waking the process while nothing is going to read it.

use std::{
    io,
    os::fd::{AsRawFd, BorrowedFd},
};

/// A socket with this much unread data is reported all the same. A larger mark would make the kernel grow its buffer.
const QUIET_BYTES_MAX: libc::c_int = 32 * 1024;

/// While this guard exists, arriving data causes no readiness event. Dropping it reports the data that has arrived.
pub struct QuietSocket<'a>(BorrowedFd<'a>);

impl<'a> QuietSocket<'a> {
    #[must_use]
    pub fn new(socket: BorrowedFd<'a>) -> Self {
        set_low_water_mark(socket, QUIET_BYTES_MAX);
        Self(socket)
    }
}

impl Drop for QuietSocket<'_> {
    fn drop(&mut self) {
        set_low_water_mark(self.0, 1);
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

    #[tokio::test]
    async fn data_is_reported_when_the_guard_is_dropped() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut writer = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let reader = listener.accept().await.unwrap().0;
        // tokio takes an accepted socket for readable until a read finds nothing.
        assert_eq!(reader.try_read(&mut [0; 8]).unwrap_err().kind(), io::ErrorKind::WouldBlock);
        let quiet = QuietSocket::new(reader.as_fd());
        writer.write_all(b"frame").await.unwrap();
        assert!(timeout(Duration::from_millis(50), reader.readable()).await.is_err());
        drop(quiet);
        timeout(Duration::from_secs(30), reader.readable()).await.unwrap().unwrap();
        assert_eq!(reader.try_read(&mut [0; 8]).unwrap(), 5);
    }
}
