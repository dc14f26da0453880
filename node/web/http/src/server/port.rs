//! A listening socket: its options, and when it is polled.

use std::{
    io,
    net::{SocketAddr, TcpListener, TcpStream},
    os::fd::{AsFd, AsRawFd, BorrowedFd},
    time::Duration,
};

use socket2::{SockRef, TcpKeepalive};
use tokio::{
    io::{Interest, unix::AsyncFd},
    task::coop::consume_budget,
    time::{Instant, sleep},
};

use super::{accept_batching::Batch, socket::unless_blocked};

/// TCP keepalive probes an idle connection after this time, and then at each `KEEP_ALIVE_INTERVAL`. This detects a dead
/// host while nothing is written.
const KEEP_ALIVE_AFTER: Duration = Duration::from_secs(20);
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(5);
/// A connection fails when written data stays unacknowledged for this long.
const ACK_TIMEOUT: Duration = Duration::from_secs(30);

/// The size of the kernel's send buffer. About half of it holds audio, and the rest is overhead. The audio half holds
/// 15 s at 128 kbit/s, and sustains 10 Mbit/s to another continent. The size is fixed because autotuning would grow it
/// to megabytes per listener, and a listener that stopped reading would go unnoticed for minutes.
const SEND_BUFFER_BYTES: usize = 256 * 1024;

/// The longest accept queue that the system allows (`net.core.somaxconn`). A client that finds the queue full retries
/// only after a second.
const BACKLOG: i32 = i32::MAX;

/// Accepts the connections of one listening socket.
pub(crate) struct Port<'a> {
    listener: &'a TcpListener,
    /// The socket's registration with the runtime. `None` while connections are accepted in batches, so that new
    /// connections do not wake the runtime during a pause.
    registered: Option<AsyncFd<BorrowedFd<'a>>>,
    batch: Batch,
}

impl<'a> Port<'a> {
    /// `listener` must be non-blocking.
    pub(crate) fn new(listener: &'a TcpListener) -> Self {
        let socket = SockRef::from(listener);
        if let Err(error) =
            socket.listen(BACKLOG).and_then(|()| set_options(&socket)).and_then(|()| defer_accept(listener))
        {
            tracing::warn!(%error, "cannot set a listening socket's options; bursts of connections will be accepted more slowly");
        }
        Self { listener, registered: None, batch: Batch::new(Instant::now()) }
    }

    /// Returns the next connection, in non-blocking mode. Cancel safe.
    pub(crate) async fn accept(&mut self) -> io::Result<(TcpStream, SocketAddr)> {
        consume_budget().await;
        loop {
            let accepted = match &self.registered {
                Some(port) => port.readable().await?.try_io(|_| self.try_accept()).ok(),
                None => unless_blocked(self.try_accept()),
            };
            if let Some(accepted) = accepted {
                self.batch.count_connection();
                return accepted;
            }
            if let Some(pause) = self.batch.end(Instant::now()) {
                self.registered = None;
                sleep(pause).await;
            } else if self.registered.is_none() {
                self.registered = Some(register(self.listener.as_fd())?);
            }
        }
    }

    /// Records that the last connection was a poll that has been answered.
    pub(crate) fn count_poll(&mut self) {
        self.batch.count_poll();
    }

    fn try_accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        let (socket, from) = SockRef::from(self.listener).accept4(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC)?;
        // Set the socket options only if the connection lacks them. Connections inherit the listening socket's options,
        // unless they were queued before this process started.
        let prepared =
            socket.tcp_nodelay().and_then(|has| if has { Ok(()) } else { set_options(&SockRef::from(&socket)) });
        let from = prepared.ok().and(from.as_socket()).ok_or(io::ErrorKind::ConnectionAborted)?;
        // Convert the address to its canonical form, because systemd's socket reports IPv4 clients as IPv4-mapped IPv6
        // addresses.
        Ok((socket.into(), SocketAddr::new(from.ip().to_canonical(), from.port())))
    }
}

#[allow(
    unsafe_code,
    reason = "tokio's listener registers every connection with epoll, which a short response does not need"
)]
fn register(listener: BorrowedFd<'_>) -> io::Result<AsyncFd<BorrowedFd<'_>>> {
    // SAFETY: a borrowed descriptor stays open and refers to the same socket while it is borrowed.
    Ok(unsafe { AsyncFd::register_with_interest(listener, Interest::READABLE) }?)
}

/// Defers accepting a connection until its first bytes arrive, for at most one second. The process then wakes up once
/// per connection instead of twice.
#[allow(
    unsafe_code,
    reason = "neither socket2 nor rustix has TCP_DEFER_ACCEPT, which saves a tenth of a short response's time"
)]
fn defer_accept(listener: &TcpListener) -> io::Result<()> {
    let (seconds, len): (libc::c_int, _) = (1, size_of::<libc::c_int>() as libc::socklen_t);
    // SAFETY: the kernel reads `len` bytes from `seconds`, and `len` is the size of `seconds`.
    let result = unsafe {
        libc::setsockopt(
            listener.as_raw_fd(),
            libc::IPPROTO_TCP,
            libc::TCP_DEFER_ACCEPT,
            (&raw const seconds).cast(),
            len,
        )
    };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

fn set_options(socket: &SockRef<'_>) -> io::Result<()> {
    socket.set_send_buffer_size(SEND_BUFFER_BYTES)?;
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEP_ALIVE_AFTER).with_interval(KEEP_ALIVE_INTERVAL))?;
    socket.set_tcp_user_timeout(Some(ACK_TIMEOUT))?;
    // Set `TCP_NODELAY` last, because `try_accept` takes it as proof that all options are set.
    socket.set_tcp_nodelay(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn queued_and_new_connections_get_the_socket_options() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let _before = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let mut port = Port::new(&listener);
        let _after = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let options = |socket: SockRef<'_>| {
            let keep_alive = (socket.keepalive(), socket.tcp_keepalive_time(), socket.tcp_keepalive_interval());
            format!("{keep_alive:?} {:?} {:?}", socket.send_buffer_size(), socket.tcp_user_timeout())
        };
        for _ in 0..2 {
            let (stream, _) = port.accept().await.unwrap();
            assert_eq!(options(SockRef::from(&stream)), options(SockRef::from(&listener)));
        }
    }
}
