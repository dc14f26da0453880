//! Wrappers for streamed bodies. They apply limits and report progress.

use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use autoradio_machine::FILE_BYTES_MAX;
use bytes::Bytes;
use hyper::body::{Body, Frame, SizeHint};
use tokio::{
    sync::Notify,
    time::{Sleep, sleep},
};
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

/// The limit for any request body. It exceeds the largest upload, so that handlers can report their own lower limits.
pub(super) const REQUEST_BODY_BYTES_MAX: usize = FILE_BYTES_MAX + (1 << 20);
/// How long a handler waits for more of the request body.
const BODY_IDLE_TIMEOUT: Duration = Duration::from_secs(20);
/// Larger frames of a response are split, so that a slow client's progress is noticed.
const FRAME_BYTES_MAX: usize = 64 * 1024;

type Polled<E> = Poll<Option<Result<Frame<Bytes>, E>>>;

/// The activity of one request's bodies.
#[derive(Default)]
pub(super) struct Progress {
    /// Notified for each frame in either direction.
    pub(super) made: Notify,
    pub(super) sent_bytes: AtomicU64,
}

/// A request body with a size limit and an idle timeout.
pub(super) struct RequestBody {
    inner: axum::body::Body,
    received_bytes: usize,
    /// Runs only while the handler waits for data.
    idle: Option<Pin<Box<Sleep>>>,
    progress: Arc<Progress>,
}

impl RequestBody {
    pub(super) fn wrap(inner: axum::body::Body, progress: &Arc<Progress>) -> axum::body::Body {
        axum::body::Body::new(Self { inner, received_bytes: 0, idle: None, progress: progress.clone() })
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Polled<io::Error> {
        let Poll::Ready(frame) = Pin::new(&mut self.inner).poll_frame(cx) else {
            ready!(self.idle.get_or_insert_with(|| Box::pin(sleep(BODY_IDLE_TIMEOUT))).as_mut().poll(cx));
            let message = format!("no part of the request body arrived for {} s", BODY_IDLE_TIMEOUT.as_secs());
            return Poll::Ready(Some(Err(io::Error::new(io::ErrorKind::TimedOut, message))));
        };
        let Some(frame) = frame.transpose().map_err(io::Error::other)? else { return Poll::Ready(None) };
        self.idle = None;
        self.progress.made.notify_one();
        self.received_bytes += frame.data_ref().map_or(0, Bytes::len);
        if self.received_bytes > REQUEST_BODY_BYTES_MAX {
            let message = format!("the request body is larger than {} MiB", REQUEST_BODY_BYTES_MAX >> 20);
            return Poll::Ready(Some(Err(io::Error::other(message))));
        }
        Poll::Ready(Some(Ok(frame)))
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

/// The request body of an HTTP/2 stream.
pub(super) struct Http2Body(pub(super) h2::RecvStream);

impl Body for Http2Body {
    type Data = Bytes;
    type Error = h2::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Polled<h2::Error> {
        let Some(data) = ready!(self.0.poll_data(cx)).transpose()? else { return Poll::Ready(None) };
        self.0.flow_control().release_capacity(data.len())?;
        Poll::Ready(Some(Ok(Frame::data(data))))
    }
}

/// A response body that counts its bytes, and that may be ended early.
pub(super) struct ResponseBody {
    inner: axum::body::Body,
    /// The rest of a frame that was split.
    unsent: Bytes,
    end: Option<Pin<Box<WaitForCancellationFutureOwned>>>,
    progress: Arc<Progress>,
}

impl ResponseBody {
    /// Once `end` is cancelled, the body ends normally after its current frame.
    pub(super) fn new(inner: axum::body::Body, end: Option<CancellationToken>, progress: &Arc<Progress>) -> Self {
        let end = end.map(|token| Box::pin(token.cancelled_owned()));
        Self { inner, unsent: Bytes::new(), end, progress: progress.clone() }
    }
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Polled<axum::Error> {
        while self.unsent.is_empty() {
            if self.end.as_mut().is_some_and(|end| end.as_mut().poll(cx).is_ready()) {
                return Poll::Ready(None);
            }
            let frame = ready!(Pin::new(&mut self.inner).poll_frame(cx)).transpose()?;
            let Some(frame) = frame else { return Poll::Ready(None) };
            self.unsent = frame.into_data().unwrap_or_default();
        }
        let length = self.unsent.len().min(FRAME_BYTES_MAX);
        self.progress.sent_bytes.fetch_add(length as u64, Relaxed);
        self.progress.made.notify_one();
        Poll::Ready(Some(Ok(Frame::data(self.unsent.split_to(length)))))
    }

    fn is_end_stream(&self) -> bool {
        self.unsent.is_empty() && self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let exact = self.inner.size_hint().exact();
        exact.map_or_else(SizeHint::default, |bytes| SizeHint::with_exact(bytes + self.unsent.len() as u64))
    }
}

#[cfg(test)]
mod tests {
    use axum::body::to_bytes;
    use futures_util::{StreamExt, stream};

    use super::*;

    fn endless_after(frames: Vec<Bytes>) -> axum::body::Body {
        axum::body::Body::from_stream(stream::iter(frames).map(Ok::<_, io::Error>).chain(stream::pending()))
    }

    #[tokio::test]
    async fn oversized_request_body_fails() {
        let body = RequestBody::wrap(endless_after(vec![Bytes::from(vec![0; 1 << 20]); 66]), &Arc::default());
        let last = body.into_data_stream().skip(65).next().await.unwrap();
        assert_eq!(last.unwrap_err().to_string(), "the request body is larger than 65 MiB");
    }

    #[tokio::test]
    async fn cancelled_response_ends_after_a_whole_frame() {
        let (end, progress) = (CancellationToken::new(), Arc::default());
        let frames = vec![Bytes::from(vec![0; FRAME_BYTES_MAX + 7]), Bytes::from_static(b"next")];
        let body = ResponseBody::new(endless_after(frames), Some(end.clone()), &progress);
        let mut frames = axum::body::Body::new(body).into_data_stream();
        assert_eq!(frames.next().await.unwrap().unwrap().len(), FRAME_BYTES_MAX);
        end.cancel();
        assert_eq!(to_bytes(axum::body::Body::from_stream(frames), usize::MAX).await.unwrap().len(), 7);
        assert_eq!(progress.sent_bytes.load(Relaxed), FRAME_BYTES_MAX as u64 + 7);
    }
}
