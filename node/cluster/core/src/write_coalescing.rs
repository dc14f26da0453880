//! Coalesces the writes of an HTTP/2 connection into fewer system calls.
//!
//! One event can wake many streams: a change that a thousand watches wait for, or a read that unblocks a hundred
//! clients.
//! The first ready stream wakes the connection, which would then write each response separately. That costs a system
//! call per response, in both server and client.
//! So a connection yields to the other ready tasks before it writes, and then writes all responses together.
//! If no other task is ready, the connection resumes at once. The headers, message and trailers of an RPC also become
//! one write instead of three.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    task::{Context, Poll, ready},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::transport::server::Connected;

/// A write below this size is buffered until the next write or flush. h2 writes a large frame's header and payload
/// separately, and the buffer joins them into one system call.
const BUFFER_BYTES_MAX: usize = 2_048;

/// A connection that coalesces its writes.
///
/// It reports no support for vectored writes. h2 then copies all frames under 1 KiB into one buffer, instead of only
/// those under 256 bytes.
pub struct CoalescingStream<S> {
    stream: S,
    phase: WritePhase,
    /// Short writes that have not been passed to `stream` yet.
    buffered: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WritePhase {
    /// Nothing is being written.
    Idle,
    /// A write is pending, and the task has yielded to the other ready tasks.
    Yielded,
    /// Writes proceed without yielding, until the connection next polls for a read.
    Writing,
}

impl<S> CoalescingStream<S> {
    /// Wraps `stream`.
    #[must_use]
    pub fn new(stream: S) -> Self {
        Self { stream, phase: WritePhase::Idle, buffered: Vec::new() }
    }

    fn may_write(&mut self, cx: &Context<'_>) -> bool {
        if self.phase == WritePhase::Idle {
            self.phase = WritePhase::Yielded;
            // A task that wakes itself is scheduled after all tasks that are already ready.
            cx.waker().wake_by_ref();
            return false;
        }
        true
    }
}

impl<S: AsyncWrite + Unpin> CoalescingStream<S> {
    fn poll_write_buffered(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.buffered.is_empty() {
            let written = ready!(Pin::new(&mut self.stream).poll_write(cx, &self.buffered))?;
            self.release(written)?;
        }
        Poll::Ready(Ok(()))
    }

    /// Removes `written` bytes from the front of the buffer. Returns the excess: the number of written bytes that came
    /// from the caller's data and not from the buffer.
    fn release(&mut self, written: usize) -> io::Result<usize> {
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        let from_buffer = written.min(self.buffered.len());
        self.buffered.drain(..from_buffer);
        Ok(written - from_buffer)
    }
}

impl<S: Connected> Connected for CoalescingStream<S> {
    type ConnectInfo = S::ConnectInfo;

    fn connect_info(&self) -> S::ConnectInfo {
        self.stream.connect_info()
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for CoalescingStream<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        // Advance the write phase here, because h2 polls for a read before each round of writes.
        self.phase = if self.phase == WritePhase::Yielded { WritePhase::Writing } else { WritePhase::Idle };
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for CoalescingStream<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        if !self.may_write(cx) {
            return Poll::Pending;
        }
        if self.buffered.len() + buf.len() <= BUFFER_BYTES_MAX {
            self.buffered.extend_from_slice(buf);
            return Poll::Ready(Ok(buf.len()));
        }
        loop {
            let gathered = &mut *self;
            let (stream, both) =
                (Pin::new(&mut gathered.stream), [IoSlice::new(&gathered.buffered), IoSlice::new(buf)]);
            let written = match &both {
                _ if gathered.buffered.is_empty() => return stream.poll_write(cx, buf),
                both if stream.is_write_vectored() => ready!(stream.poll_write_vectored(cx, both))?,
                [buffered, _] => ready!(stream.poll_write(cx, buffered))?,
            };
            let from_input = self.release(written)?;
            if from_input > 0 {
                return Poll::Ready(Ok(from_input));
            }
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_write_buffered(cx))?;
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_write_buffered(cx))?;
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::{
        sync::{
            Arc,
            atomic::{AtomicUsize, Ordering::Relaxed},
        },
        task::{Wake, Waker},
    };

    use super::*;

    /// A mock socket that accepts a limited number of bytes per write and records each write.
    struct Socket {
        write_bytes_max: usize,
        vectored: bool,
        writes: Vec<Vec<u8>>,
        closed: bool,
    }

