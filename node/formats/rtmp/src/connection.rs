//! Runs a [`Session`] on a socket.

use std::{
    future::poll_fn,
    io,
    mem::MaybeUninit,
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::Buf;
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf},
    time::timeout,
};

use crate::{RtmpError, Session, StreamKey};

/// How long an encoder may take to send its stream key, and then to start its stream. The handshake has four round
/// trips, and a video encoder buffers a few seconds.
pub const STEP_TIMEOUT: Duration = Duration::from_secs(15);
/// How long an encoder gets to read the last response and close the connection.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
const READ_BYTES: usize = 16 * 1024;

/// An encoder's connection. Call [`Connection::stream_key`] and [`Connection::accept`], then read the media through
/// [`AsyncRead`], and end with [`Connection::close`]. Reading also sends the protocol's responses.
pub struct Connection<S> {
    stream: S,
    session: Session,
    failure: Option<RtmpError>,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Connection<S> {
    /// `session` is new, or comes from [`Connection::into_parts`].
    pub fn new(stream: S, session: Session) -> Self {
        Self { stream, session, failure: None }
    }

    /// Runs the handshake. `read` holds the bytes that the caller has already read from the socket.
    ///
    /// # Errors
    /// The client did not send a well-formed stream key in time.
    pub async fn stream_key(&mut self, read: &[u8]) -> Result<StreamKey, RtmpError> {
        let mut received = if read.is_empty() { None } else { self.session.receive(read)? };
        step("its stream key", async {
            while received.is_none() && !self.session.has_ended() {
                received = poll_fn(|cx| self.poll_receive(cx)).await?;
            }
            received.ok_or(RtmpError::Closed)
        })
        .await
    }

    /// Lets the encoder publish, and waits until its tracks are known. Returns the MIME type of the media.
    ///
    /// # Errors
    /// The encoder did not start a supported stream in time.
    pub async fn accept(&mut self) -> Result<&'static str, RtmpError> {
        self.session.accept()?;
        step("audio or video", async {
            while self.session.content_type().is_none() && !self.session.has_ended() {
                poll_fn(|cx| self.poll_receive(cx)).await?;
            }
            self.session.next_format().or(self.session.content_type()).ok_or(RtmpError::Closed)
        })
        .await
    }

    /// Reading also ends where a stream of audio alone gets a picture or another codec. This returns the MIME type with
    /// which reading then continues.
    pub fn next_format(&mut self) -> Option<&'static str> {
        self.session.next_format()
    }

    /// The socket, for setting its options.
    pub fn stream(&self) -> &S {
        &self.stream
    }

    /// See [`Session::encoder`].
    pub fn encoder(&self) -> &str {
        self.session.encoder()
    }

    /// The error in the encoder's stream that ended reading, if any.
    pub fn failure(&self) -> Option<&RtmpError> {
        self.failure.as_ref()
    }

    /// Everything that another process needs to continue reading.
    pub fn into_parts(self) -> (S, Session) {
        (self.stream, self.session)
    }

    /// Closes the connection. `rejection` is an error for the encoder to show.
    ///
    /// # Errors
    /// The encoder is gone, or did not close its side in time.
    pub async fn close(mut self, rejection: Option<&str>) -> io::Result<()> {
        if let Some(reason) = rejection {
            self.session.reject(reason).map_err(io::Error::other)?;
        }
        let closed = async {
            self.stream.write_all(self.session.responses()).await?;
            self.stream.shutdown().await?;
            // Closing with unread input would reset the connection, and the encoder might miss the response.
            tokio::io::copy(&mut self.stream, &mut tokio::io::sink()).await.map(drop)
        };
        timeout(CLOSE_TIMEOUT, closed).await?
    }

    /// Sends the responses that fit into the socket, and passes one read to the session.
    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<StreamKey>, RtmpError>> {
        let responses = self.session.responses();
        while !responses.is_empty() {
            match Pin::new(&mut self.stream).poll_write(cx, responses) {
                // The encoder is gone. Reading reports that, after the media that has already arrived.
                Poll::Ready(Ok(0) | Err(_)) => responses.clear(),
                Poll::Ready(Ok(count)) => responses.advance(count),
                Poll::Pending => break,
            }
        }
        // TLS may have buffered a response. Reading reports any error.
        let _flushed = Pin::new(&mut self.stream).poll_flush(cx);
        let mut space = [MaybeUninit::uninit(); READ_BYTES];
        let mut read = ReadBuf::uninit(&mut space);
        ready!(Pin::new(&mut self.stream).poll_read(cx, &mut read))?;
        Poll::Ready(match read.filled() {
            [] => self.session.finish().map(|()| None),
            bytes => self.session.receive(bytes),
        })
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Connection<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        while self.session.media().is_empty() && !self.session.is_changing_format() {
            if let Some(failure) = &self.failure {
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, failure.to_string())));
            }
            if self.session.has_ended() {
                break;
            }
            match ready!(self.poll_receive(cx)) {
                Err(RtmpError::Io(error)) => return Poll::Ready(Err(error)),
                received => self.failure = received.err(),
            }
        }
        let media = self.session.media();
        let count = media.len().min(buffer.remaining());
        buffer.put_slice(&media[..count]);
        media.advance(count);
        Poll::Ready(Ok(()))
    }
}

async fn step<T>(what: &'static str, work: impl Future<Output = Result<T, RtmpError>>) -> Result<T, RtmpError> {
    timeout(STEP_TIMEOUT, work).await.unwrap_or(Err(RtmpError::TimedOut { what, seconds: STEP_TIMEOUT.as_secs() }))
}
