//! A listening socket: its options, and when it is looked at.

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

/// A connection that is silent is probed after this and each further `KEEP_ALIVE_EVERY`; a machine that died without a
/// word is noticed this way while nothing is written.
const KEEP_ALIVE_AFTER: Duration = Duration::from_secs(20);
const KEEP_ALIVE_EVERY: Duration = Duration::from_secs(5);
/// What is written and not acknowledged for so long ends a connection.
const UNACKNOWLEDGED_MAX: Duration = Duration::from_secs(30);

/// What the kernel holds for a client that does not read (it counts its own bookkeeping, so about half of this is audio):
/// a quarter of a minute at 128 kbit/s, and enough for 10 Mbit/s to another continent. Left alone it grows to megabytes a
/// listener, and one that stopped reading would not be noticed for minutes.
const SEND_BUFFER_BYTES: usize = 256 * 1024;

/// As many wait to be accepted as the system allows (`net.core.somaxconn`): who finds no room tries again only a second later.
const BACKLOG: i32 = i32::MAX;

/// Hands out the connections that come to a socket.
pub(crate) struct Port<'a> {
    listener: &'a TcpListener,
    /// `None` in a pause, and while pauses follow each other: else each newcomer would wake the runtime.
    registered: Option<AsyncFd<BorrowedFd<'a>>>,
    batch: Batch,
}

impl<'a> Port<'a> {
    /// Of a socket that is set not to block.
    pub(crate) fn new(listener: &'a TcpListener) -> Self {
        let socket = SockRef::from(listener);
        if let Err(error) = socket.listen(BACKLOG).and_then(|()| prepare(&socket)).and_then(|()| defer_accept(listener))
        {
            tracing::warn!(%error, "a port's options cannot be set, so that a crowd is let in more slowly");
        }
        Self { listener, registered: None, batch: Batch::new(Instant::now()) }
    }

    /// The next connection, which does not block. Nothing is lost where this is broken off.
    pub(crate) async fn accept(&mut self) -> io::Result<(TcpStream, SocketAddr)> {
        consume_budget().await;
        loop {
            let accepted = match &self.registered {
                Some(port) => port.readable().await?.try_io(|_| self.try_accept()).ok(),
                None => unless_blocked(self.try_accept()),
            };
            if let Some(accepted) = accepted {
                self.batch.accepted();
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

    /// The last connection was a request of HLS, and has its answer.
    pub(crate) fn was_hls(&mut self) {
        self.batch.was_hls();
    }

    fn try_accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        let (socket, from) = SockRef::from(self.listener).accept4(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC)?;
        // A connection has the options that its port had when it came: only those that waited for this process lack them.
        let prepared = socket.tcp_nodelay().and_then(|has| if has { Ok(()) } else { prepare(&SockRef::from(&socket)) });
        let from = prepared.ok().and(from.as_socket()).ok_or(io::ErrorKind::ConnectionAborted)?;
        // systemd's socket takes IPv4 as IPv6.
        Ok((socket.into(), SocketAddr::new(from.ip().to_canonical(), from.port())))
    }
}

#[allow(
    unsafe_code,
    reason = "tokio's own listener registers each connection, which costs what docs/benchmarks.md says"
)]
fn register(listener: BorrowedFd<'_>) -> io::Result<AsyncFd<BorrowedFd<'_>>> {
    // SAFETY: a borrowed descriptor stays open, and the same, for as long as it is borrowed.
    Ok(unsafe { AsyncFd::register_with_interest(listener, Interest::READABLE) }?)
}

/// Has a connection accepted when its first bytes are there, or after a second: one waking in place of two.
#[allow(
    unsafe_code,
    reason = "neither socket2 nor rustix has TCP_DEFER_ACCEPT, which saves a tenth of a short answer's time"
)]
fn defer_accept(listener: &TcpListener) -> io::Result<()> {
    let (seconds, len): (libc::c_int, _) = (1, size_of::<libc::c_int>() as libc::socklen_t);
    // SAFETY: the kernel reads `len` bytes of `seconds`, which has as many.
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

fn prepare(socket: &SockRef<'_>) -> io::Result<()> {
    socket.set_send_buffer_size(SEND_BUFFER_BYTES)?;
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEP_ALIVE_AFTER).with_interval(KEEP_ALIVE_EVERY))?;
    socket.set_tcp_user_timeout(Some(UNACKNOWLEDGED_MAX))?;
    // Last: who has this has all.
    socket.set_tcp_nodelay(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_connection_has_its_options_whether_it_came_before_the_port_had_them_or_after() {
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
