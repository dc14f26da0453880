//! Serves the open connections of clients that poll the now-playing API in batches.
//!
//! Waking the process costs several times as much as sending a cached response. The socket of a polling client therefore
//! moves to a second IO driver, which pauses after each batch of events. The connection's task stays on the main runtime.
//! Any other request moves the socket back.

use std::{
    io,
    pin::Pin,
    sync::{
        Arc, Once, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
    time::{Duration, Instant},
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    runtime::{Builder, Handle},
};
use tokio_util::sync::CancellationToken;

use super::transport::Transport;

/// The pause between two batches. It is short beside the time for which the responses are cached.
const PAUSE: Duration = Duration::from_millis(100);
/// A connection that polls more often belongs to a proxy or a load test, whose throughput the pauses would limit.
const POLL_INTERVAL_MIN: Duration = Duration::from_secs(1);

/// Whether clients request this path at intervals, and do not notice a short delay.
pub(crate) fn is_polled(path: &str) -> bool {
    path.starts_with("/api/nowplaying")
}

/// Decides from a connection's requests whether the connection belongs to a polling client.
#[derive(Default)]
pub(crate) struct PollDetector {
    last_poll: Option<Instant>,
}

impl PollDetector {
    /// Records a request, and returns whether the next one may wait for a batch. That takes two polls in a row, because a
    /// page that is loading and a proxy both mix polls with other requests.
    pub(crate) fn record(&mut self, path: &str, now: Instant) -> bool {
        let previous = std::mem::replace(&mut self.last_poll, is_polled(path).then_some(now));
        previous.zip(self.last_poll).is_some_and(|(previous, this)| this >= previous + POLL_INTERVAL_MIN)
    }
}

/// The IO driver for polling clients. Its thread starts with the first such client, and ends when the node stops.
pub(crate) struct BatchDriver {
    start: Once,
    handle: Arc<OnceLock<Handle>>,
    stop: CancellationToken,
}

impl BatchDriver {
    pub(crate) fn new(stop: CancellationToken) -> Self {
        Self { start: Once::new(), handle: Arc::default(), stop }
    }

    /// `None` until the thread runs.
    fn handle(&self) -> Option<&Handle> {
        self.start.call_once(|| {
            let (handle, stop) = (self.handle.clone(), self.stop.clone());
            let warn = |error| tracing::warn!(%error, "cannot batch now-playing requests; they will use more CPU time");
            let thread = std::thread::Builder::new().name("poll-batching".into());
            if let Err(error) = thread.spawn(move || drive(&handle, &stop).unwrap_or_else(warn)) {
                warn(error);
            }
        });
        self.handle.get()
    }
}

fn drive(handle: &OnceLock<Handle>, stop: &CancellationToken) -> io::Result<()> {
    let runtime = Builder::new_current_thread().enable_io().on_thread_park(|| std::thread::sleep(PAUSE)).build()?;
    handle.get_or_init(|| runtime.handle().clone());
    runtime.block_on(stop.cancelled());
    Ok(())
}

/// Moves one connection between the two drivers.
pub(crate) struct DriverSwitch<'a> {
    driver: &'a BatchDriver,
    is_batched: bool,
}

impl<'a> DriverSwitch<'a> {
    pub(crate) fn new(driver: &'a BatchDriver) -> Self {
        Self { driver, is_batched: false }
    }

    /// Returns whether the socket has moved. A move discards the wakers of pending reads and writes.
    pub(crate) fn set_batched(&mut self, stream: &mut Transport, is_wanted: bool) -> io::Result<bool> {
        let handle = is_wanted.then(|| self.driver.handle()).flatten();
        if handle.is_some() == self.is_batched {
            return Ok(false);
        }
        self.is_batched = handle.is_some();
        let _entered = handle.map(Handle::enter);
        stream.register_again().map(|()| true)
    }
}

/// A transport that changes its driver at the next read after `is_polling` changes. HTTP/2 needs this, because `h2`
/// gives no access to the transport that it owns.
pub(crate) struct SwitchedTransport<'a> {
    pub(crate) stream: Transport,
    pub(crate) switch: DriverSwitch<'a>,
    pub(crate) is_polling: &'a AtomicBool,
}

impl AsyncRead for SwitchedTransport<'_> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let Self { stream, switch, is_polling } = self.get_mut();
        if switch.set_batched(stream, is_polling.load(Ordering::Relaxed))? {
            cx.waker().wake_by_ref();
        }
        Pin::new(stream).poll_read(cx, buffer)
    }
}

impl AsyncWrite for SwitchedTransport<'_> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::{TcpListener, TcpStream},
    };

    use super::*;
    use crate::server::socket::Socket;

    #[test]
    fn only_slow_polls_are_batched() {
        let (mut detector, start) = (PollDetector::default(), Instant::now());
        for (at_ms, path, expected) in [
            (0, "/api/nowplaying/live_mp3", false),
            (5_000, "/api/nowplaying_static/live_mp3.json", true),
            (5_010, "/api/nowplaying", false),
            (9_000, "/api/v1/status", false),
            (10_000, "/api/nowplaying", false),
            (15_000, "/api/nowplaying", true),
        ] {
            assert_eq!(detector.record(path, start + Duration::from_millis(at_ms)), expected, "{at_ms}");
        }
    }

    #[tokio::test]
    async fn bytes_that_arrive_before_or_after_a_move_are_read() {
        let driver = BatchDriver::new(CancellationToken::new());
        let _stop = driver.stop.clone().drop_guard();
        driver.handle();
        driver.handle.wait();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let mut stream = Transport::Plain(Socket::new(listener.accept().await.unwrap().0.into_std().unwrap()));
        let mut switch = DriverSwitch::new(&driver);
        for (is_wanted, moves) in [(false, false), (true, true), (true, false), (false, true), (true, true)] {
            client.write_u8(1).await.unwrap();
            assert_eq!(switch.set_batched(&mut stream, is_wanted).unwrap(), moves);
            assert_eq!(stream.read_u8().await.unwrap(), 1);
            assert_eq!(tokio::try_join!(stream.read_u8(), client.write_u8(2)).unwrap().0, 2);
        }
    }
}