    impl Socket {
        fn taking(write_bytes_max: usize) -> Self {
            Self { write_bytes_max, vectored: true, writes: Vec::new(), closed: false }
        }
    }

    impl AsyncRead for Socket {
        fn poll_read(self: Pin<&mut Self>, _: &mut Context<'_>, _: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
            Poll::Pending
        }
    }

    impl AsyncWrite for Socket {
        fn poll_write(mut self: Pin<&mut Self>, _: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
            let taken = buf.len().min(self.write_bytes_max);
            self.writes.push(buf[..taken].to_vec());
            Poll::Ready(Ok(taken))
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }

        fn poll_shutdown(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            self.closed = true;
            Poll::Ready(Ok(()))
        }

        fn poll_write_vectored(
            self: Pin<&mut Self>,
            cx: &mut Context<'_>,
            bufs: &[IoSlice<'_>],
        ) -> Poll<io::Result<usize>> {
            self.poll_write(cx, &bufs.iter().flat_map(|buf| buf.iter().copied()).collect::<Vec<_>>())
        }

        fn is_write_vectored(&self) -> bool {
            self.vectored
        }
    }

    #[derive(Default)]
    struct WakeCounter(AtomicUsize);

    impl Wake for WakeCounter {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Relaxed);
        }
    }

    fn read(gathered: &mut CoalescingStream<Socket>, cx: &mut Context<'_>) {
        let mut buf = [0; 8];
        assert!(Pin::new(gathered).poll_read(cx, &mut ReadBuf::new(&mut buf)).is_pending());
    }

    fn write(gathered: &mut CoalescingStream<Socket>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<usize> {
        Pin::new(gathered).poll_write(cx, buf).map(|written| written.expect("the mock socket never fails"))
    }

    fn write_all(gathered: &mut CoalescingStream<Socket>, cx: &mut Context<'_>, mut buf: &[u8]) {
        while !buf.is_empty() {
            let Poll::Ready(written) = write(gathered, cx, buf) else { panic!("the write should not yield") };
            buf = &buf[written..];
        }
    }

    #[test]
    fn yields_once_before_each_burst_of_writes() {
        let woken = Arc::new(WakeCounter::default());
        let (waker, mut gathered) = (Waker::from(woken.clone()), CoalescingStream::new(Socket::taking(usize::MAX)));
        let mut cx = Context::from_waker(&waker);
        for burst in 1..=2 {
            read(&mut gathered, &mut cx);
            assert!(write(&mut gathered, &mut cx, b"first").is_pending());
            assert_eq!(woken.0.load(Relaxed), burst, "the task wakes itself");
            read(&mut gathered, &mut cx);
            write_all(&mut gathered, &mut cx, b"first, second");
            assert!(Pin::new(&mut gathered).poll_flush(&mut cx).is_ready());
            write_all(&mut gathered, &mut cx, b"third");
            assert!(Pin::new(&mut gathered).poll_flush(&mut cx).is_ready());
        }
        assert_eq!(woken.0.load(Relaxed), 2);
        let written: Vec<&[u8]> = gathered.stream.writes.iter().map(Vec::as_slice).collect();
        assert_eq!(written, [b"first, second".as_slice(), b"third", b"first, second", b"third"]);
    }

    #[test]
    fn partial_writes_keep_every_byte_in_order() {
        let waker = Waker::noop();
        let mut cx = Context::from_waker(waker);
        let large = vec![7; BUFFER_BYTES_MAX + 1];
        for (write_bytes_max, vectored) in
            [(usize::MAX, true), (1_000, true), (3, true), (usize::MAX, false), (1_000, false)]
        {
            let mut gathered = CoalescingStream::new(Socket { vectored, ..Socket::taking(write_bytes_max) });
            gathered.phase = WritePhase::Writing;
            for chunk in [b"head".as_slice(), &large, b"another", b"tail"] {
                write_all(&mut gathered, &mut cx, chunk);
            }
            assert!(Pin::new(&mut gathered).poll_shutdown(&mut cx).is_ready());
            let written = gathered.stream.writes.concat();
            assert_eq!(written, [b"head".as_slice(), &large, b"another", b"tail"].concat());
            assert!(gathered.stream.closed, "shutdown follows the buffered data");
            if write_bytes_max == usize::MAX && vectored {
                assert_eq!(
                    gathered.stream.writes.len(),
                    2,
                    "one write for the large frame and its header, one for the rest"
                );
            }
        }
    }
}
