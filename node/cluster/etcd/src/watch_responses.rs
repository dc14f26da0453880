//! The response body of a watch stream.
//!
//! The body itself polls the stream's future, and only when the connection has taken all buffered data. Each change
//! thus wakes one task per stream, and no work is done for a client that does not read.

use std::{
    convert::Infallible,
    pin::Pin,
    task::{Context, Poll},
};

use axum::http::HeaderMap;
use bytes::Bytes;
use hyper::body::{Body as HttpBody, Frame};
use tonic::Status;

use super::watch_buffers::WatchBuffer;

type Work = Pin<Box<dyn Future<Output = Status> + Send>>;

/// Yields the responses that `work` puts into the buffer, then the status that `work` returns.
pub(super) struct WatchResponses {
    buffer: WatchBuffer,
    work: Option<Work>,
    final_status: Option<Status>,
}

impl WatchResponses {
    /// Creates the response body. Dropping the body cancels `work`.
    pub(super) fn new(buffer: WatchBuffer, work: impl Future<Output = Status> + Send + 'static) -> Self {
        Self { buffer, work: Some(Box::pin(work)), final_status: None }
    }
}

impl HttpBody for WatchResponses {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        loop {
            if let Some(part) = self.buffer.pop() {
                return Poll::Ready(Some(Ok(Frame::data(part))));
            }
            if self.work.is_some() && self.buffer.is_evicted() {
                self.work = None;
                // End the stream with `Unavailable`, which makes clients resume their watches from the last revision
                // they received.
                self.final_status = Some(Status::unavailable("etcdserver: the watch was read too slowly"));
            }
            if let Some(status) = self.final_status.take() {
                return Poll::Ready(Some(Ok(Frame::trailers(trailers(&status)))));
            }
            let Some(work) = self.work.as_mut() else { return Poll::Ready(None) };
            match work.as_mut().poll(cx) {
                Poll::Ready(status) => {
                    self.work = None;
                    self.final_status = Some(status);
                }
                Poll::Pending if self.buffer.is_empty() => return Poll::Pending,
                Poll::Pending => {}
            }
        }
    }
}

/// The gRPC trailers for `status`.
pub(super) fn trailers(status: &Status) -> HeaderMap {
    let mut trailers = HeaderMap::new();
    // Messages are percent-encoded, so this should not fail. If it does, send the code of that failure instead.
    if let Err(refused) = status.add_header(&mut trailers) {
        tracing::warn!(%refused, "cannot encode a stream's final status as trailers");
        trailers.insert(Status::GRPC_STATUS, i32::from(refused.code()).into());
    }
    trailers
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use autoradio_machine::{Event, EventKind, KeyValue};
    use autoradio_proto::etcd::{etcdserverpb::WatchResponse, mvccpb};
    use prost::Message;

    use super::{
        super::{event::SharedEvent, watch_buffers::WatchBuffers},
        *,
    };

    fn next(body: &mut WatchResponses) -> Option<Poll<Frame<Bytes>>> {
        match Pin::new(body).poll_frame(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(None) => None,
            Poll::Ready(Some(Ok(frame))) => Some(Poll::Ready(frame)),
            Poll::Pending => Some(Poll::Pending),
            Poll::Ready(Some(Err(never))) => match never {},
        }
    }

    fn data(body: &mut WatchResponses) -> Bytes {
        match next(body) {
            Some(Poll::Ready(frame)) => frame.into_data().expect("no trailers yet"),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn work_resumes_after_draining_and_ends_with_trailers() {
        let buffer = WatchBuffers::default().open();
        let out = buffer.clone();
        let mut body = WatchResponses::new(buffer, async move {
            for watch_id in 1..=2 {
                out.push(&WatchResponse { watch_id, ..WatchResponse::default() }, &[]);
                out.drained().await;
            }
            let mut turns = 0;
            std::future::poll_fn(|_| {
                turns += 1;
                if turns > 2 { Poll::Ready(()) } else { Poll::Pending }
            })
            .await;
            out.push(&WatchResponse::default(), &[]);
            Status::unavailable("gone")
        });
        assert_eq!(data(&mut body)[..], [0, 0, 0, 0, 2, 0x10, 1]);
        assert_eq!(data(&mut body)[..], [0, 0, 0, 0, 2, 0x10, 2]);
        assert!(matches!(next(&mut body), Some(Poll::Pending)));
        assert!(matches!(next(&mut body), Some(Poll::Pending)));
        assert_eq!(data(&mut body)[..], [0, 0, 0, 0, 0], "buffered data precedes the trailers");
        let Some(Poll::Ready(frame)) = next(&mut body) else { panic!("expected a final frame") };
        let status = Status::from_header_map(frame.trailers_ref().expect("the frame is trailers"))
            .expect("the trailers have a status");
        assert_eq!((status.code(), status.message()), (tonic::Code::Unavailable, "gone"));
        assert!(next(&mut body).is_none());
    }

    #[test]
    fn encoding_matches_prost_and_long_values_are_shared() {
        let value = Bytes::from(vec![7; 10_000]);
        let change = |value: &Bytes, revision| {
            let kv = KeyValue { key: "k".into(), value: value.clone(), mod_revision: revision, ..KeyValue::default() };
            SharedEvent::from(Event { kind: EventKind::Put, kv, prev_kv: None })
        };
        let events = [change(&Bytes::from_static(b"short"), 2), change(&value, 3)];
        let head = WatchResponse { watch_id: 300, fragment: true, ..WatchResponse::default() };
        let buffer = WatchBuffers::default().open();
        buffer.push(&head, &[events[0].encoded(false), events[1].encoded(false)]);
        let mut body = WatchResponses::new(buffer, std::future::pending());
        let mut frames = Vec::new();
        while let Some(Poll::Ready(frame)) = next(&mut body) {
            frames.push(frame.into_data().expect("the stream has not ended"));
        }
        assert!(frames.iter().any(|frame| frame.as_ptr() == value.as_ptr()), "not copied");
        let bytes = frames.concat();
        let (head_bytes, message) = bytes.split_at(5);
        assert_eq!(head_bytes[1..], u32::try_from(message.len()).unwrap().to_be_bytes());
        let wanted = events.iter().map(|event| mvccpb::Event {
            r#type: 0,
            kv: Some(super::super::responses::pair(event.kv.clone())),
            prev_kv: None,
        });
        let read = WatchResponse::decode(message).expect("the message is valid");
        assert_eq!(read, WatchResponse { events: wanted.collect(), ..head });
    }
}
